import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { isDigest } from '@muster/core/files/manifest';
import type { FileEntry } from '@muster/core/files/manifest';
import type { Digest } from '@muster/core/model/bundle';
import { InvalidInputError } from '@muster/core/runtime/errors';

/** The paths of the folders and files in a bundle store. */
export class BundleStorePaths {
  readonly top: string;
  readonly trees: string;
  readonly objects: string;
  readonly incoming: string;

  constructor(directory: string) {
    this.top = resolve(directory);
    this.trees = `${this.top}/trees`;
    this.objects = `${this.top}/objects`;
    this.incoming = `${this.top}/incoming`;
  }

  /**
   * Returns a bundle's folder, which has `manifest` and `tree`. If one is missing, it is damaged.
   */
  home(digest: Digest): string {
    if (isDigest(digest)) return `${this.trees}/${digest}`;
    throw new InvalidInputError(`${JSON.stringify(digest.slice(0, 80))} is not a digest`);
  }

  object(file: FileEntry): string {
    return `${this.objects}/${contentFileName(file)}`;
  }

  /** Returns a new temporary path in `incoming`. */
  spare(): string {
    return `${this.incoming}/${randomUUID()}`;
  }
}

/** Names a stored file by hash, size and mode. A manifest with a wrong size thus finds none. */
export function contentFileName(file: FileEntry): string {
  return `${fileContentKey(file)}.${file.isExecutable ? 'x' : 'f'}`;
}

export function fileContentKey({ sha256, size }: FileEntry): string {
  return `${sha256}.${size}`;
}

/** Returns the same file entry with its executable bit flipped. */
export function withExecBitFlipped(file: FileEntry): FileEntry {
  return { ...file, isExecutable: !file.isExecutable };
}

export function pathInBundle(home: string, { path }: { readonly path: string }): string {
  return path === '' ? `${home}/tree` : `${home}/tree/${path}`;
}
