import {
  lstatSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  readlinkSync,
  rmdirSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { errorCodeOf } from '@muster/core/runtime/errors';
import type { InstallLink } from '@muster/core/unit-file/install-section';
import { unlessMissing } from '../programs/system-errors.ts';
import { replaceFile, withWriteErrorPath } from './replace-file.ts';

/** The directory in which muster records its links. systemd ignores it because of the name. */
const recordsName = '.muster-links';
const reloadMark = '.reload-due';
const temporary = '.temporary';

/**
 * The links for the `[Install]` sections of muster's units, in the directory of their unit files.
 * Each link is recorded before it is made, and its record is removed after the link. So no unknown
 * link is left after a crash. Links and directories without a record belong to the host and stay as
 * they are.
 */
export class InstallLinks {
  readonly #directory: string;
  readonly #records: string;
  /** Maps a unit to its links that may exist, as paths relative to the directory. */
  readonly #paths = new Map<string, ReadonlySet<string>>();
  /** The `.wants` and `.requires` directories that muster has made. */
  readonly #madeDirectories = new Set<string>();
  #isReloadDue = false;
  #changes = 0;

  constructor(directory: string) {
    this.#directory = directory;
    this.#records = join(directory, recordsName);
  }

  /** Reads the records of an earlier musterd process. @returns the units that may have links */
  load(): readonly string[] {
    for (const entry of unlessMissing(() => readdirSync(this.#records)) ?? []) {
      if (entry === reloadMark) this.#isReloadDue = true;
      else if (entry === temporary) unlinkSync(join(this.#records, entry));
      else if (isLinkDirectory(entry)) this.#madeDirectories.add(entry);
      else {
        const text = readFileSync(join(this.#records, entry), 'utf8');
        this.#paths.set(entry, new Set(text.split('\n').filter((path) => path !== '')));
      }
    }
    for (const directory of this.#madeDirectories) this.#removeIfEmpty(directory);
    return [...this.#paths.keys()];
  }

  /** Whether links have changed since systemd last reloaded. */
  get isReloadDue(): boolean {
    return this.#isReloadDue;
  }

  /** Records that another change needs a daemon-reload. */
  requireReload(): void {
    mkdirSync(this.#records, { recursive: true, mode: 0o755 });
    this.#recordChange();
  }

  /** Call this when a daemon-reload begins, and the returned function when it has succeeded. */
  reloadBegins(): () => void {
    const before = this.#changes;
    return () => {
      if (!this.#isReloadDue || this.#changes !== before) return;
      this.#isReloadDue = false;
      removeFile(join(this.#records, reloadMark));
      removeIfEmpty(this.#records);
    };
  }

  /** Returns the unit for which muster has created this alias, or null. */
  unitOf(alias: string): string | null {
    for (const [unit, paths] of this.#paths) if (paths.has(alias)) return unit;
    return null;
  }

  /** Whether the unit has exactly these links. */
  hasExactly(unit: string, links: readonly InstallLink[]): boolean {
    const own = this.#own(unit, links);
    const paths = this.#paths.get(unit);
    if ((paths?.size ?? 0) !== own.length) return false;
    return own.every(({ path }) => paths?.has(path) === true) && this.isIntact(unit);
  }

  /** Whether all links that were made for the unit still exist unchanged. */
  isIntact(unit: string): boolean {
    for (const path of this.#paths.get(unit) ?? []) {
      if (this.#linkAt(path) !== targetOf(unit, path)) return false;
    }
    return true;
  }

  /** Creates the unit's missing links, and removes none. */
  make(unit: string, links: readonly InstallLink[]): void {
    const required = this.#own(unit, links);
    const paths = new Set([...(this.#paths.get(unit) ?? []), ...required.map(({ path }) => path)]);
    const missing = required.filter(({ path }) => this.#linkAt(path) === null);
    // Write the record only if it grows, so that musterd can start while /run is full.
    if (paths.size > (this.#paths.get(unit)?.size ?? 0)) this.#record(unit, paths);
    if (missing.length === 0) return;
    this.#recordChange();
    for (const { path, target } of missing) {
      if (dirname(path) !== '.') this.#makeDirectory(dirname(path));
      symlinkSync(target, join(this.#directory, path));
    }
  }

  /**
   * Removes the unit's links except these. A link with a changed target is the host's and stays.
   */
  removeExcept(unit: string, links: readonly InstallLink[]): void {
    const paths = this.#paths.get(unit);
    if (paths === undefined) return;
    const own = this.#own(unit, links).map(({ path }) => path);
    const kept = new Set(own.filter((path) => paths.has(path)));
    const surplus = [...paths.difference(kept)];
    if (surplus.length === 0) return;
    this.#recordChange();
    for (const path of surplus) {
      if (this.#linkAt(path) === targetOf(unit, path)) removeFile(join(this.#directory, path));
      if (dirname(path) !== '.') this.#removeIfEmpty(dirname(path));
    }
    this.#record(unit, kept);
  }

  /** Leaves out links whose path the host uses for something else. */
  #own(unit: string, links: readonly InstallLink[]): InstallLink[] {
    return links.filter(({ path }) => {
      const found = this.#linkAt(path);
      return found === null || found === targetOf(unit, path);
    });
  }

  /** Returns the target of the link at a path, '' if it is not a link, or null if it is missing. */
  #linkAt(path: string): string | null {
    const found = lstatSync(join(this.#directory, path), { throwIfNoEntry: false });
    if (found === undefined) return null;
    return found.isSymbolicLink() ? readlinkSync(join(this.#directory, path)) : '';
  }

  #record(unit: string, paths: ReadonlySet<string>): void {
    if (paths.size === 0) {
      removeFile(join(this.#records, unit));
      this.#paths.delete(unit);
      return;
    }
    mkdirSync(this.#records, { recursive: true, mode: 0o755 });
    replaceFile(join(this.#records, unit), [...paths, ''].join('\n'), {
      temporary: join(this.#records, temporary),
      mode: 0o644,
    });
    this.#paths.set(unit, paths);
  }

  #recordChange(): void {
    this.#changes += 1;
    if (this.#isReloadDue) return;
    this.#isReloadDue = true;
    this.#writeMark(reloadMark);
  }

  #writeMark(name: string): void {
    const path = join(this.#records, name);
    withWriteErrorPath(path, () => writeFileSync(path, ''));
  }

  #makeDirectory(directory: string): void {
    const path = join(this.#directory, directory);
    if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) return;
    this.#writeMark(directory);
    this.#madeDirectories.add(directory);
    mkdirSync(path, { mode: 0o755 });
  }

  /** Removes an empty directory if muster made it. The host may have put links into it. */
  #removeIfEmpty(directory: string): void {
    if (!this.#madeDirectories.has(directory)) return;
    if (!removeIfEmpty(join(this.#directory, directory))) return;
    removeFile(join(this.#records, directory));
    this.#madeDirectories.delete(directory);
  }
}

function isLinkDirectory(entry: string): boolean {
  return entry.endsWith('.wants') || entry.endsWith('.requires');
}

function targetOf(unit: string, path: string): string {
  return path.includes('/') ? `../${unit}` : unit;
}

/** Removes a directory if it is empty, and returns whether it is gone. */
function removeIfEmpty(directory: string): boolean {
  try {
    unlessMissing(() => rmdirSync(directory));
    return true;
  } catch (error) {
    if (errorCodeOf(error) === 'ENOTEMPTY') return false;
    throw error;
  }
}

function removeFile(path: string): void {
  unlessMissing(() => unlinkSync(path));
}
