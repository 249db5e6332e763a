import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import type { ApiClient } from '@muster/client/client';
import { parseManifest } from '@muster/core/files/manifest';
import type { Manifest } from '@muster/core/files/manifest';
import type { Digest } from '@muster/core/model/bundle';
import { succeeds, tryOrNull } from '@muster/core/runtime/errors';
import type { Invocation } from './context.ts';

const limits = { files: 200, bytes: 64 * 1024 ** 2 };
/** How long the cluster's confirmation counts, which outlasts most builds. Uploads check again. */
const confirmedMs = 600_000;
const maxConfirmedAtOnce = 16;

/**
 * Keeps the manifests that this computer has seen, in files named by their digests. It only saves
 * the download: the cluster still has to confirm that it has the bundle, and shows it to the caller.
 * Any failure of the folder counts as a miss.
 */
export class ManifestCache {
  readonly #client: Pick<ApiClient, 'bundleManifest' | 'checkBundles'>;
  readonly #folder: string | null;
  readonly #confirmedAt = new Map<Digest, number>();
  #canConfirm = true;

  constructor(
    client: Pick<ApiClient, 'bundleManifest' | 'checkBundles'>,
    environment: Invocation['environment'],
  ) {
    const home = (): string => path.join(environment['HOME'] || homedir(), '.cache');
    this.#client = client;
    this.#folder = tryOrNull(() =>
      path.join(environment['XDG_CACHE_HOME'] || home(), 'muster', 'manifests'),
    );
  }

  /** @param likely - bundles that may be asked for next, which the same request confirms */
  async get(digest: Digest, likely: readonly Digest[], signal?: AbortSignal): Promise<Manifest> {
    const cached = this.#read(digest);
    if (cached !== null) {
      if (!this.#isConfirmed(digest)) await this.#confirm([digest, ...likely], signal);
      if (this.#isConfirmed(digest)) return cached;
    }
    const manifest = await this.#client.bundleManifest(digest, signal);
    this.add(manifest);
    return manifest;
  }

  add({ digest, encoded }: Manifest): void {
    const folder = this.#folder;
    if (folder === null || encoded.length > limits.bytes) return;
    succeeds(() => {
      mkdirSync(folder, { recursive: true, mode: 0o700 });
      // A reader takes a partly written file for a miss, because its digest is wrong.
      writeFileSync(path.join(folder, digest), encoded, { mode: 0o600 });
      removeLeastRecentlyUsed(folder);
    });
  }

  #read(digest: Digest): Manifest | null {
    if (this.#folder === null) return null;
    const file = path.join(this.#folder, digest);
    const manifest = tryOrNull(() => parseManifest(readFileSync(file), digest));
    if (manifest !== null) succeeds(() => utimesSync(file, new Date(), new Date()));
    return manifest;
  }

  #isConfirmed(digest: Digest): boolean {
    return Math.abs(Date.now() - (this.#confirmedAt.get(digest) ?? 0)) < confirmedMs;
  }

  async #confirm(digests: readonly Digest[], signal: AbortSignal | undefined): Promise<void> {
    const folder = this.#folder;
    if (folder === null || !this.#canConfirm) return;
    const cached = [...new Set(digests)].filter((each) => existsSync(path.join(folder, each)));
    // The download that follows a failure reports it.
    const answer = await this.#client
      .checkBundles(cached.slice(0, maxConfirmedAtOnce), signal)
      .catch(() => null);
    this.#canConfirm = answer !== null;
    for (const { digest, needsUpload } of answer?.trees ?? [])
      if (!needsUpload) this.#confirmedAt.set(digest, Date.now());
  }
}

function removeLeastRecentlyUsed(folder: string): void {
  const files = readdirSync(folder)
    .filter((name) => /^[0-9a-f]{64}$/.test(name))
    .map((name) => path.join(folder, name))
    .map((file) => ({ file, stat: statSync(file) }))
    .sort((a, b) => b.stat.mtimeMs - a.stat.mtimeMs);
  let bytes = 0;
  for (const [index, { file, stat }] of files.entries()) {
    bytes += stat.size;
    if (index >= limits.files || bytes > limits.bytes) rmSync(file, { force: true });
  }
}
