import type {
  BundleCopyRegistry,
  ClusterBundleRecords,
  BundleSourceMachine,
} from '@muster/core/interfaces/copy-registry';
import type { Digest, BundleReplicationStatus } from '@muster/core/model/bundle';
import type { Machine } from '@muster/core/model/machine';
import type { Revision } from '@muster/core/model/unit';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { ConflictError, StoreUnavailableError } from '@muster/core/runtime/errors';
import type { PresenceHeartbeat } from '../presence/presence.ts';
import { parseMachine } from '../records/codec.ts';
import { parseBundleReplicas } from '../records/bundle-codec.ts';
import { inChunks, singleKeyRange, put, remove, unchanged } from '../store/store.ts';
import type { Compare, KeyRange, StoredKey } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';
import type { SharedRecords } from '../view/shared-records-view.ts';
import { readUnlessStoreWiped } from '../view/store-context.ts';
import { recordOrNull } from '../records/kind.ts';

interface CopyRegistryOptions extends StoreContext {
  readonly machineId: string;
  readonly presence: Pick<PresenceHeartbeat, 'session' | 'onChange'>;
  readonly watched: Pick<SharedRecords, 'bundleReplicas' | 'bundles'>;
}

const keysPerTxn = 100;
const pageSize = 1000;
const machinesPerStep = 32;
/** A timed-out write may still arrive, so the announced bundles are checked again this often. */
const recheckMs = 5 * 60_000;

/** Records in etcd which bundles this machine has, and finds other machines that have a bundle. */
export class EtcdBundleCopyRegistry implements BundleCopyRegistry {
  readonly #options: CopyRegistryOptions;
  #hasHadBundles = false;
  /** Caches which bundles etcd lists for this machine. Null if that has to be read again. */
  #announced: { lease: string; digests: string; until: number } | null = null;

  constructor(options: CopyRegistryOptions) {
    this.#options = options;
  }

  snapshot(): ClusterBundleRecords {
    const bundleReplicas = this.#options.watched.bundleReplicas.snapshot();
    const bundles = this.#options.watched.bundles.snapshot();
    return {
      bundleReplicas: [...bundleReplicas.records.values()].flatMap(({ machines }) => machines),
      bundles: bundles.records,
      hasUnreadable: bundleReplicas.unreadable.length + bundles.unreadable.length > 0,
    };
  }

  onChange(listener: () => void): Unsubscribe {
    const { watched, presence } = this.#options;
    const ends = [watched.bundleReplicas, watched.bundles, presence].map((each) =>
      each.onChange(listener),
    );
    return () => ends.forEach((end) => end());
  }

  isRegistered(): boolean {
    return this.#options.presence.session() !== null;
  }

