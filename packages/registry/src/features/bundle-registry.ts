import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import type { UnitWriteResult, BundleRegistry } from '@muster/core/interfaces/unit-registry';
import type { Digest, Bundle } from '@muster/core/model/bundle';
import type { Revision } from '@muster/core/model/unit';
import type { Clock } from '@muster/core/runtime/clock';
import { ConflictError } from '@muster/core/runtime/errors';
import { etcdTxnLimits, recordWrite, removalWrite } from '../records/conditional-writes.ts';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { encodeBundle, parseBundle } from '../records/bundle-codec.ts';
import { newNonce } from '../store/nonce.ts';
import { put } from '../store/store.ts';
import type { StoredKey } from '../store/store.ts';
import { recordOrNull } from '../records/kind.ts';

interface Options {
  readonly keys: EtcdKeyBuilder;
  readonly clock: Pick<Clock, 'now'>;
  readonly read: (keys: readonly string[]) => Promise<ReadonlyMap<string, StoredKey>>;
  readonly write: (change: ConditionalWrite) => Promise<UnitWriteResult>;
}

interface Text {
  readonly key: string;
  readonly text: string;
  readonly digests: readonly Digest[];
}

const maxDownloads = 32;
/** Each conflict means that another writer has succeeded, so this allows 50 concurrent writers. */
const maxAttempts = 50;
/** A younger hold is not renewed, so that the instances of one template do not conflict. */
const renewHoldMs = 60_000;

export class EtcdBundleRegistry implements BundleRegistry {
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  async note(bundle: Omit<Bundle, 'modRevision'>): Promise<Bundle> {
    const { keys, read, write } = this.#options;
    const key = keys.tree(bundle.digest);
    for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
      const stored = (await read([key])).get(key);
      const before = bundleIn(bundle.digest, stored);
      const earlier = before?.downloads.filter((each) => !bundle.downloads.includes(each)) ?? [];
      const downloads = [...new Set([...earlier, ...bundle.downloads])].slice(-maxDownloads);
      const isSafe = bundle.isSafe || before?.isSafe === true;
      const merged = { ...bundle, isSafe, downloads, heldAt: this.#now() };
      const result = await write(recordWrite(key, stored?.modRevision ?? 0, merged, encodeBundle));
      if (result.type === 'written') return { ...merged, modRevision: result.revision };
    }
    throw contended();
  }

  async markSafe(bundle: Bundle): Promise<Revision | null> {
    const { keys, write } = this.#options;
    const key = keys.tree(bundle.digest);
    const safe = { ...bundle, isSafe: true };
    const result = await write(recordWrite(key, bundle.modRevision, safe, encodeBundle));
    return result.type === 'written' ? result.revision : null;
  }

  async storeTexts(files: ReadonlyMap<string, string>): Promise<readonly Digest[]> {
    const texts = [...files].map(([hash, text]) => {
      return { key: this.#options.keys.file(hash), text, digests: bundlesNamedIn(text) };
    });
    const missing: Digest[] = [];
    for (const group of inTransactions(texts)) missing.push(...(await this.#store(group)));
    return [...new Set(missing)];
  }

  async setHeld(digests: readonly Digest[], isHeld: boolean): Promise<void> {
    const { keys, read, write } = this.#options;
    const found = await read(digests.map((digest) => keys.tree(digest)));
    for (const digest of new Set(digests)) {
      const bundle = bundleIn(digest, found.get(keys.tree(digest)));
      const heldAt = isHeld ? this.#now() : undefined;
      if (bundle === null || bundle.heldAt === heldAt) continue;
      const key = keys.tree(digest);
      await write(recordWrite(key, bundle.modRevision, { ...bundle, heldAt }, encodeBundle));
    }
  }

  async remove(
    files: ReadonlyMap<string, Revision>,
    bundles: readonly Bundle[],
  ): Promise<Digest[]> {
    const { keys, write } = this.#options;
    for (const [hash, revision] of files) {
      if ((await write(removalWrite(keys.file(hash), revision))).type !== 'written') return [];
    }
    const removed: Digest[] = [];
    for (const { digest, modRevision } of bundles) {
      const { type } = await write(removalWrite(keys.tree(digest), modRevision));
      if (type === 'written') removed.push(digest);
    }
    return removed;
  }

  #now(): number {
    return Math.round(this.#options.clock.now());
  }

  async #store(texts: readonly Text[]): Promise<readonly Digest[]> {
    const { keys, read, write } = this.#options;
    const digests = [...new Set(texts.flatMap((each) => each.digests))];
    const bundleKeys = digests.map((digest) => keys.tree(digest));
    for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
      const found = await read([...texts.map(({ key }) => key), ...bundleKeys]);
      const bundles = digests.flatMap(
        (digest) => bundleIn(digest, found.get(keys.tree(digest))) ?? [],
      );
      const safe = new Set(bundles.filter(({ isSafe }) => isSafe).map(({ digest }) => digest));
      if (safe.size < digests.length) return digests.filter((digest) => !safe.has(digest));
      const fresh = new Set(texts.flatMap((each) => (found.has(each.key) ? [] : each.digests)));
      const now = this.#now();
      const held = bundles
        .filter(({ digest, heldAt = -Infinity }) => fresh.has(digest) || now - heldAt > renewHoldMs)
        .map((bundle) => ({ ...bundle, heldAt: now }));
      const nonce = newNonce();
      const { type } = await write({
        expect: new Map(bundles.map((bundle) => [keys.tree(bundle.digest), bundle.modRevision])),
        ops: [
          ...held.map((bundle) => put(keys.tree(bundle.digest), encodeBundle(bundle, nonce))),
          ...texts.map(({ key, text }) => put(key, text)),
        ],
        nonce: held.length === 0 ? null : nonce,
      });
      if (type === 'written') return [];
    }
    throw contended();
  }
}

/** Parses a bundle's record. A malformed one counts as missing, so the next upload replaces it. */
function bundleIn(digest: Digest, stored: StoredKey | undefined): Bundle | null {
  return recordOrNull(stored && parseBundle(digest, stored));
}

/**
 * Groups unit files so that each group fits into one transaction with the records of its bundles.
 */
function inTransactions(texts: readonly Text[]): Text[][] {
  const groups: { texts: Text[]; keys: Set<string>; bytes: number }[] = [];
  for (const each of texts) {
    const bytes = Buffer.byteLength(each.text);
    const keys = [each.key, ...each.digests];
    let group = groups.at(-1);
    // Half of the bytes are reserved for the bundle records, and one compare for the fence.
    if (
      group === undefined ||
      group.bytes + bytes > etcdTxnLimits.maxBytes / 2 ||
      new Set([...group.keys, ...keys]).size >= etcdTxnLimits.maxOps
    ) {
      group = { texts: [], keys: new Set(), bytes: 0 };
      groups.push(group);
    }
    group.texts.push(each);
    group.bytes += bytes;
    for (const key of keys) group.keys.add(key);
  }
  return groups.map((group) => group.texts);
}

function contended(): ConflictError {
  return new ConflictError('others keep changing the records of these files, try again');
}
