import type { FileEntry, Manifest } from '@muster/core/files/manifest';
import type { Digest } from '@muster/core/model/bundle';

/**
 * The files in a backup's archive, in order. Each bundle has a manifest and contents, which are its
 * files concatenated, without those that the backup already contains.
 */
export const archiveEntryNames = {
  manifest: 'manifest.json',
  snapshot: 'etcd.db',
  bundleManifest: (digest: Digest): string => `files/${digest}/manifest`,
  bundleContents: (digest: Digest): string => `files/${digest}/contents`,
  sums: 'SHA256SUMS',
} as const;

/** A header of tar has this size, and the content of a file is padded to a multiple of it. */
export const tarBlockBytes = 512;

export function tarPaddingAfter(bytes: number): number {
  return (tarBlockBytes - (bytes % tarBlockBytes)) % tarBlockBytes;
}

export function checksumLine(sha256: string, name: string): string {
  return `${sha256}  ${name}\n`;
}

/** Tracks the offset of each distinct file in the concatenated contents of all bundles. */
export class FileOffsetIndex {
  readonly #offsets = new Map<string, number>();
  #bytes = 0;

  /** Adds the next bundle, and returns the files that make up its contents. */
  add({ entries }: Manifest): { readonly files: readonly FileEntry[]; readonly bytes: number } {
    const before = this.#bytes;
    const files: FileEntry[] = [];
    for (const entry of entries) {
      if (entry.type !== 'file' || this.#offsets.has(keyOf(entry))) continue;
      this.#offsets.set(keyOf(entry), this.#bytes);
      this.#bytes += entry.size;
      files.push(entry);
    }
    return { files, bytes: this.#bytes - before };
  }

  /** Returns the offset of a file, whose bundle must have been added before. */
  offsetOf(file: FileEntry): number {
    return this.#offsets.get(keyOf(file)) ?? this.#bytes;
  }
}

/** Copies the hash, because `sha256` is a slice that would keep its whole manifest in memory. */
function keyOf({ sha256 }: FileEntry): string {
  return Buffer.from(sha256, 'hex').toString('latin1');
}
