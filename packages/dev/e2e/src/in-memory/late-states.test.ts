import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { hashUnitFile, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import {
  MemoryAssignmentStore,
  MemoryIdentityStore,
  MemoryLeaseStore,
} from '@muster/registry/fake-registry';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { openRegistryOn } from '@muster/registry/registry';
import type { Store } from '@muster/registry/store/store';
import { runMusterd } from '@muster/sim/in-memory/musterd';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import { FakeProber } from '@muster/systemd/fake/fake-prober';
import { MemoryCheckpointStore } from '@muster/systemd/fake/memory-checkpoint-store';

const silent = (): void => undefined;
const log = { debug: silent, info: silent, warn: silent, error: silent };
const unit = 'a.service';

/** Returns a store that can hold back the next write of a state. `deliver` delivers it. */
function holdingBack(store: Store): {
  store: Store;
  hold: () => void;
  deliver: () => Promise<void>;
} {
  let isHolding = false;
  let late: () => Promise<unknown> = () => Promise.resolve();
  return {
    hold: () => {
      isHolding = true;
    },
    deliver: async () => {
      await late();
    },
    store: {
      ...store,
      txn: async (txn) => {
        const isState = txn.success.some((op) => op.type === 'put' && op.key.includes('/state/'));
        if (!isHolding || !isState) return store.txn(txn);
        isHolding = false;
        late = () => store.txn(txn);
        throw new StoreUnavailableError('no answer');
      },
    },
  };
}

/** Starts a cluster of one machine without units. */
async function setUp() {
  const clock = new VirtualClock();
  const memory = new MemoryStore();
  const way = holdingBack(memory.connect('m1'));
  const knownStore = new MemoryIdentityStore();
  const registry = openRegistryOn(way.store, {
    prefix: '/muster',
    machineId: 'm1',
    clock,
    log,
    knownStore,
  });
  const systemd = new FakeSystemd(clock);
  const stop = new AbortController();
  const machine = { id: 'm1', bootId: 'm1-boot-1', metadata: {} };
  const done = runMusterd(
    {
      registry,
      systemd,
      prober: new FakeProber(() => systemd, clock),
      checkpoints: new MemoryCheckpointStore(machine.bootId),
      leaseStore: new MemoryLeaseStore(),
      assignments: new MemoryAssignmentStore(),
      duplicateMachine: { bootId: null },
      clock,
      log,
      machine,
    },
    stop.signal,
  );
  await clock.advance(2_000);
  const launch = async (): Promise<void> => {
    const file = parseUnitFile('[Service]\nExecStart=/bin/sleep infinity\n');
    const content = { hash: hashUnitFile(file), file: serializeUnitFile(file) };
    const set = {
      ...content,
      desiredState: 'launched',
      restarts: 0,
      origin: { by: 'test' },
    } as const;
    await registry.units.write([{ name: unit, expect: 0, set }]);
  };
  const destroy = async (): Promise<void> => {
    const expect = (await registry.units.detail(unit))?.unit.modRevision ?? 0;
    await registry.units.write([{ name: unit, expect, set: null, destroyedBy: { by: 'test' } }]);
  };
  const stored = (): unknown => {
    const value = memory.value(`/muster/state/m1/${unit}`);
    return value === null ? null : JSON.parse(value).activeState;
  };
  /** Whether nothing is written for five minutes. */
  const isSettled = async (): Promise<boolean> => {
    const { revision } = memory;
    await clock.advance(300_000);
    return memory.revision === revision;
  };
  const end = async (): Promise<void> => {
    stop.abort();
    await clock.advance(10_000);
    await registry.close();
    await done;
  };
  return { clock, way, systemd, launch, destroy, stored, isSettled, end };
}

test.each([1_000, 100_000])(
  'a write of a state that arrives %i ms late has no effect',
  async (ms) => {
    const { clock, way, systemd, launch, stored, isSettled, end } = await setUp();
    await launch();
    await clock.advance(10_000);
    way.hold();
    systemd.exit(unit);
    await clock.advance(1_500);
    await systemd.startByHost(unit);
    await clock.advance(5_000 + ms);
    expect(stored()).toBe('active');
    await way.deliver();
    expect(stored()).toBe('active');
    expect(await isSettled()).toBe(true);
    await end();
  },
);

test('a late write of the first state of a destroyed unit has no effect', async () => {
  const { clock, way, launch, destroy, stored, isSettled, end } = await setUp();
  way.hold();
  await launch();
  await clock.advance(5_000);
  expect(stored()).toBe('active');
  await destroy();
  await clock.advance(5_000);
  expect(stored()).toBeNull();
  await way.deliver();
  expect(stored()).toBeNull();
  expect(await isSettled()).toBe(true);
  await end();
});
