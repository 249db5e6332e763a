import { createHash } from 'node:crypto';
import { makeManifest } from '@muster/core/files/manifest';
import type { Manifest } from '@muster/core/files/manifest';
import type { FileSelection } from '@muster/core/files/selection';
import type { Digest } from '@muster/core/model/bundle';
import { NotFoundError, StoreUnavailableError } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryBundleStore } from '@muster/files/store/memory-bundle-store';
import { MemoryIdentityStore, MemoryLeaseStore } from '@muster/registry/fake-registry';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { openRegistryOn } from '@muster/registry/registry';
import type { Registry } from '@muster/registry/registry';
import type { Store } from '@muster/registry/store/store';
import { LocalBundleManager } from '../files/machine-bundles.ts';
import type {
  BundleTimestampsByDigest,
  MachineBundlesOptions,
  RemoteBundleReader,
} from '../files/bundle-parts.ts';

export const [minute, hour, day] = [60_000, 3600_000, 24 * 3600_000];
const ignore = (): void => undefined;
const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/** Returns a bundle with a file of each size. Files with the same name and place are equal. */
export function bundleOf(name: string, sizes: readonly number[] = [1000]): Manifest {
  const files = sizes.map((size, i) => {
    const sha256 = createHash('sha256').update(`${name} ${i}`).digest('hex');
    return { type: 'file', path: `f${i}`, size, sha256, isExecutable: false } as const;
  });
  return makeManifest([{ type: 'folder', path: '' }, ...files]);
}

/**
 * Machines that run `LocalBundleManager` on stores and an etcd in memory. Leases end only on
 * request.
 */
export class BundleCluster {
  readonly clock = new VirtualClock({ turns: 1 });
  readonly etcd = new MemoryStore();
  readonly machines = new Map<string, BundleMachine>();
  /** Each stream that was sent, as `from>to`, with the files that it was asked for. */
  readonly streams: { route: string; selection: FileSelection }[] = [];
  expireRevisions: NonNullable<MachineBundlesOptions['expireRevisions']> = async () => [];

  /** @param bundles - are on its disk before musterd starts */
  async add(id: string, ...bundles: readonly Manifest[]): Promise<BundleMachine> {
    const machine = new BundleMachine(this, id);
    this.machines.set(id, machine);
    for (const bundle of bundles) machine.store.put(bundle);
    await machine.start();
    return machine;
  }

  keep(...machines: readonly string[]): void {
    this.etcd.put('/muster/keepers', JSON.stringify({ machines }));
  }

  record({ digest, bytes, files }: Manifest, isSafe = true): void {
    this.etcd.put(
      `/muster/tree/${digest}`,
      JSON.stringify({ bytes, files, isSafe, downloads: [] }),
    );
  }

  holders({ digest }: Manifest): string[] {
    const ids = [...this.machines.keys()];
    return ids.filter((id) => this.etcd.value(`/muster/copy/${id}/${digest}`) !== null);
  }

  routes(): string[] {
    return this.streams.map(({ route }) => route);
  }

  /** Lets each machine look at its bundles once, `ms` later by the wall clock. */
  async survey(ms = 0): Promise<void> {
    this.clock.setWallClock(ms);
    await this.clock.jump(hour);
    await this.clock.advance(1000);
  }

  async close(): Promise<void> {
    await Promise.all([...this.machines.values()].map((machine) => machine.stop()));
  }
}

export class BundleMachine {
  readonly store: MemoryBundleStore;
  readonly uses: Record<'assigned' | 'installed' | 'mounted', Digest[] | Error> = {
    assigned: [],
    installed: [],
    mounted: [],
  };
  lacksRoom = false;
  /** How it answers other machines. A hung one never does. */
  manner: 'honest' | 'dead' | 'hung' | 'busy' | 'lying' = 'honest';
  bytesPerSecond = Infinity;
  /** Is called before each transaction that writes a `copy/` key. It may delay or refuse it. */
  beforeCopyWrite: () => Promise<void> | void = ignore;
  transactions = 0;
  readonly #cluster: BundleCluster;
  readonly #id: string;
  readonly #knownStore = new MemoryIdentityStore();
  readonly #leaseStore = new MemoryLeaseStore();
  #notes: BundleTimestampsByDigest | null = null;
  #sending = 0;
  #process: { bundles: LocalBundleManager; registry: Registry; stop: AbortController } | null =
    null;

  constructor(cluster: BundleCluster, id: string) {
    this.#cluster = cluster;
    this.#id = id;
    this.store = new MemoryBundleStore(cluster.clock);
  }

