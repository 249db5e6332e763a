import { posix } from 'node:path';
import { symlinkLeavesTree } from '@muster/core/files';
import { escapeIgnorePattern } from './ignore-rules.ts';
import { ignoreFileName, isUtf8Name } from './listing.ts';
import type { ListedFile, SourceListing } from './listing.ts';
import { displayPath, SourceError } from './local-tree.ts';

const mostShown = 10;

/** Collects the errors about the entries of one source, each with a suggested fix. */
export class SourceErrorCollector {
  readonly #listing: Pick<SourceListing, 'kind' | 'fileName'>;
  readonly #label: string;
  readonly #warn: (text: string) => void;
  readonly #reasons: string[] = [];
  #hasWarned = false;

  constructor(
    listing: Pick<SourceListing, 'kind' | 'fileName'>,
    label: string,
    warn: (text: string) => void,
  ) {
    this.#listing = listing;
    this.#label = label;
    this.#warn = warn;
  }

  /** The location of the source's `.musterignore`, for use in messages. */
  get rulesFile(): string {
    const { kind, fileName } = this.#listing;
    if (kind === 'archive' || kind === 'download')
      return `the ${ignoreFileName} inside ${this.#label}`;
    return displayPath(
      fileName === null ? this.#label : posix.dirname(this.#label),
      ignoreFileName,
    );
  }

  /** Records an error if the entry cannot be a part of a tree. */
  check({ path, type, target, problem = '' }: ListedFile): void {
    if (!isUtf8Name(path)) this.#add(path, 'has a name that is not UTF-8', 'rename it');
    else if (type === 'unreadable') this.unreadable(path, problem);
    else if (type === 'submodule') {
      this.#add(path, 'is a submodule, which is not fetched', 'commit its files');
    } else if (type === 'link') {
      if (!isUtf8Name(target))
        this.#add(path, 'is a link to a name that is not UTF-8', 'rename that');
      else if (symlinkLeavesTree(path, target)) {
        const problem = `is a link to ${target}, outside of the source`;
        // In node_modules, do not suggest ignoring the link, because the program needs the library.
        if (!/(?:^|\/)node_modules\//.test(path))
          this.#add(path, problem, 'replace it with a copy');
        else
          this.#reasons.push(
            `${displayPath(this.#label, path)} ${problem}: copy the project with "pnpm deploy", and remove a link there that leads back to the project itself`,
          );
      }
    } else if (type !== 'file' && type !== 'folder') {
      this.#add(path, `is a ${type}`, path === '' ? 'name a file or a folder' : 'remove it');
    }
  }

  unreadable(path: string, problem: string): void {
    this.#add(path, `cannot be read (${problem})`, 'make it readable');
  }

  lfsPointer(path: string): void {
    const remedy =
      this.#listing.kind === 'disk' ? 'run "git lfs pull"' : 'put the file itself there';
    this.#add(path, 'is only a pointer of Git LFS', remedy);
  }

  secret(path: string): void {
    const { kind, fileName } = this.#listing;
    const what = `${displayPath(this.#label, path)} may be a secret`;
    const rule = escapeIgnorePattern(fileName ?? path);
    if (kind !== 'download') {
      const lines = fileName === null ? `"${rule}" or "!${rule}"` : `"!${rule}"`;
      this.#reasons.push(`${what}: use a credential, or write ${lines} into ${this.rulesFile}`);
    } else if (!this.#hasWarned) {
      // Only warn for a download, since the user pinned its checksum and cannot edit it.
      this.#hasWarned = true;
      this.#warn(`${what}, and admins and all machines can read it`);
    }
  }

  /** @throws {SourceError} if anything has been refused */
  assertNone(): void {
    if (this.#reasons.length === 0) return;
    const more = this.#reasons.length - mostShown;
    const rest = more > 0 ? [`${this.#label} has ${more} more entries that are refused`] : [];
    throw new SourceError(...this.#reasons.toSorted().slice(0, mostShown), ...rest);
  }

  #add(path: string, problem: string, remedy: string): void {
    const rule = escapeIgnorePattern(path).replace(/\uFFFD+/g, '*');
    let advice = path === '' ? remedy : `${remedy}, or write "${rule}" into ${this.rulesFile}`;
    if (this.#listing.kind === 'download') advice = 'download it yourself, and name a mended copy';
    this.#reasons.push(`${displayPath(this.#label, path)} ${problem}: ${advice}`);
  }
}
