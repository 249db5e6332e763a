import { CommandFailedError } from '@muster/core';

export const dataUnit = 'db.service';
export const dataPath = '/var/lib/db';

/** The content of a state directory. The database only ever appends rows. */
export interface Data {
  readonly rows: readonly number[];
  /** False while it is being copied, or has a dump that is not loaded yet. */
  readonly isComplete: boolean;
  /** Stands for the directory's inode, which a rename keeps. Absent until it is installed. */
  readonly identity?: number;
}

const partial: Data = { rows: [], isComplete: false };
const digestOf = (data: Data | null): string =>
  JSON.stringify(data && [data.rows, data.isComplete]);
type Steps = Record<string, (args: readonly string[]) => unknown>;

function failUnless(condition: boolean, message: string): void {
  if (!condition) throw new CommandFailedError(message);
}

/** One machine's directories, on which the steps act as those of move.sh and restore.sh do. */
export class Disk {
  live: Data | null = null;
  /** The directories that were renamed to `.moved-` or `.replaced-`. */
  readonly setAside: Data[] = [];
  /** The copy in the work directory of a move. */
  staged: Data | null = null;
  #downloaded: Data | null = null;
  #stagedDigest: string | null = null;
  #rememberedDigest: string | null = null;
  #isDumpUnsynced = false;
  #lastIdentity = 0;
  /** The data that each move has renamed to `.moved-ID`. */
  readonly #retired = new Map<string, Data>();

  losePower(): void {
    this.#rememberedDigest = null;
    if (this.#isDumpUnsynced && this.live !== null) this.live = { ...this.live, isComplete: false };
    this.#isDumpUnsynced = false;
  }

  beginCopy(): void {
    this.staged = partial;
  }

  /** @param moveId - a move takes back only the copy that it has installed itself */
  moveSteps(moveId: string): Steps {
    const discard = (): void => {
      this.staged = null;
      this.#stagedDigest = null;
    };
    const uninstall = (): void => {
      if (this.staged !== null || moveId + digestOf(this.live) !== this.#stagedDigest) return;
      [this.staged, this.live] = [this.live, null];
    };
    return {
      locate: () => (this.live === null ? '' : `1\t1\t0\t${dataPath}\n`),
      stage: () => {
        uninstall();
        this.staged ??= partial;
      },
      'assert-vacant': () => failUnless(this.live === null, 'it already has data'),
      sync: () => '',
      'list-markers': () => '',
      'unlink-staged': () => '',
      remember: () => (this.#rememberedDigest = digestOf(this.live)),
      digest: () => digestOf(this.live),
      'digest-staged': () => {
        this.#stagedDigest = moveId + digestOf(this.staged);
        return digestOf(this.staged);
      },
      'assert-unchanged': () => this.#assertUnchanged(),
      install: () => {
        this.#install(this.staged);
        this.staged = null;
      },
      'assert-installed': () =>
        failUnless(this.live !== null && this.staged === null, 'it was not copied to the end'),
      retire: () => {
        this.#assertUnchanged();
        this.#rememberedDigest = null;
        if (this.#retired.has(moveId) || this.live === null) return;
        this.#retired.set(moveId, this.live);
        this.putAside();
      },
      'assert-kept': () =>
        failUnless(this.#retired.has(moveId) || this.live !== null, 'the old data are gone'),
      'put-back': () => {
        const retired = this.#retired.get(moveId);
        if (retired !== undefined) this.#putBack(retired);
        this.#retired.delete(moveId);
        this.#rememberedDigest = null;
      },
      discard: () => {
        uninstall();
        discard();
      },
      clean: discard,
      ...this.#startCheckSteps(),
    };
  }

  restoreSteps(snapshot: Data): Steps {
    return {
      prepare: () => (this.#downloaded = partial),
      download: () => (this.#downloaded = snapshot),
      'set-aside': () => this.putAside(),
      install: () => {
        this.#install(this.#downloaded);
        this.#downloaded = null;
      },
      'mark-started': () => '',
      sync: () => (this.#isDumpUnsynced = false),
      discard: () => (this.#downloaded = null),
      'is-guarded': () => '',
      identify: () => `${this.live?.identity ?? 'none'} ${dataPath}`,
      'assert-kept': (lines) => this.#findOriginal(lines),
      'put-back': (lines) => {
        const original = this.#findOriginal(lines);
        if (original === this.live) return;
        this.putAside();
        this.#putBack(original);
      },
      'list-markers': () => '',
      'copy-markers': () => '',
      ...this.#startCheckSteps(),
    };
  }

  /** Gives the database its first directory. */
  create(rows: readonly number[]): void {
    this.#install({ rows, isComplete: true });
  }

  /** Does what `RestoreCommand=` does. */
  loadDump(): string {
    this.live &&= { ...this.live, isComplete: true };
    this.#isDumpUnsynced = true;
    return 'restore-done';
  }

  putAside(): void {
    if (this.live !== null) this.setAside.push(this.live);
    this.live = null;
    this.#isDumpUnsynced = false;
  }

  #install(data: Data | null): void {
    failUnless(this.live === null && data !== null, 'the directory cannot be renamed');
    this.live = data && { ...data, identity: (this.#lastIdentity += 1) };
  }

  #startCheckSteps(): Steps {
    return {
      fingerprint: () => `${digestOf(this.live)} ${dataPath}`,
      log: () => 'it cannot start',
    };
  }

  #findOriginal([line = '']: readonly string[]): Data {
    const found = [this.live, ...this.setAside].find((data) => data?.identity === parseInt(line));
    if (found == null) throw new CommandFailedError('the old data are gone');
    return found;
  }

  #putBack(data: Data): void {
    failUnless(this.live === null, 'the directory cannot be renamed');
    this.setAside.splice(this.setAside.indexOf(data), 1);
    this.live = data;
  }

  #assertUnchanged(): void {
    const isUnchanged = [null, digestOf(this.live)].includes(this.#rememberedDigest);
    failUnless(isUnchanged, 'something has written after the units stopped');
  }
}
