import {
  closeSync,
  existsSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  readSync,
  readdirSync,
  rmSync,
  rmdirSync,
  unlinkSync,
  utimesSync,
} from 'node:fs';
import type { Stats } from 'node:fs';
import { join } from 'node:path';
import type { UnitFileWriteResult } from '@muster/core/interfaces/systemd';
import { succeeds, UnitFileSyntaxError } from '@muster/core/runtime/errors';
import { readInstallSection } from '@muster/core/unit-file/install-section';
import type { InstallLink, MachineSpecifiers } from '@muster/core/unit-file/install-section';
import { findRefuseManual } from '@muster/core/unit-file/manual-jobs';
import { tryParseUnitFile, parseUnitFileOrError } from '@muster/core/unit-file/parser';
import { execUnitNamePrefix } from '../dbus/unit-names.ts';
import { matchesUnitFileHash } from './generated-text.ts';
import { describeHostUnitConflict, hostUnitConflict } from './host-units.ts';
import { InstallLinks } from './install-links.ts';
import {
  addLeaseGuardDependency,
  hasLeaseGuardDependency,
  leaseBindingHeader,
  leaseGuardUnitName,
} from './lease-binding.ts';
import { readHostnameAndId } from './locations.ts';
import { CannotWriteError, replaceFile, withWriteErrorPath } from './replace-file.ts';
import { addPortEnvFile, portFileHeader } from './port-files.ts';
import { addOnceGuardLines, onceGuardHeader } from './run-marks.ts';

const marker = /^# Written by muster, do not edit: it will be overwritten\. sha1=([0-9a-f]{40})\n/;
const markerLine = (hash: string): string =>
  `# Written by muster, do not edit: it will be overwritten. sha1=${hash}\n`;
/** The prefix of temporary files, which systemd ignores because of the leading dot. */
const temporaryPrefix = '.muster-tmp-';

/** The drop-in that makes systemd keep a timer's stamp, and make up for a run when it starts. */
const persistentDropInName = 'muster-persistent.conf';
/** The drop-in of `elapsed-delays.ts`. It sorts first, so that it resets no times of the host's. */
const timesDropInName = '00-muster-times.conf';
export const timerDropInNames = [persistentDropInName, timesDropInName];

interface FileState {
  readonly stamp: string;
  /** The hash in the header. It is '' if the file was edited, and null if it is not muster's. */
  readonly hash: string | null;
  /** Whether the file binds its unit to the lease. */
  readonly isBound: boolean;
}

/**
 * muster's own unit files, in one directory of systemd's load path. The first line marks a file as
 * muster's and contains the SHA-1 of the original text. The text follows, with the lines that
 * muster adds. For a Quadlet file, the generated service takes the place of the text, and so
 * does the adapted text of a unit with files.
 */
export class ManagedUnitFiles {
  readonly directory: string;
  /** The cached state of each existing file, by name. */
  #known = new Map<string, FileState>();
  /** muster's units whose files bind them to the lease. */
  #bound = new Set<string>();
  readonly #links: InstallLinks;
  readonly #machine: MachineSpecifiers;
  readonly #guardDirectory: string;
  #lastStampMs = 0;

  /**
   * @param guardDirectory - the directory of the lease guard's files
   * @param machine - the names that `[Install]` can refer to
   */
  constructor(
    directory: string,
    guardDirectory: string,
    machine: MachineSpecifiers = readHostnameAndId(),
  ) {
    this.directory = directory;
    this.#guardDirectory = guardDirectory;
    this.#links = new InstallLinks(directory);
    this.#machine = machine;
  }

  /** Makes the directory, removes temporary files that a crash has left, and repairs links. */
  prepare(): void {
    mkdirSync(this.directory, { recursive: true, mode: 0o755 });
    for (const name of readdirSync(this.directory)) {
      if (name.startsWith(temporaryPrefix)) unlinkSync(join(this.directory, name));
      else this.#allowManualJobs(name);
    }
    for (const name of this.#links.load()) {
      const text = this.textOf(name);
      const links = text === null ? [] : this.#linksOf(name, text);
      if (typeof links === 'string') continue;
      this.#links.make(name, links);
      this.#links.removeExcept(name, links);
    }
  }

