import { Listeners, StoreUnavailableError } from '@muster/core';
import type {
  Address,
  Credential,
  FirewallSettings,
  Machine,
  PackageUpdates,
  ParseResult,
  StickyPin,
  WatchedRecords,
  RecordCacheSnapshot,
} from '@muster/core';
import type { StoredLimits } from '@muster/core/confinement';
import type { BundleReplicas, Bundle } from '@muster/core/files';
import type { AcmeAccount, RouteHost } from '@muster/core/routes';
import { parseMachine } from '../records/codec.ts';
import { parseAddress, parseCredential, parsePin } from '../records/discovery-codec.ts';
import { parseFirewall } from '../records/firewall-codec.ts';
import { parsePackageUpdates } from '../records/package-codec.ts';
import { parseLimits } from '../records/project-codec.ts';
import { parseAcmeAccount, parseRouteHost } from '../records/route-codec.ts';
import { parseBundleReplicas, parseBundle } from '../records/bundle-codec.ts';
import { singleKeyRange } from '../store/store.ts';
import type { KeyRange } from '../store/store.ts';
import type { KeyChange } from './diff.ts';
import { Informer } from './informer.ts';
import type { InformerOptions, WatchContext } from './informer.ts';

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
export class SharedRecordsView {
  readonly #addresses = new RecordSet<Address>();
  readonly #credentials = new RecordSet<Credential>();
  readonly #pins = new RecordSet<StickyPin>();
  readonly #bundleReplicas = new RecordSet<BundleReplicas>();
  readonly #bundles = new RecordSet<Bundle>();
  readonly #routes = new RecordSet<RouteHost>();
  readonly #acme = new RecordSet<AcmeAccount>();
  readonly #limits = new RecordSet<StoredLimits>();
  readonly #machines = new RecordSet<Machine>();
  readonly #packageUpdates = new RecordSet<PackageUpdates>();
  readonly #firewall = new RecordSet<FirewallSettings>();
  readonly firewall: WatchedRecords<FirewallSettings>;
  readonly packageUpdates: WatchedRecords<PackageUpdates>;
  readonly limits: WatchedRecords<StoredLimits>;
  readonly machines: WatchedRecords<Machine>;
  readonly addresses: WatchedRecords<Address>;
  readonly credentials: WatchedRecords<Credential>;
  readonly pins: WatchedRecords<StickyPin>;
  /** Holds at most one record, which lists the bundle replicas. */
  readonly bundleReplicas: WatchedRecords<BundleReplicas>;
  readonly bundles: WatchedRecords<Bundle>;
  readonly routes: WatchedRecords<RouteHost>;
  readonly acme: WatchedRecords<AcmeAccount>;
  readonly #options: WatchContext;
  readonly #watches: readonly LazyWatch[];

  constructor(options: WatchContext) {
    const { keys } = options;
    const watch = (subject: string): LazyWatch =>
      new LazyWatch({
        ...options,
        subject,
        apply: (changes) => changes.forEach((change) => this.#apply(change)),
        checkDelayMs: () => this.#addresses.size * checkDelayMsPerAddress,
      });
    const [common, entry] = [watch('names, credentials and trees'), watch('routes')];
    this.#options = options;
    const [limits, machines] = [watch('the limits of projects'), watch('the machines')];
    this.#watches = [common, entry, limits, machines];
    this.limits = limits.add(this.#limits, keys.range('limits'));
    this.machines = machines.add(this.#machines, keys.range('machine'));
    this.addresses = common.add(this.#addresses, keys.range('address'));
    this.credentials = common.add(this.#credentials, keys.range('credential'));
    this.pins = common.add(this.#pins, keys.range('home'));
    this.bundleReplicas = common.add(this.#bundleReplicas, singleKeyRange(keys.keepers));
    this.bundles = common.add(this.#bundles, keys.range('tree'));
    this.packageUpdates = common.add(this.#packageUpdates, keys.range('packages'));
    this.firewall = common.add(this.#firewall, singleKeyRange(keys.firewall));
    this.routes = entry.add(this.#routes, keys.range('route'));
    this.acme = entry.add(this.#acme, singleKeyRange(keys.acme));
  }

  async close(): Promise<void> {
    await Promise.all(this.#watches.map((watch) => watch.close()));
  }

  #apply({ key, stored }: KeyChange): void {
    const { keys, log } = this.#options;
    const path = keys.path(key);
    let problem: string | null = null;
    if (path.type === 'address') {
      const name = `${path.unit}/${path.machine}`;
      problem = this.#addresses.put(name, stored && parseAddress(path, stored));
    } else if (path.type === 'credential') {
      problem = this.#credentials.put(path.name, stored && parseCredential(path.name, stored));
    } else if (path.type === 'home') {
      problem = this.#pins.put(path.unit, stored && parsePin(path.unit, stored));
    } else if (path.type === 'keepers') {
      problem = this.#bundleReplicas.put('keepers', stored && parseBundleReplicas(stored));
    } else if (path.type === 'tree') {
      problem = this.#bundles.put(path.digest, stored && parseBundle(path.digest, stored));
    } else if (path.type === 'route') {
      problem = this.#routes.put(path.host, stored && parseRouteHost(path.host, stored));
    } else if (path.type === 'acme') {
      problem = this.#acme.put('acme', stored && parseAcmeAccount(stored));
    } else if (path.type === 'firewall') {
      problem = this.#firewall.put('firewall', stored && parseFirewall(stored));
    } else if (path.type === 'limits') {
      problem = this.#limits.put(path.project, stored && parseLimits(path.project, stored));
    } else if (path.type === 'packages') {
      const { group } = path;
      problem = this.#packageUpdates.put(group, stored && parsePackageUpdates(group, stored));
    } else if (path.type === 'machine') {
      problem = this.#machines.put(path.machine, stored && parseMachine(path.machine, stored));
    }
    if (problem === null) return;
    log.warn({ key, problem }, 'a record in etcd does not parse; it is left alone');
  }
}

interface LazyWatchOptions extends WatchContext, Pick<InformerOptions, 'apply'> {
  /** Describes the watched records in error messages. */
  readonly subject: string;
  readonly checkDelayMs: () => number;
}

/** Watches several key ranges. The watch opens on first use; no range can be added after that. */
class LazyWatch {
  readonly #options: LazyWatchOptions;
  readonly #ranges: KeyRange[];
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
      clusterKey: keys.cluster,
      backsOffWhenBusy: true,
    });
  }

  add<T>(set: RecordSet<T>, range: KeyRange): WatchedRecords<T> {
    const { identity, subject } = this.#options;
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

  close(): Promise<void> {
    this.#mayStart = false;
    return this.#informer.close();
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

  /** Stores or removes a record. Returns the parse error if it is malformed, and otherwise null. */
  put(name: string, parsed: ParseResult<T> | null): string | null {
    this.#snapshot = null;
    this.#hasChanged = true;
    if (parsed?.type === 'malformed') {
      this.#unreadable.add(name);
      return parsed.problem;
    }
    this.#unreadable.delete(name);
    if (parsed === null) this.#records.delete(name);
    else this.#records.set(name, parsed.record);
    return null;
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
