import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { InvalidInputError } from '@muster/core';
import { isDigest } from '@muster/core/files';
import type { Digest, FileEntry } from '@muster/core/files';

/** The paths in a store. */
export class StoreLayout {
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

  /** Returns the folder with `manifest` and `tree`. A tree without either counts as damaged. */
  home(digest: Digest): string {
    if (isDigest(digest)) return `${this.trees}/${digest}`;
    throw new InvalidInputError(`${JSON.stringify(digest.slice(0, 80))} is not a digest`);
  }

  object(file: FileEntry): string {
    return `${this.objects}/${objectName(file)}`;
  }

  /** Returns a new name in `incoming`. */
  spare(): string {
    return `${this.incoming}/${randomUUID()}`;
  }
}

/** The size is a part of the name, so that a manifest with a wrong size finds no object. */
export function objectName(file: FileEntry): string {
  return `${contentKey(file)}.${file.isExecutable ? 'x' : 'f'}`;
}

export function contentKey({ sha256, size }: FileEntry): string {
  return `${sha256}.${size}`;
}

/** Returns the same content with the other mode. */
export function withOtherMode(file: FileEntry): FileEntry {
  return { ...file, isExecutable: !file.isExecutable };
}

export function pathInTree(home: string, { path }: { readonly path: string }): string {
  return path === '' ? `${home}/tree` : `${home}/tree/${path}`;
}
