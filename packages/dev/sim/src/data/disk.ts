import type { FoundDirectory } from '@muster/core/model/data-copy';
import { CommandFailedError } from '@muster/core/runtime/command-errors';

export const dataUnit = 'db.service';
export const dataPath = '/var/lib/db';

/** The content of a state directory. The database only ever appends rows. */
export interface Data {
  readonly rows: readonly number[];
  /** False while it is being copied, or has a dump that is not loaded yet. */
  readonly isComplete: boolean;
  /** When it was last written or downloaded, in ms since the epoch. */
  readonly writtenAt: number;
  /** Stands for the directory's inode, which a rename keeps. Absent until it is installed. */
  readonly identity?: number;
}

const partial: Data = { rows: [], isComplete: false, writtenAt: 0 };
const digestOf = (data: Data | null): string =>
  JSON.stringify(data && [data.rows, data.isComplete]);
type Steps = Record<string, (args: readonly string[]) => unknown>;

function failUnless(condition: boolean, message: string): void {
  if (!condition) throw new CommandFailedError(message);
}

/** One machine's directories, on which the steps act as those of move.sh and restore.sh do. */
export class Disk {
  live: Data | null = null;
  /** The directories that were renamed, by their ending, such as `moved-ID`. */
  readonly setAside = new Map<string, Data>();
  /** The copy in the work directory of a move. */
  staged: Data | null = null;
  /** A restore keeps the unit from starting. */
  isGuarded = false;
  #downloaded: Data | null = null;
  #stagedDigest: string | null = null;
  #rememberedDigest: string | null = null;
  #isDumpUnsynced = false;
  #lastIdentity = 0;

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
    const retiredName = `moved-${moveId}`;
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
        if (!this.setAside.has(retiredName)) this.putAside(retiredName);
      },
      'assert-kept': () =>
        failUnless(this.setAside.has(retiredName) || this.live !== null, 'the old data are gone'),
      'put-back': () => {
        const retired = this.setAside.get(retiredName);
        if (retired !== undefined) this.#putBack(retired);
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

  restoreSteps(stamp: string, dataOf: (snapshot: string) => Data): Steps {
    return {
      prepare: () => (this.#downloaded = partial),
      download: ([, snapshot = '']) => (this.#downloaded = dataOf(snapshot)),
      'set-aside': () => this.putAside(`replaced-${stamp}`),
      install: () => {
        this.#install(this.#downloaded);
        this.#downloaded = null;
      },
      'mark-started': () => '',
      sync: () => (this.#isDumpUnsynced = false),
      discard: () => (this.#downloaded = null),
      'is-guarded': () => (this.isGuarded ? 'yes' : ''),
      identify: () => `${this.live?.identity ?? 'none'} ${dataPath}`,
      'identify-copy': ([name = '']) =>
        `${this.setAside.get(name)?.identity ?? 'none'} ${dataPath}`,
      'assert-kept': (lines) => this.#findOriginal(lines),
      'put-back': (lines) => {
        const original = this.#findOriginal(lines);
        if (original === this.live) return;
        this.putAside(`replaced-${stamp}`);
        this.#putBack(original);
      },
      'list-markers': () => '',
      'copy-markers': () => '',
      ...this.#startCheckSteps(),
    };
  }

  /** Gives the database its first directory. */
  create(rows: readonly number[]): void {
    this.#install({ rows, isComplete: true, writtenAt: 0 });
  }

  /** muster does not find the directories that a user has renamed. */
  listedCopies(): [name: string, data: Data][] {
    return [...this.setAside].filter(([name]) => !name.startsWith('by-hand'));
  }

  /** Returns what the machine reports. */
  describe(isPinnedHere: boolean): FoundDirectory[] {
    const found = this.listedCopies().map(([name, data]) => ({
      path: `${dataPath}.${name}`,
      data,
    }));
    if (this.live !== null) found.push({ path: dataPath, data: this.live });
    return found.map(({ path, data: { isComplete, writtenAt, rows } }) => ({
      unit: dataUnit,
      directory: dataPath,
      path,
      isIncomplete: !isComplete || (path === dataPath && this.isGuarded) || undefined,
      measured:
        isPinnedHere && path === dataPath
          ? undefined
          : { at: writtenAt, bytes: rows.length, writtenAt },
    }));
  }

  /** Does what `RestoreCommand=` does. */
  loadDump(): string {
    this.live &&= { ...this.live, isComplete: true };
    this.#isDumpUnsynced = true;
    return 'restore-done';
  }

  putAside(name = 'by-hand'): void {
    while (this.setAside.has(name)) name += '-2';
    if (this.live !== null) this.setAside.set(name, this.live);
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
    const found = [this.live, ...this.setAside.values()].find(
      (data) => data?.identity === parseInt(line),
    );
    if (found == null) throw new CommandFailedError('the old data are gone');
    return found;
  }

  #putBack(data: Data): void {
    failUnless(this.live === null, 'the directory cannot be renamed');
    for (const [name, each] of this.setAside) if (each === data) this.setAside.delete(name);
    this.live = data;
  }

  #assertUnchanged(): void {
    const isUnchanged = [null, digestOf(this.live)].includes(this.#rememberedDigest);
    failUnless(isUnchanged, 'something has written after the units stopped');
  }
}
