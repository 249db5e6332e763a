import { createHash, randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { ApiClient } from '@muster/client/client';
import { makeManifest } from '@muster/core/files/manifest';
import type { Manifest } from '@muster/core/files/manifest';
import { selectedFiles } from '@muster/core/files/selection';
import type { FileSelection } from '@muster/core/files/selection';
import type { BundleContentStream, BundleStore } from '@muster/core/interfaces/bundle-store';
import type { Digest } from '@muster/core/model/bundle';
import type { BundleStoredBody } from '@muster/protocol/bodies';
import { openBundleStore } from '../../../files/src/store/bundle-store.ts';
import { gzipFileStream } from '../../../files/src/stream/pack.ts';
import { silentLog } from '../../../registry/src/fake-registry.ts';
import { createKeyBuilder } from '../../../registry/src/records/keys.ts';
import { encodeBundleReplicas } from '../../../registry/src/records/bundle-codec.ts';
import type { PlacedCluster } from '../../../registry/src/testing/placed-cluster.ts';

const keys = createKeyBuilder('/muster');

/** Plays the leader and the machines' loops for the bundles of a cluster in memory. */
export class TestBundleReplicas {
  /** The machines whose stores have no room. */
  readonly full = new Set<string>();
  readonly #dir = path.join(tmpdir(), `muster-trees-${randomUUID()}`);
  readonly #cluster: PlacedCluster;
  readonly #stores = new Map<string, BundleStore>();
  readonly #announced = new Map<string, readonly Digest[]>();

  constructor(cluster: PlacedCluster) {
    this.#cluster = cluster;
  }

  /** Writes the record `keepers`. */
  async pick(...machines: string[]): Promise<void> {
    this.#cluster.store.put(
      keys.keepers,
      encodeBundleReplicas({ machines: machines.toSorted() }, 'n'),
    );
    await this.seen();
  }

  /** Returns the store of a machine, on disk. The machine announces the bundles in it. */
  storeOf(machine: string): BundleStore {
    const known = this.#stores.get(machine);
    if (known !== undefined) return known;
    const store = openBundleStore({
      directory: path.join(this.#dir, machine),
      reserveBytes: () => (this.full.has(machine) ? Number.MAX_SAFE_INTEGER : 0),
      log: silentLog(),
    });
    this.#stores.set(machine, store);
    store.onChange(() => void this.#publish(machine, store));
    return store;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#stores.values()].map((store) => store.close()));
    rmSync(this.#dir, { recursive: true, force: true });
  }

  /** Has a machine fetch a bundle from another one. */
  async copy(digest: Digest, from: string, to: string): Promise<void> {
    const [source, target] = [this.storeOf(from), this.storeOf(to)];
    const manifest = await source.manifest(digest);
    if (manifest === null) throw new Error(`${from} cannot give ${to} the tree`);
    const open = async (selection: FileSelection): Promise<BundleContentStream> => {
      return { selection, chunks: source.send(digest, selection) };
    };
    await target.add(manifest, open, { signal: new AbortController().signal });
    await this.#publish(to, target);
    await this.seen();
  }

  /** Removes a bundle from all stores. Its record stays. */
  async lose(digest: Digest): Promise<void> {
    for (const [machine, store] of this.#stores) {
      await store.remove(digest, async () => true);
      await store.prune(0);
      await this.#publish(machine, store);
    }
    await this.seen();
  }

  /** Removes the record of a bundle, as the leader does. */
  async collect(digest: Digest): Promise<void> {
    await this.#delete(keys.tree(digest));
    await this.seen();
  }

  /** Resolves when the API's view has all that was written so far. */
  async seen(): Promise<void> {
    await (await this.#cluster.units.cluster()).atLeast(this.#cluster.store.revision, 5000);
  }

  async #publish(machine: string, store: BundleStore): Promise<void> {
    const digests = await store.list();
    const before = this.#announced.get(machine) ?? [];
    this.#announced.set(machine, digests);
    for (const digest of digests.filter((each) => !before.includes(each)))
      this.#cluster.store.put(keys.copy(machine, digest), '{}');
    for (const digest of before.filter((each) => !digests.includes(each)))
      await this.#delete(keys.copy(machine, digest));
  }

  async #delete(key: string): Promise<void> {
    await this.#cluster.store.connect('keepers').txn({ success: [{ type: 'delete', key }] });
  }
}

/** A folder with these files, as musterctl would have read it. */
export class TestBundle {
  readonly manifest: Manifest;
  readonly digest: Digest;
  readonly #contents: Readonly<Record<string, string | Uint8Array>>;

  constructor(contents: Readonly<Record<string, string | Uint8Array>>) {
    this.#contents = contents;
    const files = Object.entries(contents).map(([name, content]) => {
      const sha256 = createHash('sha256').update(content).digest('hex');
      const size = Buffer.byteLength(content);
      return { type: 'file', path: name, size, sha256, isExecutable: false } as const;
    });
    this.manifest = makeManifest([{ type: 'folder', path: '' }, ...files]);
    this.digest = this.manifest.digest;
  }

  stream(selection: FileSelection): BundleContentStream {
    const files = selectedFiles(this.manifest, selection);
    const chunks = gzipFileStream(files, (file) => [Buffer.from(this.#contents[file.path] ?? '')]);
    return { selection, chunks };
  }

  async upload(client: ApiClient, downloads: readonly string[] = []): Promise<BundleStoredBody> {
    const files = this.stream(await client.missingFiles(this.manifest));
    return client.putBundle(this.manifest, files, { downloads });
  }

  /** Returns the text of a service that has this bundle at /opt/shop. */
  unitFile(command = '/opt/shop/web'): string {
    return `[Service]\nExecStart=${command}\n\n[X-Fleet]\nFiles=dist:/opt/shop\n\n[X-Files]\nTree=sha256:${this.digest}:/opt/shop\n`;
  }
}
