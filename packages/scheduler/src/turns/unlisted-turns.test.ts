import { checked, CheckedCluster, instancesOf } from '../testing/checked-cluster.ts';

const web = instancesOf(2);
const ports = [{ port: 80, protocol: 'tcp' }];

/** Stores the address of an instance, as the leader does some time after it has come up. */
function list({ cluster }: CheckedCluster, unit: string): void {
  const [machine = ''] = cluster.assignments.get(unit)?.keys() ?? [];
  const address = { unit, machine, ip: '10.0.0.1', hostname: machine, ports, isUp: true };
  const modRevision = cluster.revision++;
  cluster.addresses.set(unit, new Map([[machine, { ...address, modRevision }]]));
}

/** Returns two instances that are up. Only the first one is in its name. */
function halfListed(text: string): CheckedCluster {
  const world = new CheckedCluster(2);
  const { machines } = world.cluster;
  for (const [id, machine] of machines) machines.set(id, { ...machine, address: '10.0.0.1' });
  world.run(web, text);
  list(world, 'web@1.service');
  return world;
}

const unchecked = (version: string): string =>
  checked(version, 'Ports=80').replace('Check=tcp:80\n', '');

test('a copy that is up, but not in its name yet, frees no turn', () => {
  const world = halfListed(checked('v1', 'Ports=80'));
  world.roll(['web@1.service'], checked('v2', 'Ports=80')).lead();
  expect(world.versions()).toEqual(['v1', 'v1']);
  list(world, 'web@2.service');
  world.lead();
  expect(world.versions()).toEqual(['v1', 'v2']);
});

test('it frees a turn if no stop waits for clients', () => {
  const world = halfListed(unchecked('v1'));
  world.roll(['web@1.service'], unchecked('v2')).lead();
  expect(world.versions()).toEqual(['v1', 'v2']);
});
