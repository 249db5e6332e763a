import { ChangingCluster, versionOf } from '../testing/changing-cluster.ts';
import { writeMoves } from '../testing/moving-cluster.ts';

const web = [1, 2, 3].map((i) => `web@${i}.service`);
const [first = '', second = '', third = ''] = web;
/** These units stop before they move. */
const fleet = 'Check=tcp:80\nOnPartition=stop\nRollback=yes\nMaxUnavailable=1';

let cluster: ChangingCluster;
beforeEach(() => {
  cluster = new ChangingCluster();
  for (const id of ['m1', 'm2', 'm3', 'm4']) cluster.machine(id);
  for (const name of web) cluster.file(name, versionOf('v1', fleet));
  cluster.run(3_000);
});

const machineOf = (name: string): string => cluster.where()[name]?.[0] ?? '';

/** Stores the move of a drain, which the next plan begins. */
function storeMoveOf(name: string): void {
  cluster.drain(machineOf(name));
  writeMoves(cluster, cluster.plan());
  expect(cluster.moves?.moves).toMatchObject([{ units: [name], order: 'stop-first' }]);
}

/** Returns the units that the leader touches before any agent answers. */
function touchedUnits(): string[] {
  const plans = [1, 2, 3].map(() => cluster.applyPlan()).filter((plan) => !plan.findsFailure);
  return [...new Set(plans.flatMap(({ changes }) => changes.map(({ unit }) => unit)))];
}

function replaceFilesOf(name: string): void {
  cluster.state(name, machineOf(name), 'active', {
    invocationId: 'old',
    problem: 'its files were replaced',
    problemDetails: { code: 'files-replaced' },
  });
}

describe('a restart for replaced files', () => {
  test('happens if all other instances are up', () => {
    replaceFilesOf(first);
    expect(touchedUnits()).toEqual([first]);
  });

  test('waits for a move that begins in the same pass', () => {
    storeMoveOf(second);
    replaceFilesOf(first);
    expect(touchedUnits()).toEqual([second]);
  });

  test('waits while another instance has failed', () => {
    cluster.state(second, machineOf(second), 'failed');
    replaceFilesOf(first);
    expect(touchedUnits()).toEqual([]);
  });
});

describe('the rollback of an instance that serves again after a crash', () => {
  const crash = (): void => {
    const ended = { invocationId: 'ended', result: 'signal', ranMs: 9_000, upMs: 9_000 };
    cluster.state(first, machineOf(first), 'active', { crash: ended, invocationId: 'next' });
  };
  beforeEach(() => {
    cluster.roll(first, versionOf('v2', `${fleet}\nCanarySec=1h`)).run(10_000);
  });

  test('waits for a stored move, and follows it', () => {
    storeMoveOf(third);
    crash();
    expect(touchedUnits()).toEqual([third]);
    cluster.reports.set('web@1 v2', cluster.states.get(first)?.get(machineOf(first)) ?? {});
    expect(cluster.run(10_000).versions()).toEqual(['v1', 'v1', 'v1']);
  });

  test('holds up the rolling restart of another instance', () => {
    crash();
    cluster.roll(second, undefined, 'b');
    expect(touchedUnits()).toEqual([first]);
  });
});
