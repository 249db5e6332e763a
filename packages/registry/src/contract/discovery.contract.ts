import type { CredentialWrite } from '@muster/core/interfaces/discovery';
import type { Leadership } from '@muster/core/interfaces/leadership';
import type { Address } from '@muster/core/model/address';
import { maxCredentialBytes } from '@muster/core/model/credential';
import type { Credential } from '@muster/core/model/credential';
import { StoreUnavailableError, StoreUntrustedError } from '@muster/core/runtime/errors';
import { MemoryLeaseStore } from '../fake-registry.ts';
import type { Registry } from '../registry.ts';
import { facts, placing, until } from '../testing/fixture.ts';
import type { StoreFixture } from '../testing/fixture.ts';

const unit = 'db.service';
const origin = { by: 'kim@box', at: 7 };

function addressOn(machine: string): Omit<Address, 'modRevision'> {
  const ports = [{ port: 80, protocol: 'tcp' }];
  return { unit, machine, ip: '10.0.0.1', hostname: machine, ports, isUp: true };
}

/** Tests addresses, pins and credentials. Every implementation of the store has to pass. */
export function describeDiscoveryContract(name: string, make: () => Promise<StoreFixture>): void {
  describe(`${name}: addresses, homes and credentials`, () => {
    let fixture: StoreFixture;
    let a: Registry;
    let b: Registry;

    beforeEach(async () => {
      fixture = await make();
      a = fixture.open('a');
      b = fixture.open('b');
      await a.presence.register(facts('a'), { ttlSeconds: 4, leaseStore: new MemoryLeaseStore() });
    });

    afterEach(() => fixture.close());

    async function lead(): Promise<Leadership> {
      const { signal } = new AbortController();
      const leadership = await a.campaign({ machine: 'a', apiUrl: null }).lead(signal);
      if (leadership === null) throw new Error('machine a was not elected');
      return leadership;
    }

    function set(change: Partial<CredentialWrite>): Promise<Credential | null> {
      const usual = { name: 'key', value: Buffer.from('x'), restartsUnits: true, previous: null };
      return a.units.credentials.set({ ...usual, origin, ...change });
    }

    const addresses = (count: number): Promise<unknown> =>
      until(`${count} addresses`, () => b.addresses.snapshot().records.size === count);

    test('a machine follows the addresses, and a large change never leaves it without one', async () => {
      expect(() => b.addresses.snapshot()).toThrow(StoreUnavailableError);
      const leadership = await lead();
      const many = Array.from({ length: 256 }, (_, i) => `m${i}`);
      await leadership.writeAddresses([{ unit, put: many.map(addressOn), remove: [] }]);
      await addresses(256);
      const view = await b.units.cluster();
      view.changed();
      const sizes: number[] = [];
      b.addresses.onChange(() => sizes.push(b.addresses.snapshot().records.size));
      const last = await leadership.writeAddresses([{ unit, put: [addressOn('a')], remove: many }]);
      await addresses(1);
      expect(Math.min(...sizes)).toBe(1);
      const stored = (await view.atLeast(last ?? 0, 5000)).addresses.get(unit);
      expect([...(stored?.values() ?? [])]).toMatchObject([addressOn('a')]);
      expect([...view.changed().addresses]).toEqual([unit]);
    });

    test('the addresses are complete up to a revision that has changed only other keys', async () => {
      const leadership = await lead();
      await leadership.writeAddresses([{ unit, put: [addressOn('a')], remove: [] }]);
      await addresses(1);
      const revision = (await set({}))?.modRevision ?? Infinity;
      expect(await b.addresses.isCompleteTo(revision)).toBe(true);
      expect(await b.addresses.isCompleteTo(revision + 1000)).toBe(false);
    });

    test('a replaced leader, a damaged record and a wiped store take no address away', async () => {
      const leadership = await lead();
      await leadership.writeAddresses([{ unit, put: [addressOn('a')], remove: [] }]);
      await addresses(1);
      await fixture.remove('leader');
      expect(await leadership.writeAddresses([{ unit, put: [], remove: ['a'] }])).toBeNull();
      await fixture.put(`address/${unit}/a`, '{');
      await until('the damage', () => b.addresses.snapshot().unreadable.length === 1);
      expect([...b.addresses.snapshot().records.values()]).toMatchObject([addressOn('a')]);
      await fixture.remove('');
      await until('distrust', () => !b.isTrusted());
      expect(() => b.addresses.snapshot()).toThrow(StoreUntrustedError);
      await expect(b.units.credentials.read('key')).rejects.toThrow(StoreUntrustedError);
    });

    test('a pin is written with the assignment, and refuses what was decided without it', async () => {
      const leadership = await lead();
      const view = await b.units.cluster();
      const pin = { machine: 'a', hostname: 'node-a' };
      const first = placing(unit, 'a', { unitRevision: 0, placementRevision: 0 });
      expect(await leadership.commit([{ ...first, pin }])).toEqual(['committed']);
      const stored = await until('the home', () => view.snapshot().pins.get(unit) ?? null);
      const at = view.snapshot().assignments.get(unit)?.get('a')?.modRevision ?? 0;
      expect(stored).toEqual({ unit, ...pin, modRevision: at });

      const move = { unit, pin: { machine: 'b', origin }, expect: at };
      const unplaced = { ...move, placementRevision: 0 };
      expect(await b.units.writePins([unplaced])).toEqual({ type: 'conflict' });
      expect(await b.units.writePins([move])).toMatchObject({ type: 'written' });
      const late = { ...first, placementRevision: at };
      expect(await leadership.commit([{ ...late, pinRevision: at }])).toEqual(['conflict']);
      expect(await leadership.commit([{ ...late, pin }])).toEqual(['conflict']);
    });

    test('more pins are written than fit into one transaction', async () => {
      const view = await b.units.cluster();
      const write = { pin: { machine: 'a' }, expect: 0, placementRevision: 0 };
      const pins = Array.from({ length: 200 }, (_, i) => ({ ...write, unit: `${i}.service` }));
      expect(await a.units.writePins(pins)).toMatchObject({ type: 'written' });
      await until('200 homes', () => view.snapshot().pins.size === 200);
    });

    test.each([0, maxCredentialBytes])(
      'a value of %d bytes is stored and removed',
      async (size) => {
        const { credentials } = b.units;
        const value = Buffer.alloc(size, Buffer.from([0, 255, 10, 195, 40]));
        const stored = await set({ value });
        expect(await credentials.record('key')).toEqual(stored);
        expect(await credentials.remove('key', 1)).toBeNull();
        expect((await credentials.read('key'))?.value.equals(value)).toBe(true);
        expect((await fixture.contents()).match(/\/key@/g)).toHaveLength(1);
        expect(await credentials.remove('key', stored?.modRevision ?? 0)).not.toBeNull();
        expect(await credentials.read('key')).toBeNull();
      },
    );

    test("a host is removed together with the leader's certificate for it", async () => {
      const leadership = await lead();
      const view = await b.units.cluster();
      const host = 'shop.test';
      await set({ name: `route-acme.${host}` });
      await leadership.writeRoute(host, { host, project: null, paths: [] }, 0);
      const { modRevision } = await until(
        'the host',
        () => view.snapshot().routes.get(host) ?? null,
      );
      expect(await leadership.writeRoute(host, null, modRevision - 1)).toBe('conflict');
      expect(await b.units.credentials.read(`route-acme.${host}`)).not.toBeNull();
      expect(await leadership.writeRoute(host, null, modRevision)).toBe('committed');
      expect(await fixture.contents()).not.toContain(`${host}@`);
    });

    test('a value without restarts keeps the revision of the last one with them', async () => {
      await addresses(0);
      const unrelated = b.addresses.snapshot();
      const first = await set({ restartsUnits: false });
      const second = await set({ previous: first });
      expect(await set({ previous: first })).toBeNull();
      const third = await set({ previous: second, restartsUnits: false });
      const revisions = [first, second, third].map((each) => each?.restartRevision);
      expect(revisions).toEqual([0, second?.modRevision, second?.modRevision]);
      const watched = (): Credential | undefined => b.credentials.snapshot().records.get('key');
      await until('the third value', () => watched()?.modRevision === third?.modRevision);
      expect(watched()).toEqual(third);
      expect(b.addresses.snapshot()).toBe(unrelated);
    });

    test('a wrong name, a value that is too large and a missing value are errors', async () => {
      await expect(set({ name: '../key' })).rejects.toThrow('cannot be the name');
      await expect(set({ value: Buffer.alloc(maxCredentialBytes + 1) })).rejects.toThrow('at most');
      await fixture.put('credential/key', JSON.stringify({ size: 0, origin }));
      await expect(b.units.credentials.read('key')).rejects.toThrow('is damaged');
    });
  });
}