  /**
   * Repairs a unit file that was stored with `RefuseManualStop=` still in effect. Otherwise nobody
   * could stop the unit when it is no longer assigned to this machine.
   */
  #allowManualJobs(name: string): void {
    const path = join(this.directory, name);
    if (!lstatSync(path).isFile()) return;
    const hash = readMarker(path);
    if (hash === null) return;
    const written = readFileSync(path, 'utf8').slice(markerLine(hash).length);
    if (!written.includes('RefuseManual')) return;
    const text = stripMusterLines(written);
    const composed = addMusterLines(name, text, this.#guardDirectory);
    // Skip a file that would become lease-bound, because that needs the guard to run first.
    const isSameOtherwise = hasLeaseGuardDependency(composed) === hasLeaseGuardDependency(written);
    if (!matchesUnitFileHash(text, hash) || composed === written || !isSameOtherwise) return;
    try {
      this.#replace(path, markerLine(hash) + composed);
      this.#links.requireReload();
    } catch (error) {
      // The file then counts as changed, and is written again if the unit is still assigned here.
      if (!(error instanceof CannotWriteError)) throw error;
    }
  }

  /** Whether links have changed since systemd last reloaded. */
  get needsReload(): boolean {
    return this.#links.isReloadDue;
  }

  /** Call this when a daemon-reload begins, and the returned function when it has succeeded. */
  reloadBegins(): () => void {
    return this.#links.reloadBegins();
  }