  async bundleReplicas(digest: Digest): Promise<readonly BundleSourceMachine[]> {
    // This reads etcd directly, as the watch may not be running when the first unit needs files.
    const [stored] = await this.#read([this.#options.keys.keepers]);
    return this.#sources(
      recordOrNull(stored && parseBundleReplicas(stored))?.machines ?? [],
      digest,
    );
  }

  async *holders(digest: Digest, from: string): AsyncGenerator<readonly BundleSourceMachine[]> {
    const { keys } = this.#options;
    const [all, middle] = [keys.range('machine'), keys.machine(from)];
    const machines: string[] = [];
    const take = async (): Promise<BundleSourceMachine[]> => {
      const sources = await this.#sources(machines.splice(0, machinesPerStep), digest);
      return sources.filter(({ hasCopy }) => hasCopy);
    };
    for (const range of [
      { key: middle, end: all.end },
      { key: all.key, end: middle },
    ]) {
      for await (const page of this.#pages(range, machinesPerStep)) {
        for (const path of page.map(({ key }) => keys.path(key))) {
          if (path.type === 'machine') machines.push(path.machine);
        }
        if (machines.length >= machinesPerStep) yield await take();
      }
    }
    yield await take();
  }

  async announce(digests: readonly Digest[]): Promise<void> {
    const { store, keys, machineId, presence, clock } = this.#options;
    const lease = presence.session();
    if (lease === null) return;
    const known = this.#announced;
    const joined = digests.toSorted().join();
    if (known?.lease === lease && known.digests === joined && clock.monotonic() < known.until)
      return;
    this.#announced = null;
    this.#hasHadBundles ||= digests.length > 0;
    const missing = new Set(digests.map((digest) => keys.copy(machineId, digest)));
    const stale: string[] = [];
    for await (const page of this.#pages(keys.range('copy', machineId))) {
      for (const stored of page) {
        if (!missing.has(stored.key)) stale.push(stored.key);
        else if (stored.lease === lease) missing.delete(stored.key);
      }
    }
    const puts = [...missing].map((key) => put(key, '{}', lease));
    // A full etcd still accepts deletes, so they get transactions of their own.
    const parts = [...inChunks(stale.map(remove), keysPerTxn), ...inChunks(puts, keysPerTxn)];
    for (const success of parts) {
      const { succeeded } = await store.txn({ compare: this.#isOwner(lease), success });
      if (!succeeded) throw new StoreUnavailableError('this machine is not registered in etcd now');
    }
    const until = clock.monotonic() + (this.#hasHadBundles ? recheckMs : Infinity);
    this.#announced = { lease, digests: joined, until };
  }

  async standing(digest: Digest): Promise<BundleReplicationStatus> {
    const { keys } = this.#options;
    const [record, stored] = await this.#read([keys.tree(digest), keys.keepers]);
    const parsed = stored === undefined ? null : parseBundleReplicas(stored);
    if (parsed?.type === 'malformed') {
      throw new ConflictError(`the record "keepers" does not parse: ${parsed.problem}`);
    }
    const bundleReplicas = await this.#copies(parsed?.record.machines ?? [], digest);
    return {
      record: record?.modRevision ?? 0,
      replicasRecord: stored?.modRevision ?? 0,
      bundleReplicas: bundleReplicas.map(({ machine, presence, copy }) => {
        const isPresent = presence?.awaySince === null && presence.isRetiring !== true;
        return { machine, isPresent, copy };
      }),
    };
  }

  async withdraw(digest: Digest, standing: BundleReplicationStatus): Promise<boolean> {
    const { store, identity, keys, machineId, presence } = this.#options;
    await identity.ensure();
    this.#announced = null;
    const { succeeded } = await store.txn({
      compare: [
        ...this.#isOwner(presence.session()),
        unchanged(keys.tree(digest), standing.record),
        unchanged(keys.keepers, standing.replicasRecord),
        ...standing.bundleReplicas
          .filter(({ machine }) => machine !== machineId)
          .map(({ machine, copy }) => unchanged(keys.copy(machine, digest), copy)),
      ],
      success: [remove(keys.copy(machineId, digest))],
    });
    return succeeded;
  }

  /** Returns compares that block a write if a clone has this machine's id, or etcd was replaced. */
  #isOwner(lease: string | null): Compare[] {
    const { identity, keys, machineId } = this.#options;
    return [identity.fence(), { target: 'lease', key: keys.machine(machineId), equals: lease }];
  }

  async #sources(machines: readonly string[], digest: Digest): Promise<BundleSourceMachine[]> {
    const others = machines.filter((machine) => machine !== this.#options.machineId);
    return (await this.#copies(others, digest)).flatMap(({ machine, presence, copy }) => {
      const apiUrl = presence?.apiUrl ?? null;
      return apiUrl === null ? [] : [{ machine, apiUrl, hasCopy: copy > 0 }];
    });
  }

  async #copies(
    machines: readonly string[],
    digest: Digest,
  ): Promise<{ machine: string; presence: Machine | null; copy: Revision }[]> {
    const { keys } = this.#options;
    if (machines.length === 0) return [];
    const found = await this.#read(
      machines.flatMap((id) => [keys.machine(id), keys.copy(id, digest)]),
    );
    return machines.map((machine, i) => {
      const [stored, copy] = found.slice(2 * i);
      const presence = recordOrNull(stored && parseMachine(machine, stored));
      return { machine, presence, copy: copy?.modRevision ?? 0 };
    });
  }

  async #read(names: readonly string[]): Promise<(StoredKey | undefined)[]> {
    const pages = await readUnlessStoreWiped(this.#options, names.map(singleKeyRange));
    return pages.map((page) => page.keys[0]);
  }

  async *#pages(range: KeyRange, limit = pageSize): AsyncGenerator<readonly StoredKey[]> {
    for (let key = range.key; ;) {
      const [page] = await readUnlessStoreWiped(this.#options, [{ key, end: range.end }], limit);
      const last = page?.keys.at(-1);
      if (page === undefined || last === undefined) return;
      yield page.keys;
      if (!page.more) return;
      key = `${last.key}\0`;
    }
  }
}
