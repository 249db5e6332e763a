import type { MachineOsStatus } from '@muster/core/model/update';
import { MemoryLeaseStore } from '../fake-registry.ts';
import type { Registry } from '../registry.ts';
import { facts, placing, until } from '../testing/fixture.ts';
import type { StoreFixture } from '../testing/fixture.ts';

const system: MachineOsStatus = {
  version: '1',
  rebootNeed: 'yes',
  source: 'a test',
  since: 5,
  nextVersion: '2',
  etcdMembers: [],
  failedUnits: ['a.service'],
  outdated: { units: [{ name: 'b.service', file: '/usr/bin/b' }], omitted: 0 },
  builds: ['shop'],
  otherRebooters: ['zincati.service'],
  oldDatabases: [{ unit: 'db.service', version: '15', current: '17' }],
};
const task = {
  type: 'reboot',
  state: 'rebooting',
  origin: { by: 'root' },
  since: 1,
  units: 0,
  bootId: 'boot-of-a',
  group: 'default',
} as const;

/** Tests what a machine says about its system. Every implementation of the store has to pass. */
export function describeSystemContract(name: string, make: () => Promise<StoreFixture>): void {
  describe(`${name}: the system of a machine`, () => {
    let fixture: StoreFixture;
    let a: Registry;
    let permission: number;

    const register = (registry: Registry): Promise<void> =>
      registry.presence.register(facts('a'), { ttlSeconds: 4, leaseStore: new MemoryLeaseStore() });
    const stored = async (): Promise<MachineOsStatus | undefined> =>
      (await fixture.open('b').units.cluster()).snapshot().machines.get('a')?.system;

    beforeEach(async () => {
      fixture = await make();
      a = fixture.open('a');
      a.presence.system.report(system);
      await register(a);
      await a.units.writeMaintenance('a', { task }, 0);
      permission = (await until('the permission', () => a.maintenance())).modRevision;
    });

    afterEach(() => fixture.close());

    test('an equal report writes nothing', async () => {
      const before = await fixture.contents();
      a.presence.system.report({ ...system });
      expect(await a.presence.update(facts('a'))).toBe(true);
      expect(await fixture.contents()).toBe(before);
    });

    test('goesDown outlasts new facts, a new lease and the stop of musterd', async () => {
      expect(await a.presence.system.goDown(system, permission)).toBe(true);
      await a.presence.update(facts('a', { hostname: 'new' }));
      expect(await stored()).toEqual({ ...system, goesDown: true });
      const lease = a.presence.session();
      await fixture.expire('a');
      await until('a new lease', () => ![null, lease].includes(a.presence.session()));
      expect(await stored()).toEqual({ ...system, goesDown: true });
      await a.presence.park(10);
      expect(await stored()).toEqual({ ...system, goesDown: true });
    });

    test('a permission that was withdrawn cannot be used', async () => {
      await a.units.writeMaintenance('a', null, permission);
      expect(await a.presence.system.goDown(system, permission)).toBe(false);
      expect(await stored()).toEqual(system);
    });

    test('a process that was replaced cannot use the permission', async () => {
      await a.presence.close();
      await register(fixture.open('a'));
      expect(await a.presence.system.goDown(system, permission)).toBe(false);
      expect(await stored()).toBeUndefined();
    });

    test('a unit that was assigned after the permission keeps the machine up', async () => {
      const leadership = await a
        .campaign({ machine: 'a', apiUrl: null })
        .lead(new AbortController().signal);
      await leadership?.commit([
        placing('x.service', 'a', { unitRevision: 0, placementRevision: 0 }),
      ]);
      expect(await a.presence.system.goDown(system, permission)).toBe(false);
      await until('goesDown to be taken back', async () => (await stored())?.goesDown !== true);
    });
  });
}
