import { addressOf } from '../model/copy-address.ts';
import { buildModel } from '../planner/incremental-model.ts';
import { PlannedCluster, textOf } from '../testing/planned-cluster.ts';
import { planAddressChange } from './listed-copies.ts';
import { StandbyMarker } from './standby-copies.ts';

const fileOf = (version: string): string =>
  textOf('Ports=auto\nRoute=shop.test\nStrategy=blue-green').replace('true', version);
const nameOf = (index: number): string => `web@${index + 1}.service`;
const port = 20_000;

/** Instances that an interrupted update has left with these versions, as the next one starts. */
function mixed(versions: readonly string[], serving: string | null): PlannedCluster {
  const cluster = new PlannedCluster();
  for (const id of ['m1', 'm2']) {
    const machine = cluster.machine(id).machines.get(id);
    if (machine) cluster.machines.set(id, { ...machine, address: `10.0.0.${id.slice(1)}` });
  }
  for (const [i, version] of versions.entries()) cluster.file(nameOf(i), fileOf(version));
  cluster.settle();
  for (const [i, version] of versions.entries()) {
    const [copy] = cluster.assignments.get(nameOf(i))?.values() ?? [];
    if (copy === undefined) throw new Error(`${nameOf(i)} has no machine`);
    cluster.state(copy.unit, copy.machine, 'active', { port });
    const address = addressOf(buildModel(cluster.snapshot(), new Map()), copy);
    if (address === null) throw new Error(`${copy.unit} has no address`);
    const isStandby = version === serving ? undefined : true;
    const stored = { ...address, isStandby, modRevision: cluster.revision++ } as const;
    cluster.addresses.set(copy.unit, new Map([[copy.machine, stored]]));
    cluster.roll(copy.unit, fileOf('next'));
  }
  cluster.changes.set('web@.service', {
    name: 'web@.service',
    requests: [{ id: 'a', stage: 'starting' }],
    lastHealthy: new Map(),
    failures: [],
    trials: [],
    forgiven: [],
    createRevision: cluster.revision,
    modRevision: cluster.revision++,
  });
  return cluster;
}

/** Writes the addresses. @returns the instances that are not on standby */
function publish(cluster: PlannedCluster): string[] {
  const model = buildModel(cluster.snapshot(), new Map());
  const context = { failed: new Set<string>(), isOnItsWay: () => true };
  const standby = new StandbyMarker(model);
  const writes = [...cluster.units.keys()].flatMap(
    (name) => planAddressChange(model, name, { ...context, standby }) ?? [],
  );
  for (const { unit, put, remove } of writes) {
    const stored = new Map(cluster.addresses.get(unit));
    for (const each of put) stored.set(each.machine, { ...each, modRevision: cluster.revision++ });
    for (const machine of remove) stored.delete(machine);
    cluster.addresses.set(unit, stored);
  }
  return [...cluster.addresses.values()]
    .flatMap((stored) => [...stored.values()])
    .flatMap(({ unit, isStandby }) => (isStandby ? [] : unit));
}

function copyOf({ assignments }: PlannedCluster, name: string) {
  const copies = assignments.get(name);
  const [copy] = copies?.values() ?? [];
  if (copies === undefined || copy === undefined) throw new Error(`${name} has no machine`);
  return { copies, copy };
}

const [first, second, third] = [nameOf(0), nameOf(1), nameOf(2)];

test('a move of the only instance that serves leaves the other version on standby', () => {
  const cluster = mixed(['v1', 'v2'], 'v2');
  const { copies, copy } = copyOf(cluster, second);
  const machine = copy.machine === 'm1' ? 'm2' : 'm1';
  copies.set(copy.machine, { ...copy, role: 'released' });
  copies.set(machine, { ...copy, machine, modRevision: cluster.revision++ });
  expect(publish(cluster)).toEqual([second]);
  cluster.state(second, machine, 'active', { port });
  expect(publish(cluster)).toEqual([second]);
  expect([...(cluster.addresses.get(second)?.keys() ?? [])]).toEqual([machine]);
});

test('if all instances are on standby, the version that most of them run takes over', () => {
  expect(publish(mixed(['v1', 'v2', 'v2'], null))).toEqual([second, third]);
});

test('a version that is down does not take over', () => {
  const cluster = mixed(['v1', 'v2', 'v2'], null);
  for (const name of [second, third])
    cluster.state(name, copyOf(cluster, name).copy.machine, 'failed');
  expect(publish(cluster)).toEqual([first]);
});

test('an instance that is about to restart with another version stays on standby', () => {
  const cluster = mixed(['v1', 'v1', 'v2'], null);
  const { copy } = copyOf(cluster, third);
  const { hash } = copyOf(cluster, first).copy;
  cluster.state(third, copy.machine, 'active', { port, hash });
  expect(publish(cluster)).toEqual([first, second]);
  cluster.state(third, copy.machine, 'active', { port, hash: copy.hash });
  expect(publish(cluster)).toEqual([first, second]);
});
