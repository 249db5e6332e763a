import { renderStates } from '@muster/control/render/render';
import { waitOutcome } from '@muster/control/units/wait-outcome';
import type { HealthCheckState } from '@muster/core/model/check-state';
import type { UnitState } from '@muster/core/model/unit-state';
import { unitProgress } from '@muster/core/projects/unit-progress';
import type { Condition } from '@muster/core/status/condition';
import { describeFailedOutcome } from '@muster/core/status/failure-phrases';
import { PlannedCluster } from '../../../../scheduler/src/testing/planned-cluster.ts';

const stopped = { activeState: 'inactive', subState: 'dead' };
const skipped = { ...stopped, result: 'success', isSkipped: true as const };
const waiting = { activeState: 'activating', subState: 'auto-restart' };
const exited = (status: number) => ({ exit: { code: 'exited' as const, status } });
const fault = { code: 'status', question: 'GET http://10.0.0.1:80/up', answer: '500' };
const checked = (status: HealthCheckState['status'], more: Partial<HealthCheckState> = {}) => ({
  check: {
    status,
    hasPassed: status === 'passing',
    ...(status === 'passing' ? {} : { fault }),
    ...more,
  },
});
const service = '[Service]\nExecStart=/bin/web\n';
const oneshot = `${service}Type=oneshot\n`;
const withCheck = `[X-Fleet]\nCheck=http://:80/up\nRollback=no\n${service}`;

type Row = [
  what: string,
  state: Partial<UnitState>,
  page: Condition,
  start: 'done' | 'pending' | 'failed',
  change: 'done' | 'changing' | 'failed',
  file?: string,
];

// prettier-ignore
const rows: readonly Row[] = [
  ['runs', {}, 'up', 'done', 'done'],
  ['reloads', { activeState: 'reloading', subState: 'reload' }, 'up', 'done', 'done'],
  ['starts', { activeState: 'activating', subState: 'start' }, 'starting', 'pending', 'changing'],
  ['stops', { activeState: 'deactivating', subState: 'stop' }, 'changing', 'pending', 'changing'],
  ['has no result yet', stopped, 'changing', 'pending', 'changing'],
  ['has crashed once', { ...waiting, ...exited(1) }, 'restarting', 'pending', 'changing'],
  ['cannot be run, and is tried again', { ...waiting, ...exited(203) }, 'failed', 'pending', 'failed'],
  ['runs, but is flapping', { flapping: 5 }, 'flapping', 'done', 'failed'],
  ['waits for its check', checked('pending'), 'starting', 'pending', 'changing', withCheck],
  ['passes its check', checked('passing'), 'up', 'done', 'done', withCheck],
  ['has passed only an earlier check', checked('passing', { isOutdated: true }), 'up', 'pending', 'changing', withCheck],
  ['fails its check', checked('failing'), 'unhealthy', 'failed', 'failed', withCheck],
  ['waits for HealthCmd= without Check=', checked('pending', { isAdvisory: true }), 'starting', 'done', 'done'],
  ['fails HealthCmd= without Check=', checked('failing', { isAdvisory: true }), 'unhealthy', 'done', 'done'],
  ['has failed', { activeState: 'failed', result: 'exit-code' }, 'failed', 'failed', 'failed'],
  ['lacks a dependency', { ...stopped, result: 'dependency' }, 'failed', 'failed', 'failed'],
  ['runs with its old image', { problem: 'no such image' }, 'failed', 'failed', 'failed'],
  ['has a bad file', { ...stopped, loadState: 'bad-setting' }, 'failed', 'failed', 'failed'],
  ['has ended with 0', { ...stopped, result: 'success' }, 'ended', 'done', 'failed'],
  ['is a oneshot that has ended', { ...stopped, result: 'success' }, 'finished', 'done', 'done', oneshot],
  ['has an unknown result', { ...stopped, result: 'unknown' }, 'unknown', 'failed', 'failed', oneshot],
  ['is skipped by a condition', skipped, 'skipped', 'done', 'failed'],
  ['is skipped, and systemd keeps it loaded', { ...stopped, result: 'exec-condition' }, 'skipped', 'failed', 'failed'],
];

/** Begins a rolling update of two instances, and reports this state for the first. */
function judge(state: Partial<UnitState>, file: string, before?: Partial<UnitState>) {
  const cluster = new PlannedCluster().machine('m1');
  const [first, second] = ['web@1.service', 'web@2.service'];
  cluster.file(first, file).file(second, file).settle();
  if (before !== undefined) cluster.state(first, 'm1', 'active', before);
  for (const name of [first, second]) cluster.roll(name, `${file}Environment=NEW=1\n`);
  cluster.applyPlan();
  cluster.state(first, 'm1', 'active', state).applyPlan();
  cluster.waitForArrivals();
  cluster.applyPlan();
  const snapshot = cluster.snapshot();
  const unit = snapshot.units.get(first);
  if (unit === undefined) throw new Error(`there is no ${first}`);
  const subject = {
    unit,
    assignments: snapshot.assignments.get(first) ?? new Map(),
    states: snapshot.states.get(first) ?? new Map(),
    machines: snapshot.machines,
    isGlobal: false,
    hasMatchingMachine: true,
  };
  return {
    page: renderStates(snapshot)[0]?.condition,
    start: waitOutcome(subject, { until: 'launched', machines: null, afterRevision: 0 }).type,
    apply: unitProgress(snapshot, unit).state,
    goesOn: snapshot.assignments.get(second)?.get('m1')?.hash === unit.hash,
  };
}

test.each(rows.map(([what, ...rest]) => [what, rest] as const))(
  'an instance that was up and now %s',
  (_, [state, page, start, change, file = service]) => {
    expect(judge(state, file)).toEqual({ page, start, apply: change, goesOn: change === 'done' });
  },
);

test('the command that accepts a skipped copy has a short id, which musterctl prints as it is', () => {
  const machine = '0123456789abcdef0123456789abcdef';
  const cluster = new PlannedCluster().machine(machine).state('a.service', machine, '', skipped);
  const phrases = [...(cluster.states.get('a.service')?.values() ?? [])].map(describeFailedOutcome);
  expect(phrases).toEqual([
    expect.stringContaining('`musterctl restart --machine 01234567 a.service`'),
  ]);
});

test.each<[what: string, before: Partial<UnitState>]>([
  ['was skipped', skipped],
  ['had failed', { activeState: 'failed', result: 'exit-code' }],
])('a skipped instance that %s before is done, and holds nobody back', (what, before) => {
  expect([what, judge(skipped, service, before)]).toEqual([
    what,
    { page: 'skipped', start: 'done', apply: 'done', goesOn: true },
  ]);
});
