import type { OsUpdatesBody } from '@muster/protocol/bodies';
import type { Machine } from './cluster.ts';
import { machineUpdates } from './os-updates.ts';
import { mainProblems, reportedHealth, splitCommand, withHostNames } from './problems.ts';
import type { Problem } from './problems.ts';

type Row = OsUpdatesBody['machines'][number];
type Rollout = NonNullable<OsUpdatesBody['packageRollouts']>[number];

function problem(code: string, more: Partial<Problem> = {}): Problem {
  const empty = { why: '', units: [], unitCount: 0, machines: [], since: null };
  return { code, key: code, title: code, ...empty, ...more };
}

const listOf = (...causes: Problem[]) => ({ revision: 1, causes, total: causes.length });

test('a folded problem is shown as the one behind it, unless the list lacks that', () => {
  const all = listOf(problem('a', { partOf: 'b' }), problem('b'), problem('c', { partOf: 'cut' }));
  expect(mainProblems(all).map(({ key }) => key)).toEqual(['b', 'c']);
  expect(mainProblems(all, ({ key }) => key === 'a').map(({ key }) => key)).toEqual(['b']);
});

test('a mark is green only if the thing is on, and musterd can have no problem with it', () => {
  const matches = ({ code }: Problem) => code === 'late';
  expect(reportedHealth(listOf(problem('other')), true, matches).status).toBe('up');
  expect(reportedHealth(listOf(problem('late')), true, matches).status).toBe('failed');
  expect(reportedHealth(listOf(), false, matches).status).toBe('idle');
  expect(reportedHealth({ causes: [], total: 1 }, true, matches).status).toBe('idle');
});

test.each([
  ['Why: it is off. Start it: musterctl start a', 'musterctl start a'],
  ['musterctl data restore db', 'musterctl data restore db'],
  ['Run "musterctl servers" there.', undefined],
])('the command of %j', (line, command) => {
  expect(splitCommand(line)).toEqual({ prose: line.replace(command ?? '', ''), command });
});

test('a command keeps the id of a machine whose name is ambiguous, or means something to a shell', () => {
  const entries = ['one', 'twin', 'twin', 'a;b', '--all'].map(
    (name, index) => [String(index).repeat(32), { name } as Machine] as const,
  );
  const ids = entries.map(([id]) => id);
  expect(withHostNames({ machines: new Map(entries) }, ids.join(' '))).toBe(
    ['one', ...ids.slice(1)].join(' '),
  );
});

function judgeMachine(change: Partial<Rollout>, keptBack: string[] = [], problems = listOf()) {
  const update: Row = {
    machine: 'm',
    hostname: 'm',
    bootId: 'b',
    group: 'default',
    task: null,
    state: 'updated',
    since: null,
    version: '13',
    nextVersion: null,
    moved: 0,
    of: 0,
    why: null,
    problem: null,
    packages: { state: 'ready', changes: [], keptBack, error: null },
  };
  const rollout: Rollout = {
    group: 'default',
    install: 'all',
    soakMs: 0,
    frozenAt: Date.now(),
    stage: 'done',
    pending: [],
    canary: null,
    ...change,
  };
  const group = { name: 'default' } as OsUpdatesBody['groups'][number];
  return machineUpdates(
    { id: 'm', presence: 'present', update },
    {
      updates: { groups: [group], machines: [update], packageRollouts: [rollout] },
      problems: { ...problems, notSetUp: [] },
    },
  );
}

test('a machine is green unless musterd reports a problem with its updates', () => {
  expect(judgeMachine({}).status).toBe('up');
  const overdue = listOf(problem('updates-overdue', { machines: ['m'] }));
  expect(judgeMachine({}, [], overdue).status).toBe('failed');
  expect(
    judgeMachine({ skipped: [{ source: 'openssl', version: '3' }] }, ['libssl3']),
  ).toMatchObject({ notes: ['skipped: openssl 3', 'left out: libssl3'] });
});

test('a canary has failed until it has taken its update back', () => {
  const canary = {
    machine: 'm',
    packages: {},
    soakEndsAt: null,
    othersFollowAt: null,
    notExercised: [],
    failure: 'web has crashed',
  };
  expect(judgeMachine({ canary }).status).toBe('failed');
  expect(
    judgeMachine({ canary: { ...canary, undos: [{ machine: 'm', stage: 'done' }] } }),
  ).toMatchObject({
    status: 'up',
    notes: [expect.stringContaining('has rolled the update back')],
  });
});
