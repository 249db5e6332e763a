import { setMaxListeners } from 'node:events';
import type { BundleStore, ServedBundles } from '@muster/core/interfaces/bundle-store';
import type { CachedAssignments } from '@muster/core/interfaces/local-state';
import type { Digest } from '@muster/core/model/bundle';
import { MemoryBundleStore } from '@muster/files/store/memory-bundle-store';
import type {
  BundleTimestampsByDigest,
  MachineBundlesOptions,
} from '@muster/provision/files/bundle-parts';
import { assignedBundles, bundleDigestsInText } from '@muster/provision/files/bundles-in-use';
import { LocalBundleManager } from '@muster/provision/files/machine-bundles';
import { factsOf } from '../in-memory/musterd.ts';
import type { MusterdParts } from '../in-memory/musterd.ts';
import { memoryUnitHost } from '../in-memory/unit-host.ts';
import type { SimMachine } from '../cluster/machine.ts';
import { clockOf, ofProcess } from '../cluster/process.ts';
import type { SimProcess } from '../cluster/process.ts';
import { unitNames } from './releases.ts';
import type { SkippingClock } from './skipping-clock.ts';

/** A machine that boots without etcd starts its units after this time. */
export const offlineMs = 3_000;

interface DiskOptions {
  readonly clock: SkippingClock;
  readonly diskBytes: number;
  /** See `SchedulerOptions.servers`. null: the leader picks the replicas. */
  readonly servers: readonly string[] | null;
  readonly peers: (process: SimProcess) => MachineBundlesOptions['peers'];
  readonly onRemoved: (digest: Digest) => void;
  /** Makes the machine, whose musterd gets the parts that `extend` returns. */
  readonly machine: (extend: Disk['extend']) => SimMachine;
}

/** The bundles of a simulated machine, and all that uses them there. It outlives each musterd. */
export class Disk {
  readonly store: MemoryBundleStore;
  readonly machine: SimMachine;
  /** Bundles that are mounted by a process that has outlived its unit. */
  readonly strays = new Set<Digest>();
  /** The behaviour of this machine when it is asked for a bundle. */
  manner: 'honest' | 'silent' | 'lying' | 'busy' | 'slow' = 'honest';
  /** The content of `assignments.json`. */
  cached: CachedAssignments | null = null;
  readonly #options: DiskOptions;
  #notes: BundleTimestampsByDigest | null = null;
  #served: ServedBundles | null = null;

  constructor(options: DiskOptions) {
    this.#options = options;
    this.store = new MemoryBundleStore(options.clock);
    this.machine = options.machine((...run) => this.extend(...run));
  }

  get id(): string {
    return this.machine.id;
  }

  /** The store as the machine's API has it. null: musterd does not run. */
  get served(): ServedBundles | null {
    return this.machine.process === null ? null : this.#served;
  }

  /** Returns the text with which a unit was started. null: it has no process. */
  running(unit: string): string | null {
    const found = this.machine.systemd.peek(unit);
    const isDown = found === undefined || ['inactive', 'failed'].includes(found.activeState);
    return isDown ? null : found.startedWith;
  }

  mounted(): Digest[] {
    const texts = unitNames.map((unit) => this.running(unit) ?? '');
    return [...texts.flatMap(bundleDigestsInText), ...this.strays];
  }

  /** Adds the real loops for bundles to a musterd that starts. */
  extend(parts: MusterdParts, process: SimProcess, ended: AbortSignal): MusterdParts {
    setMaxListeners(0, ended);
    const { diskBytes, servers, peers } = this.#options;
    const { registry, log } = parts;
    const { id, systemd } = this.machine;
    const clock = clockOf(process, this.#options.clock);
    const facts = {
      apiUrl: `https://${id}`,
      architecture: 'x86-64',
      capacity: { cpus: 1, memoryBytes: 1, diskBytes },
    };
    const assignments = ofProcess(process, {
      load: async () => this.cached,
      save: async (cached: CachedAssignments) => void (this.cached = cached),
    });
    const bundles = new LocalBundleManager({
      machine: id,
      architecture: facts.architecture,
      store: this.#storeOf(process, ended),
      registry: registry.copies,
      peers: peers(process),
      inUse: ofProcess(process, {
        assigned: () => assignedBundles(registry.agent, assignments),
        installed: async () => [...systemd.texts.values()].flatMap(bundleDigestsInText),
        mounted: async () => this.mounted(),
      }),
      notes: ofProcess(process, {
        load: async () => this.#notes,
        save: async (notes: BundleTimestampsByDigest) => void (this.#notes = notes),
      }),
      roomBytes: async () => this.store.roomBytes(),
      onRoom: (isLacking) => {
        const lacksRoomForTrees = isLacking || undefined;
        void registry.presence.update({ ...factsOf(parts), ...facts, lacksRoomForTrees });
      },
      clock,
      log,
    });
    this.#served = bundles.served;
    const contact = this.#options.clock.timesOf(registry.contact);
    const scheduler = { clock, contact, servers: servers === null ? undefined : () => servers };
    void bundles.run(ended);
    const unitHost = memoryUnitHost(() => this.machine.systemd);
    return { ...parts, assignments, bundles, unitHost, facts, scheduler, offlineMs };
  }

  #storeOf(process: SimProcess, ended: AbortSignal): MachineBundlesOptions['store'] {
    const { store } = this;
    // A process that has died must not keep the store locked.
    const refusal = new Promise<boolean>((resolve) => {
      ended.addEventListener('abort', () => resolve(false));
    });
    const remove: BundleStore['remove'] = (digest, mayRemove) =>
      process.call(() =>
        store.remove(digest, async () => {
          const isAllowed = await Promise.race([mayRemove(), refusal]);
          if (isAllowed) this.#options.onRemoved(digest);
          return isAllowed;
        }),
      );
    const own = ofProcess(process, store, { synchronous: ['pathOf', 'send'] });
    return new Proxy(own, {
      get: (target, name): unknown => (name === 'remove' ? remove : Reflect.get(target, name)),
    });
  }
}