  get process(): { bundles: LocalBundleManager; registry: Registry } {
    if (this.#process === null) throw new Error(`musterd does not run on ${this.#id}`);
    return this.#process;
  }

  async start(): Promise<void> {
    const { clock, machines } = this.#cluster;
    const id = this.#id;
    const options = { prefix: '/muster', machineId: id, clock, log, knownStore: this.#knownStore };
    const registry = openRegistryOn(this.#connect(), options);
    const use = (kind: keyof BundleMachine['uses']) => async () => {
      const used = this.uses[kind];
      if (!Array.isArray(used)) throw used;
      return used;
    };
    const bundles = new LocalBundleManager({
      machine: id,
      architecture: 'x86-64',
      store: this.store,
      registry: registry.copies,
      peers: async (machine) => (machines.get(machine) ?? this).#peerFor(id),
      inUse: { assigned: use('assigned'), installed: use('installed'), mounted: use('mounted') },
      notes: { load: async () => this.#notes, save: async (notes) => void (this.#notes = notes) },
      roomBytes: async () => this.store.roomBytes(),
      expireRevisions: (request) => this.#cluster.expireRevisions(request),
      onRoom: (isLacking) => (this.lacksRoom = isLacking),
      clock,
      log,
    });
    const stop = new AbortController();
    this.#process = { bundles, registry, stop };
    void bundles.run(stop.signal);
    const place = { hostname: id, address: null, apiUrl: `http://${id}`, metadata: {} };
    const capacity = { cpus: 1, memoryBytes: 1 };
    const facts = { ...place, id, bootId: 'boot', capacity, version: '1' };
    void registry.presence
      .register(facts, { ttlSeconds: 100_000, leaseStore: this.#leaseStore })
      .catch(ignore);
    await clock.advance(1000);
  }

  /** The signal that ends this machine's loops. */
  get signal(): AbortSignal {
    return this.#process?.stop.signal ?? AbortSignal.abort();
  }

  stopBundles(): void {
    this.#process?.stop.abort();
  }

  /** Ends musterd as a crash does. Its lease stays. */
  async stop(): Promise<void> {
    this.stopBundles();
    await this.#process?.registry.close();
    this.#process = null;
  }

  /** Asks for a bundle. `end` becomes `whole`, or the code of the error. */
  provide({ digest }: Manifest, signal = new AbortController().signal) {
    const seen = { end: 'waits', message: '', bytes: 0 };
    void this.process.bundles
      .provide(digest, (bytes) => (seen.bytes = bytes), signal)
      .then(
        () => (seen.end = this.store.has(digest) ? 'whole' : 'not there'),
        ({ code, message }: { code: string; message: string }) =>
          Object.assign(seen, { end: signal.aborted ? 'aborted' : code, message }),
      );
    return seen;
  }

  #connect(): Store {
    const store = this.#cluster.etcd.connect(this.#id);
    return {
      ...store,
      txn: async (txn) => {
        this.transactions += 1;
        const writesCopy = txn.success.some((op) => op.type !== 'get' && op.key.includes('/copy/'));
        if (writesCopy) await this.beforeCopyWrite();
        return store.txn(txn);
      },
    };
  }

  #peerFor(caller: string): RemoteBundleReader {
    return {
      bundleManifest: async (digest, signal) => {
        if (this.manner === 'dead') throw new StoreUnavailableError('connection refused');
        if (this.manner === 'hung') await this.#sleep(day, signal);
        const manifest = await this.process.bundles.served.manifest(digest);
        if (manifest === null) throw new NotFoundError('no such tree');
        return manifest;
      },
      readBundle: (digest, selection, signal) => this.#send(caller, digest, selection, signal),
    };
  }

  async *#send(to: string, digest: Digest, selection: FileSelection, signal: AbortSignal) {
    if (this.manner === 'dead') throw new StoreUnavailableError('connection refused');
    if (this.manner === 'busy' || this.#sending >= 4) {
      throw Object.assign(new Error('it sends four streams'), { code: 'busy' });
    }
    this.#cluster.streams.push({ route: `${this.#id}>${to}`, selection });
    this.#sending += 1;
    try {
      let files = 0;
      for await (const chunk of this.process.bundles.served.send(digest, selection)) {
        const ms = (1000 * chunk.length) / this.bytesPerSecond;
        if (ms > 0) await this.#sleep(ms, signal);
        const isSecondHash = chunk[0] !== 0 && (files += 1) === 2;
        yield this.manner === 'lying' && isSecondHash ? chunk.toReversed() : chunk;
      }
    } finally {
      this.#sending -= 1;
    }
  }

  async #sleep(ms: number, signal: AbortSignal): Promise<void> {
    await this.#cluster.clock.sleep(ms, signal);
    signal.throwIfAborted();
  }
}
