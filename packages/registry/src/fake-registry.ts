import type {
  AssignmentDiskStore,
  CachedAssignments,
  SavedMachineLease,
  LeaseDiskStore,
  EtcdIdentityRecord,
  EtcdIdentityStore,
} from '@muster/core/interfaces/local-state';
import type { KeptUnitFile, KeptUnitFileStore } from '@muster/core/recovery/kept';
import type { Clock } from '@muster/core/runtime/clock';
import type { Log } from '@muster/core/runtime/log';
import type { MemoryStore } from './memory/memory-store.ts';
import type { StoreMetricsObserver } from './store/observed-store.ts';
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
  readonly knownStore?: EtcdIdentityStore;
  readonly observer?: StoreMetricsObserver;
}

/** Opens the registry of one machine on a store in memory. Several machines can share the store. */
export function openFakeRegistry(store: MemoryStore, options: FakeRegistryOptions): Registry {
  return openRegistryOn(store.connect(options.machineId), {
    ...options,
    prefix: options.prefix ?? '/muster',
    clock: options.clock ?? realClock(),
    log: options.log ?? silentLog(),
    knownStore: options.knownStore ?? new MemoryIdentityStore(),
  });
}

export class MemoryIdentityStore implements EtcdIdentityStore {
  known: EtcdIdentityRecord | null = null;

  async load(): Promise<EtcdIdentityRecord | null> {
    return this.known;
  }

  async save(known: EtcdIdentityRecord): Promise<void> {
    this.known = known;
  }
}

export class MemoryLeaseStore implements LeaseDiskStore {
  record: SavedMachineLease | null = null;

  async load(): Promise<SavedMachineLease | null> {
    return this.record;
  }

  async save(record: SavedMachineLease): Promise<void> {
    this.record = record;
  }
}

export class MemoryAssignmentStore implements AssignmentDiskStore {
  noted: CachedAssignments | null = null;
  /** The number of calls of `save`. */
  saves = 0;

  async load(): Promise<CachedAssignments | null> {
    return this.noted;
  }

  async save(noted: CachedAssignments): Promise<void> {
    this.saves += 1;
    this.noted = noted;
  }
}

export class MemoryKeptFiles implements KeptUnitFileStore {
  files: ReadonlyMap<string, KeptUnitFile> = new Map();

  async load(): Promise<ReadonlyMap<string, KeptUnitFile>> {
    return this.files;
  }

  async save(files: ReadonlyMap<string, KeptUnitFile>): Promise<void> {
    this.files = new Map(files);
  }
}

export function silentLog(): Log {
  const say = (): void => undefined;
  return { debug: say, info: say, warn: say, error: say };
}
