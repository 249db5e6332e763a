import { CheckerFixture } from './checker-fixture.ts';
import { LossChecker } from './loss-checker.ts';
import type { Vacancy } from '../cluster/etcd.ts';

const plain = 'plain1.service';
const bound = 'bound1.service';

/** Three calm servers. `m1` is the one that is lost. */
class Cluster extends CheckerFixture {
  readonly etcd = {
    leader: 'm3',
    hasLeader: true,
    vacancy: null as Vacancy | null,
    isServer: () => true,
  };
  readonly m2 = { contactSince: 0 };
  readonly losses = new LossChecker({
    world: this.world,
    faults: this.faults,
    checker: this.checker,
    downUnits: this.downUnits,
    etcd: this.etcd,
    machines: this.machines.map((machine) => withStanding(machine, this.m2)),
    now: () => this.now,
    count: () => undefined,
  });

  constructor(machine: string, unit: string) {
    super();
    for (const { id } of this.machines) this.put(`machine/${id}`, {});
    this.running(machine, unit);
  }

  /** @param electionsMs - the time that each election takes; none: `m1` does not lead etcd */
  lose(electionsMs: readonly number[] = []): () => void {
    const since = this.now;
    if (electionsMs.length > 0) {
      const endedAt = electionsMs.reduce((sum, ms) => sum + ms, since);
      this.etcd.leader = 'm1';
      this.etcd.vacancy = { since, endedAt, elections: electionsMs.length };
    }
    const comeBack = this.losses.begin('m1', { isAbrupt: true });
    this.faults.begin('m1', 'power-cut');
    for (const unit of [plain, bound]) this.checker.stateChanged('m1', unit, 'inactive');
    return comeBack;
  }

  seenAfter(ms: number): string[] {
    this.now += ms;
    this.losses.check();
    return this.seen();
  }
}

function withStanding<M extends { id: string }>(machine: M, m2: Cluster['m2']) {
  return {
    ...machine,
    get standing() {
      return machine.id === 'm2' ? { ...m2 } : { contactSince: 0 };
    },
  };
}

describe.each<[string, number[], number]>([
  [plain, [], 10_000],
  [plain, [1_500], 13_000],
  [plain, [1_500, 1_500], 15_000],
  [bound, [], 20_000],
  [bound, [1_500], 23_000],
])('L1: %s after the elections %j', (unit, electionsMs, limitMs) => {
  test.each([
    [limitMs, []],
    [limitMs + 1, ['L1']],
  ])('runs elsewhere after %i ms: %j', (ms, seen) => {
    const cluster = new Cluster('m1', unit);
    cluster.lose(electionsMs);
    cluster.now += ms;
    cluster.checker.stateChanged('m2', unit, 'active');
    expect(cluster.seenAfter(100)).toEqual(seen);
  });
});

test('L1: a unit that never runs elsewhere is noticed', () => {
  const cluster = new Cluster('m1', plain);
  cluster.lose();
  expect(cluster.seenAfter(10_000)).toEqual([]);
  expect(cluster.seenAfter(1)).toEqual(['L1']);
});

test.each<[string, (cluster: Cluster, comeBack: () => void) => void]>([
  ['the machine is back', (_, comeBack) => comeBack()],
  ['another fault', ({ losses }) => losses.disturbed()],
  ['a request', ({ losses }) => losses.requested()],
])('L1 asks for no failover after %s', (_, act) => {
  const cluster = new Cluster('m1', plain);
  act(cluster, cluster.lose());
  expect(cluster.seenAfter(60_000)).toEqual([]);
});

test('L1 asks for no failover if there was a fault shortly before', () => {
  const cluster = new Cluster('m1', plain);
  cluster.faults.begin('store', 'store-away')();
  cluster.lose();
  expect(cluster.seenAfter(60_000)).toEqual([]);
});

const end = (cluster: Cluster, unit: string): void =>
  cluster.checker.stateChanged('m2', unit, 'inactive');

describe.each<[string, string, (cluster: Cluster, unit: string) => unknown, string[]]>([
  ['loses its presence', plain, (cluster) => cluster.put('machine/m2', null, null), ['L1']],
  [
    'registers again',
    plain,
    (cluster) => [null, {}].map((value) => cluster.put('machine/m2', value, null)),
    ['L1'],
  ],
  ['loses a service', plain, end, ['L1']],
  ['sees an outage', plain, ({ m2 }) => (m2.contactSince = 5), []],
  ['loses a unit with OnPartition=stop', bound, end, []],
])('L1: another machine %s', (_, unit, harm, afterLongElection) => {
  test.each([
    [[], ['L1']],
    [[1_200, 1_300], ['L1']],
    [[1_200, 1_301], afterLongElection],
  ])('after the elections %j: %j', (electionsMs, seen) => {
    const cluster = new Cluster('m2', unit);
    cluster.lose(electionsMs);
    expect(cluster.seenAfter(3_000)).toEqual([]);
    harm(cluster, unit);
    expect(cluster.seenAfter(250)).toEqual(seen);
  });
});