  /**
   * Writes a unit file and its links. A file that already has this content is not touched, because
   * a new time stamp would make systemd ask for a daemon-reload.
   * @param hostDirectories - the load path without muster's directory
   */
  write(
    name: string,
    file: { readonly hash: string; readonly text: string },
    hostDirectories: readonly string[],
  ): UnitFileWriteResult {
    if (!matchesUnitFileHash(file.text, file.hash)) {
      const reason = `the text of ${name} does not match its hash ${file.hash}`;
      return { type: 'refused', reason };
    }
    const conflict = hostUnitConflict(name, hostDirectories);
    if (conflict !== null) return { type: 'refused', reason: conflict };
    const path = `${this.directory}/${name}`;
    const hash = this.#hashAt(name);
    if (hash === null) return { type: 'refused', reason: this.#describe(name) };
    const links = this.#linksOf(name, file.text);
    if (typeof links === 'string') return { type: 'refused', reason: links };
    const taken = this.#takenAlias(name, links, hostDirectories);
    if (taken !== null) return { type: 'refused', reason: taken };
    const areLinked = this.#links.hasExactly(name, links);
    if (hash === file.hash && areLinked) return { type: 'written' };
    if (!areLinked) this.#links.make(name, links);
    if (hash !== file.hash) {
      if (name.endsWith('.timer')) this.setTimes(name, null);
      const composed = addMusterLines(name, file.text, this.#guardDirectory);
      this.#replace(path, markerLine(file.hash) + composed);
      const isBound = hasLeaseGuardDependency(composed);
      this.#remember(name, { stamp: stampOf(lstatSync(path)), hash: file.hash, isBound });
    }
    if (!areLinked) this.#links.removeExcept(name, links);
    this.#touchDirectory();
    return { type: 'written' };
  }

  /**
   * Adds or removes a timer's `Persistent=yes`. The removal needs no reload, because it comes with a
   * new unit file or a stop.
   */
  setPersistent(name: string, isPersistent: boolean, isLoaded = false): void {
    const lines = isPersistent ? 'Persistent=yes\n' : null;
    this.#setTimerDropIn(name, persistentDropInName, lines, isLoaded && isPersistent);
  }

  /** Adds or removes the lines that replace a timer's times. A new unit file removes them too. */
  setTimes(name: string, lines: string | null): void {
    this.#setTimerDropIn(name, timesDropInName, lines, true);
  }

  #setTimerDropIn(name: string, dropIn: string, lines: string | null, reloads: boolean): void {
    const directory = `${this.directory}/${name}.d`;
    const path = `${directory}/${dropIn}`;
    if (existsSync(path) === (lines !== null)) return;
    if (reloads) withWriteErrorPath(path, () => this.#links.requireReload());
    if (lines === null) {
      rmSync(path);
      succeeds(() => rmdirSync(directory));
    } else {
      withWriteErrorPath(path, () => mkdirSync(directory, { recursive: true, mode: 0o755 }));
      this.#replace(path, `# Written by muster.\n[Timer]\n${lines}`);
    }
    this.#touchDirectory();
  }

  remove(name: string): void {
    if (name.endsWith('.timer'))
      for (const dropIn of timerDropInNames) this.#setTimerDropIn(name, dropIn, null, false);
    this.#links.removeExcept(name, []);
    if (typeof this.#hashAt(name) !== 'string') return;
    unlinkSync(join(this.directory, name));
    this.#known.delete(name);
    this.#bound.delete(name);
    this.#touchDirectory();
  }

  /** The lease-bound units among the files that were written or listed. */
  get bound(): ReadonlySet<string> {
    return this.#bound;
  }

  has(name: string): boolean {
    return typeof this.#hashAt(name) === 'string';
  }

  /** Whether muster has a file for the unit that does not bind it to the lease. */
  isUnbound(name: string): boolean {
    return this.has(name) && !this.#bound.has(name);
  }

  /**
   * Returns the hash of each of muster's unit files, or '' if the file or one of its links was
   * changed. Only files with a new time stamp are read.
   */
  list(): ReadonlyMap<string, string> {
    const hashes = new Map<string, string>();
    const seen = new Map<string, FileState>();
    for (const entry of readdirSync(this.directory, { withFileTypes: true })) {
      if (!entry.isFile() || entry.name.startsWith(temporaryPrefix)) continue;
      const found = lstatSync(`${this.directory}/${entry.name}`, { throwIfNoEntry: false });
      if (found === undefined) continue;
      const hash = this.#hashOf(entry.name, found);
      const known = this.#known.get(entry.name);
      if (known !== undefined) seen.set(entry.name, known);
      if (hash !== null) hashes.set(entry.name, this.#links.isIntact(entry.name) ? hash : '');
    }
    this.#known = seen;
    this.#bound = new Set([...seen].flatMap(([name, { isBound: is }]) => (is ? [name] : [])));
    return hashes;
  }

  /** Returns the file's hash, null if it is not muster's, or undefined if there is no file. */
  #hashAt(name: string): string | null | undefined {
    const found = lstatSync(`${this.directory}/${name}`, { throwIfNoEntry: false });
    return found === undefined ? undefined : this.#hashOf(name, found);
  }

  /** Returns the original text of muster's file, or null if it is missing or was edited. */
  textOf(name: string): string | null {
    if (!this.#hashAt(name)) return null;
    return readManagedUnitFile(join(this.directory, name))?.text ?? null;
  }

  /** Returns the links for the `[Install]` section, or a message if they cannot be made. */
  #linksOf(name: string, text: string): readonly InstallLink[] | string {
    // Most units have no such section and need not be parsed.
    if (!/^\[Install\]$/m.test(text)) return [];
    const file = parseUnitFileOrError(text);
    if (file instanceof UnitFileSyntaxError) return file.message;
    const { links, problems } = readInstallSection(file, name, this.#machine);
    return problems[0] ?? links;
  }

  /** Returns a message if one of the unit's aliases is taken, otherwise null. */
  #takenAlias(
    name: string,
    links: readonly InstallLink[],
    hostDirectories: readonly string[],
  ): string | null {
    for (const { alias } of links) {
      if (alias === null || this.#links.unitOf(alias) === name) continue;
      const reason = hostUnitConflict(alias, hostDirectories) ?? this.#reasonAt(alias);
      if (reason !== null) return `Alias=${alias} is not available: ${reason}`;
    }
    return null;
  }

  #reasonAt(name: string): string | null {
    const hash = this.#hashAt(name);
    if (hash === undefined) return null;
    return hash === null ? this.#describe(name) : `${name} is a unit of the cluster itself`;
  }

  /** Returns a sentence that says who uses this name, if none of muster's files has it. */
  #describe(name: string): string {
    const unit = this.#links.unitOf(name);
    if (unit !== null) return `${name} is another name of ${unit} on this machine`;
    return describeHostUnitConflict(join(this.directory, name), name);
  }

  /** Returns an existing file's hash, from the cache if possible. Null if it is not muster's. */
  #hashOf(name: string, found: Stats): string | null {
    if (!found.isFile()) return null;
    const stamp = stampOf(found);
    const before = this.#known.get(name);
    if (before?.stamp === stamp) return before.hash;
    const read = this.#read(name);
    this.#remember(name, { stamp, ...read });
    return read.hash;
  }

  #remember(name: string, state: FileState): void {
    this.#known.set(name, state);
    if (state.isBound) this.#bound.add(name);
    else this.#bound.delete(name);
  }

