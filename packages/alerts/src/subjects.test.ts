import type { AlertState } from '@muster/core/model/notify';
import type { ClusterProblem } from '@muster/core/status/finding';
import { emptyAlertState, queueDueAlerts } from './plan-changes.ts';
import { formatAlertBody } from './sender.ts';
import { groupProblemsBySubject } from './subjects.ts';

const id = 'a'.repeat(32);

const moment = { times: new Map(), afterMs: 0, revision: 1, now: 0 };
const lost = {
  code: 'machine-absent',
  key: id,
  title: `${id} is down`,
  why: '',
  machines: [id],
  remedy: 'Start it.',
};
const failed = {
  code: 'unit-failed',
  key: 'db',
  title: 'db has failed',
  why: '',
  units: ['db.service'],
  remedy: 'Repair it.',
};

/** Returns the record after a look at these problems. All alerts of other problems are due to end. */
function after(record: AlertState, problems: ClusterProblem[], down: string[] = []): AlertState {
  const subjects = groupProblemsBySubject(
    problems,
    new Map([[id, 'm3']]),
    () => false,
    undefined,
    () => down,
  );
  const gone = record.open.filter(({ key }) => !subjects.has(key));
  const times = new Map(
    gone.map(({ key }) => [key, { heldMs: 0, goneMs: Infinity, reported: undefined }]),
  );
  return queueDueAlerts(
    { ...record, unsent: [] },
    { ...moment, times, observation: { subjects, isPartial: false } },
  );
}

test('the alert about a lost machine has its steps, and the commands of all its problems', () => {
  const [forget, restore] = [`musterctl machine forget ${id}`, 'musterctl data restore db.service'];
  const record = after(emptyAlertState, [
    {
      ...lost,
      code: 'server-down',
      remedy: `Start ${id}.\nIf ${id} is lost: ${forget}`,
      recovery: [forget],
    },
    { ...lost, recovery: [restore] },
  ]);
  expect(record.unsent[0]?.recovery).toEqual([restore, forget]);
  expect(formatAlertBody('c', record, 'text')).toBe(
    `Began: m3 is down\n  Start m3.\n  If m3 is lost: ${forget}\n`,
  );
});

test('the alert about the server of a database goes on to its replacement', () => {
  const forget = `musterctl machine forget ${id}`;
  const server = { ...lost, code: 'server-down', key: 's', partOf: lost.key, recovery: [forget] };
  expect(after(emptyAlertState, [server, lost]).unsent[0]?.remedy).toBe(
    `Start it.\nAfter that, and only if it is lost for good: ${forget}`,
  );
});

test('a long list of steps is left to status, so that a chat accepts the message', () => {
  const recovery = Array.from({ length: 50 }, (_, i) => `musterctl data restore db@${i}.service`);
  const remedy = ['Start it.', ...recovery.map((command) => `This loses an hour: ${command}`)].join(
    '\n',
  );
  const other = { ...lost, title: 'm4 is down', machines: ['m4'], remedy };
  const record = after(emptyAlertState, [{ ...lost, remedy, recovery }, other]);
  expect(record.unsent[0]?.recovery).toEqual(['musterctl status']);
  const { text } = JSON.parse(formatAlertBody('c', record, 'chat'));
  expect(text.length).toBeLessThan(2000);
  expect(text).toMatch(
    /down\n  Start it\.\n(  This loses .*service\n)+  See all steps: .*\nBegan: m4 is down\nSee all steps: musterctl status$/,
  );
});

test('an open alert is sent again when its service goes down, and only once', () => {
  const worse = { ...failed, title: 'db is down' };
  const first = after(emptyAlertState, [failed]);
  expect(after(first, [{ ...failed, title: 'db is unhealthy', remedy: 'Wait.' }]).unsent).toEqual(
    [],
  );
  const second = after(first, [worse], ['db.service']);
  expect(second.unsent).toMatchObject([{ state: 'began', title: 'db is down' }]);
  expect(after(second, [failed]).unsent).toEqual([]);
  expect(after(second, [failed], ['db.service']).unsent).toEqual([]);
});

test('an alert that 0.6.0 has sent is not sent again', () => {
  const open = [{ key: 'unit/db.service', code: 'unit-failed', title: 'An older title' }];
  expect(after({ ...emptyAlertState, open }, [failed], ['db.service']).unsent).toEqual([]);
});

test('an end says if its service is still down for another reason', () => {
  const record = after(emptyAlertState, [lost], ['db.service']);
  expect(formatAlertBody('c', after(record, []), 'text')).toBe('Ended: m3 is down\n');
  expect(formatAlertBody('c', after(record, [failed], ['db.service']), 'text')).toContain(
    'Ended: m3 is down\n  But db.service is still down, for another reason: musterctl status',
  );
});

test('a dead server is one alert, which names the service, but a failing unit is never hidden', () => {
  const common = { why: '', remedy: 'Start it.', machines: [id] };
  const cause = { ...common, code: 'machine-absent', key: 'cause', title: 'db.service is down' };
  const effect = (code: string) => ({ ...common, code, key: code, title: code, partOf: 'cause' });
  const problems = [
    effect('server-down'),
    cause,
    effect('files-few-copies'),
    effect('unit-failed'),
  ];
  const subjects = [...groupProblemsBySubject(problems, new Map(), () => false).values()];
  expect(subjects.filter(({ isExcused }) => !isExcused).map(({ title }) => title)).toEqual([
    'db.service is down',
    'unit-failed',
  ]);
});
