import { StoreUntrustedError } from '@muster/core/runtime/errors';
import { ChangeStream } from './change-stream.ts';
import { encodeClusterIdRecord } from '../records/codec.ts';
import { MemoryIdentityStore, silentLog } from '../fake-registry.ts';
import { realClock } from '../store/real-clock.ts';
import { StoreIdentityCheck } from '../view/store-identity.ts';
import { createKeyBuilder } from '../records/keys.ts';
import { MemoryStore } from '../memory/memory-store.ts';
import type { Store } from '../store/store.ts';

const keys = createKeyBuilder('/muster');
const clock = realClock();
const log = silentLog();

/**
 * Returns a store whose watches open at an older revision, like those of an etcd member that lags
 * behind.
 */
function lagging(store: Store, revision: number): Store {
  return {
    ...store,
    watch: (ranges, listener) =>
      store.watch(ranges, { ...listener, opened: () => listener.opened(revision) }),
  };
}

async function readingOf(memory: MemoryStore): Promise<{
  readonly stream: ChangeStream;
  readonly identity: StoreIdentityCheck;
  readonly stopping: AbortController;
}> {
  const store = lagging(memory.connect('test'), 1);
  const knownStore = new MemoryIdentityStore();
  const identity = new StoreIdentityCheck({
    store,
    keys,
    knownStore,
    clock,
    log,
  });
  await identity.verify();
  for (let i = 0; i < 5; i += 1) memory.put('/muster/unit/a.service', String(i));
  const options = { store, identity, keys, clock, log };
  const stream = new ChangeStream(options, memory.revision + 1, null);
  return { stream, identity, stopping: new AbortController() };
}

test('a member that lags behind is accepted if the newest revision is plausible', async () => {
  const memory = new MemoryStore();
  const { stream, stopping } = await readingOf(memory);
  const reading = stream.read(stopping.signal);
  const next = reading.next();
  await clock.sleep(50, stopping.signal);
  memory.put('/muster/unit/b.service', 'x');
  expect((await next).value).toMatchObject({ revision: memory.revision });
  stopping.abort();
});

test('a store whose revision went back is detected, even without an interruption', async () => {
  const memory = new MemoryStore();
  const { stream, identity, stopping } = await readingOf(memory);
  // The store was seen at a later revision than the one it has now.
  identity.seen(memory.revision + 1000);
  await expect(stream.read(stopping.signal).next()).rejects.toThrow(StoreUntrustedError);
});

/** Returns a stream that has returned one change and waits for the next. */
async function following(): Promise<{
  readonly memory: MemoryStore;
  readonly next: Promise<IteratorResult<unknown>>;
}> {
  const memory = new MemoryStore();
  const store = memory.connect('test');
  const knownStore = new MemoryIdentityStore();
  const identity = new StoreIdentityCheck({
    store,
    keys,
    knownStore,
    clock,
    log,
  });
  await identity.verify();
  const stream = new ChangeStream({ store, identity, keys, clock, log }, memory.revision + 1, null);
  const reading = stream.read(new AbortController().signal);
  memory.put('/muster/unit/a.service', 'x');
  expect((await reading.next()).value).toMatchObject({ revision: memory.revision });
  return { memory, next: reading.next() };
}

test('after an interruption no changes of another store are returned, whatever its revision is', async () => {
  const { memory, next } = await following();
  memory.wipe();
  memory.put('/muster/cluster', encodeClusterIdRecord('another-id', 1));
  for (let i = 0; i < 10; i += 1) memory.put('/muster/unit/b.service', String(i));
  await expect(next).rejects.toThrow(StoreUntrustedError);
});

test('a transaction that replaces the cluster id is not returned', async () => {
  const { memory, next } = await following();
  memory.put('/muster/cluster', encodeClusterIdRecord('another-id', 1));
  await expect(next).rejects.toThrow(StoreUntrustedError);
});
