import type { WatchedRecords, RecordCacheSnapshot } from '@muster/core/interfaces/discovery';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import { singleKeyRange } from '../store/store.ts';
import type { KeyRange } from '../store/store.ts';
import { recordOrWarn } from '../records/kind.ts';
import { recordKinds } from '../records/kinds.ts';
import type { RecordOf, RecordKind, KeyParts } from '../records/kind.ts';
import type { RecordKindName, RecordKinds } from '../records/kinds.ts';
import type { KeyChange } from './diff.ts';
import { Informer } from './informer.ts';
import type { WatchContext } from './informer.ts';

/**
 * Checking for missed events makes etcd sort all addresses, and every machine checks. So each
 * address delays the next check by this time: 5,000 addresses delay it by 50 s.
 */
const checkDelayMsPerAddress = 10;

/**
 * Watches the records that every machine needs, such as addresses, credentials and bundles. It is
 * separate from the agent's watch, so that changes on other machines do not wake the agent. The
 * hosts of routes have a watch of their own, which only ingress machines open. So have the limits
 * of projects and the machines, for network isolation and the firewall.
 */
export function watchSharedRecords(context: WatchContext) {
  const checkDelayMs = (): number => common.sizeOf('address') * checkDelayMsPerAddress;
  const watch = (subject: string) => new LazyWatch({ ...context, subject, checkDelayMs });
  const [common, entry] = [watch('names, secrets and uploads'), watch('routes')];
  const [limits, machines] = [watch('the limits of projects'), watch('the machines')];
  const records = {
    limits: limits.add('limits'),
    machines: machines.add('machine'),
    addresses: common.add('address'),
    /** The records of credentials without their values, which `units.credentials` reads. */
    credentials: common.add('credential'),
    pins: common.add('home'),
    /** Holds at most one record, which lists the bundle replicas. */
    bundleReplicas: common.add('keepers'),
    bundles: common.add('tree'),
    packageUpdates: common.add('packages'),
    /** Holds at most one record, with the name `firewall`. */
    firewall: common.add('firewall'),
    /** Holds at most one record, with the name `encryption`. */
    encryption: common.add('encryption'),
    routes: entry.add('route'),
    acme: entry.add('acme'),
  };
  const close = () => Promise.all([common, entry, limits, machines].map((each) => each.close()));
  return { records, close };
}

export type SharedRecords = Readonly<ReturnType<typeof watchSharedRecords>['records']>;

interface LazyWatchOptions extends WatchContext {
  /** Describes the watched records in error messages. */
  readonly subject: string;
  readonly checkDelayMs: () => number;
}

/** Watches several key ranges. The watch opens on first use; no range can be added after that. */
class LazyWatch {
  readonly #options: LazyWatchOptions;
  readonly #ranges: KeyRange[];
  readonly #sets = new Map<RecordKindName, RecordSet<unknown>>();
  readonly #informer: Informer;
  #mayStart = true;
  #checkedAt = 0;

  constructor(options: LazyWatchOptions) {
    const { keys, contact } = options;
    this.#options = options;
    this.#ranges = [singleKeyRange(keys.cluster)];
    this.#informer = new Informer({
      ...options,
      contact: {
        onRevision: (listener) =>
          contact.onRevision((revision, tookMs) => {
            if (this.#takeCheck()) listener(revision, tookMs);
          }),
      },
      ranges: this.#ranges,
      backsOffWhenBusy: true,
      apply: (changes) => changes.forEach((change) => this.#apply(change)),
    });
  }

  /** Adds the records of a kind. Each is named after the parts of its key, or else its kind. */
  add<K extends RecordKindName>(kind: K): WatchedRecords<RecordOf<RecordKinds[K]>> {
    const { identity, keys, subject } = this.#options;
    const set = new RecordSet<RecordOf<RecordKinds[K]>>();
    const key = keys[kind];
    const range = typeof key === 'string' ? singleKeyRange(key) : keys.range(kind);
    this.#sets.set(kind, set);
    this.#ranges.push(range);
    this.#informer.onChange(() => set.announceChanges());
    identity.onChange(() => set.listeners.call());
    return {
      snapshot: () => {
        this.#start();
        identity.assertTrusted();
        if (this.#informer.revision > 0) return set.snapshot();
        throw new StoreUnavailableError(`etcd: ${subject} have not been read yet`);
      },
      onChange: (listener) => {
        this.#start();
        return set.listeners.add(listener);
      },
      isCompleteTo: (revision) => {
        this.#start();
        return this.#informer.isCompleteTo(range, revision);
      },
    };
  }

  sizeOf(kind: RecordKindName): number {
    return this.#sets.get(kind)?.size ?? 0;
  }

  close(): Promise<void> {
    this.#mayStart = false;
    return this.#informer.close();
  }

  #apply({ key, stored }: KeyChange): void {
    const { keys, log } = this.#options;
    const path = keys.path(key);
    if (path.type === 'unknown') return;
    const kind: RecordKind = recordKinds[path.type];
    const parts: KeyParts = path;
    const name = kind.names.map((part) => parts[part]).join('/') || path.type;
    this.#sets
      .get(path.type)
      ?.put(name, stored && recordOrWarn(kind.parse(path, stored), key, log));
  }

  #start(): void {
    if (this.#mayStart) this.#informer.start();
    this.#mayStart = false;
  }

  #takeCheck(): boolean {
    const now = this.#options.clock.monotonic();
    if (now - this.#checkedAt < this.#options.checkDelayMs()) return false;
    this.#checkedAt = now;
    return true;
  }
}

class RecordSet<T> {
  readonly listeners = new Listeners();
  readonly #records = new Map<string, T>();
  readonly #unreadable = new Set<string>();
  #snapshot: RecordCacheSnapshot<T> | null = null;
  /** Starts as true, so that listeners hear of the first read even if it finds no record. */
  #hasChanged = true;

  get size(): number {
    return this.#records.size;
  }

  /** Stores a record. Null removes it, and undefined marks it as damaged and keeps the last one. */
  put(name: string, record: T | null | undefined): void {
    this.#snapshot = null;
    this.#hasChanged = true;
    if (record === undefined) return void this.#unreadable.add(name);
    this.#unreadable.delete(name);
    if (record === null) this.#records.delete(name);
    else this.#records.set(name, record);
  }

  snapshot(): RecordCacheSnapshot<T> {
    this.#snapshot ??= { records: new Map(this.#records), unreadable: [...this.#unreadable] };
    return this.#snapshot;
  }

  announceChanges(): void {
    if (!this.#hasChanged) return;
    this.#hasChanged = false;
    this.listeners.call();
  }
}