  /** Reads and verifies a unit file. Of a foreign file it reads only the first line. */
  #read(name: string): Omit<FileState, 'stamp'> {
    const path = join(this.directory, name);
    const hash = readMarker(path);
    if (hash === null)
      return { hash, isBound: name.startsWith(execUnitNamePrefix) && isBoundCopy(path) };
    const composed = readFileSync(path).subarray(markerLine(hash).length).toString();
    const text = stripMusterLines(composed);
    // A file that an earlier release has stored may lack some of the lines that are added today.
    const isIntact =
      matchesUnitFileHash(text, hash) &&
      addMusterLines(name, text, this.#guardDirectory) === composed;
    return { hash: isIntact ? hash : '', isBound: hasLeaseGuardDependency(composed) };
  }

  #replace(path: string, content: string): void {
    const temporary = `${this.directory}/${temporaryPrefix}${process.pid}`;
    replaceFile(path, content, { temporary, mode: 0o644 });
  }

  /**
   * systemd reads its load path again only if the time stamp of a directory has changed. Kernels
   * before 6.13 update it in steps of up to 10 ms, so systemd could miss a second file. This sets a
   * new time stamp explicitly.
   */
  #touchDirectory(): void {
    const now = performance.timeOrigin + performance.now();
    this.#lastStampMs = Math.max(now, this.#lastStampMs + 0.001);
    utimesSync(this.directory, this.#lastStampMs / 1000, this.#lastStampMs / 1000);
  }
}

/** Returns the hash and original text of a unit file, or null if muster did not write it. */
export function readManagedUnitFile(path: string): { hash: string; text: string } | null {
  const isFile = lstatSync(path, { throwIfNoEntry: false })?.isFile() === true;
  const hash = isFile ? readMarker(path) : null;
  if (hash === null) return null;
  const written = readFileSync(path, 'utf8').slice(markerLine(hash).length);
  return { hash, text: stripMusterLines(written) };
}

/** Detects a lease-bound service of `musterctl run`, which may outlive its original unit. */
function isBoundCopy(path: string): boolean {
  return readFileSync(path, 'utf8').includes(`\nBindsTo=${leaseGuardUnitName}\n`);
}

function stampOf(found: Stats): string {
  return `${found.ino} ${found.size} ${found.mtimeMs} ${found.ctimeMs}`;
}

/** Returns the hash in the file's first line, or null if muster did not write the file. */
function readMarker(path: string): string | null {
  const head = Buffer.alloc(markerLine('0'.repeat(40)).length);
  const descriptor = openSync(path, 'r');
  try {
    readSync(descriptor, head, 0, head.length, 0);
  } finally {
    closeSync(descriptor);
  }
  return marker.exec(head.toString('latin1'))?.[1] ?? null;
}

const manualJobsHeader = '\n# Added by muster: it has to start and stop this unit itself.\n';

/** Returns what follows the first line of a unit file: the original text and what muster adds. */
export function addMusterLines(name: string, text: string, guardDirectory: string): string {
  const gated = addOnceGuardLines(name, allowManualJobs(text), guardDirectory);
  return addLeaseGuardDependency(name, addPortEnvFile(name, gated, guardDirectory), guardDirectory);
}

/** Returns the original text, without the lines that `addMusterLines` adds. */
export function stripMusterLines(composed: string): string {
  const lastFirst = [leaseBindingHeader, portFileHeader, onceGuardHeader, manualJobsHeader];
  return lastFirst.reduce((text, header) => {
    const end = text.lastIndexOf(header);
    return end < 0 ? text : text.slice(0, end);
  }, composed);
}

/**
 * Adds lines that override `RefuseManualStop=` and `RefuseManualStart=`. With these options systemd
 * would refuse all jobs of muster, and the unit could never be removed from the machine.
 */
function allowManualJobs(text: string): string {
  // Most units do not have these options and need not be parsed.
  if (!text.includes('RefuseManual')) return text;
  const refusals = findRefuseManual(tryParseUnitFile(text) ?? { options: [] });
  const lines = refusals.map((option) => `${option}=no\n`);
  return lines.length === 0 ? text : `${text}${manualJobsHeader}[Unit]\n${lines.join('')}`;
}
