import type {
  AssignmentStore,
  CachedAssignments,
  Clock,
  LeaseRecord,
  LeaseStore,
  Log,
  StoreIdentityRecord,
  StoreIdentityStore,
} from '@muster/core';
import type { KeptFile, KeptFileStore } from '@muster/core/recovery';
import type { MemoryStore } from './memory/memory-store.ts';
import type { RegistryObserver } from './store/observed-store.ts';
import { realClock } from './store/real-clock.ts';
import { openRegistryOn } from './registry.ts';
import type { Registry } from './registry.ts';

interface FakeRegistryOptions {
  readonly machineId: string;
  /** Defaults to the real clock. */
  readonly clock?: Clock;
  /** Defaults to a log that discards everything. */
  readonly log?: Log;
  readonly prefix?: string;
  /** Defaults to the state of a machine that has never belonged to a cluster. */
  readonly knownStore?: StoreIdentityStore;
  readonly observer?: RegistryObserver;
}

/** Opens the registry of one machine on a store in memory. Several machines can share the store. */
export function openFakeRegistry(store: MemoryStore, options: FakeRegistryOptions): Registry {
  return openRegistryOn(store.connect(options.machineId), {
    prefix: options.prefix ?? '/muster',
    machineId: options.machineId,
    clock: options.clock ?? realClock(),
    log: options.log ?? silentLog(),
    knownStore: options.knownStore ?? new MemoryIdentityStore(),
    ...(options.observer === undefined ? {} : { observer: options.observer }),
  });
}

export class MemoryIdentityStore implements StoreIdentityStore {
  known: StoreIdentityRecord | null = null;

  load(): Promise<StoreIdentityRecord | null> {
    return Promise.resolve(this.known);
  }

  save(known: StoreIdentityRecord): Promise<void> {
    this.known = known;
    return Promise.resolve();
  }
}

export class MemoryLeaseStore implements LeaseStore {
  record: LeaseRecord | null = null;

  load(): Promise<LeaseRecord | null> {
    return Promise.resolve(this.record);
  }

  save(record: LeaseRecord): Promise<void> {
    this.record = record;
    return Promise.resolve();
  }
}

export class MemoryAssignmentStore implements AssignmentStore {
  noted: CachedAssignments | null = null;
  /** The number of calls of `save`. */
  saves = 0;

  load(): Promise<CachedAssignments | null> {
    return Promise.resolve(this.noted);
  }

  save(noted: CachedAssignments): Promise<void> {
    this.saves += 1;
    this.noted = noted;
    return Promise.resolve();
  }
}

export class MemoryKeptFiles implements KeptFileStore {
  files: ReadonlyMap<string, KeptFile> = new Map();

  load(): Promise<ReadonlyMap<string, KeptFile>> {
    return Promise.resolve(this.files);
  }

  save(files: ReadonlyMap<string, KeptFile>): Promise<void> {
    this.files = new Map(files);
    return Promise.resolve();
  }
}

export function silentLog(): Log {
  const say = (): void => undefined;
  return { debug: say, info: say, warn: say, error: say };
}
