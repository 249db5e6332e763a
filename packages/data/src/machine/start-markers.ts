import {
  existsSync,
  mkdirSync,
  opendirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import type {
  LocalDataState,
  StartMarkerStore,
  StorageAnswer,
} from '@muster/agent/prepare/empty-start-guard';
import type { BackupGroup, GuardedData, UncheckedStart } from '@muster/core/model/backup-group';
import { tryOrNull } from '@muster/core/runtime/errors';
import { backupRecordDirectory } from './backup-records.ts';
import { isProvenCopy } from './copy-proof.ts';
import { imageFile, isMounted } from './disk-images.ts';
import { readIfPresent } from './read-if-present.ts';

interface DataDirectory {
  readonly path: string;
  /** This is below /var/lib/private with `DynamicUser=`. */
  readonly real: string;
  /** The birth time of the directory or its image, which tells it from one that has replaced it. */
  readonly birth: string;
  readonly hasData: boolean;
}

/**
 * The files in which a machine remembers the starts of each unit with data. markers.sh changes
 * them after a restore or move.
 * - `UNIT` says that it may start. It has a line with the birth time of each directory with data.
 *   Its own modification time is when the unit was last seen running on those.
 * - `UNIT.waiting` says that it lacks its data, and needs a restore.
 * - `UNIT.unchecked` says that it has started empty without an answer of the storage. It contains
 *   the latest answer.
 */
export class UnitStartMarkers implements StartMarkerStore {
  readonly #directory: string;
  readonly #backupRecords: string;

  constructor(directory = '/var/lib/.muster-started', backupRecords = backupRecordDirectory) {
    this.#backupRecords = backupRecords;
    this.#directory = directory;
  }

  inspect(group: GuardedData): LocalDataState {
    const marker = this.#read(group.unit);
    const directories = this.#directoriesOf(group);
    if (marker === null)
      return directories.some((each) => each.hasData || this.#isMarked(each)) ? 'unmarked' : 'new';
    const replaced = replacedAmong(directories, marker);
    if (replaced.length === 0) return 'intact';
    return replaced.every(({ hasData }) => hasData) ? 'replaced' : 'lost';
  }

  lacksData(group: GuardedData): boolean {
    return this.#directoriesOf(group).some(({ hasData }) => !hasData);
  }

  async isCopy(group: BackupGroup): Promise<boolean> {
    const { unit } = group;
    const lastUsedAt = statSync(join(this.#directory, unit)).mtimeMs;
    const inventory = join(this.#backupRecords, unit, 'files');
    for (const { real, birth } of replacedAmong(
      this.#directoriesOf(group),
      this.#read(unit) ?? '',
    )) {
      const bornAt = Number(birth);
      // The original may have changed if the unit still ran on it after the copy had begun.
      if (!(bornAt > lastUsedAt)) return false;
      if (!(await isProvenCopy({ path: real, bornAt }, inventory).catch(() => false))) return false;
    }
    return true;
  }

  markRunning(unit: string): void {
    const now = new Date();
    // On a read-only disk, the data cannot change either.
    tryOrNull(() => utimesSync(join(this.#directory, unit), now, now));
  }

  markStarted(group: GuardedData): void {
    rmSync(join(this.#directory, `${group.unit}.waiting`), { force: true });
    const before = this.#read(group.unit) ?? '';
    const lines = this.#directoriesOf(group).flatMap(({ path, birth, hasData }) => {
      const line = `${birth} ${path}\n`;
      // A directory that is being deleted is empty for a moment, and must not be forgotten.
      return hasData || before.includes(line) ? line : [];
    });
    this.#write(group.unit, lines.join(''));
  }

  markWaiting(unit: string): void {
    this.#write(`${unit}.waiting`, '');
  }

  isWaiting(unit: string): boolean {
    return this.#read(`${unit}.waiting`) !== null;
  }

  noteAnswer(unit: string, answer: StorageAnswer): void {
    if (answer === 'empty') rmSync(join(this.#directory, `${unit}.unchecked`), { force: true });
    else this.#write(`${unit}.unchecked`, answer);
  }

  notedAnswer(unit: string): StorageAnswer {
    const text = this.#read(`${unit}.unchecked`);
    if (text === null) return 'empty';
    return text === 'snapshots' || text === 'silent' || text === 'no-backup' ? text : 'unset';
  }

  /** Returns the value of `Machine.uncheckedStarts`. */
  listUnchecked(): UncheckedStart[] | undefined {
    const starts = (tryOrNull(() => readdirSync(this.#directory)) ?? [])
      .flatMap((name) => /^(.+)\.unchecked$/.exec(name)?.[1] ?? [])
      .flatMap((unit): UncheckedStart[] => {
        const answer = tryOrNull(() => this.notedAnswer(unit));
        if (answer === 'snapshots') return [{ unit, hasSnapshots: true }];
        return answer === 'silent' || answer === 'no-backup' ? [{ unit }] : [];
      });
    return starts.length === 0 ? undefined : starts;
  }

  /** Whether another unit has had this very directory, which may be empty at the time of a rename. */
  #isMarked({ path, birth }: DataDirectory): boolean {
    if (birth === 'missing') return false;
    const names = readIfPresent(() => readdirSync(this.#directory)) ?? [];
    return names.some((name) => this.#read(name)?.split('\n').includes(`${birth} ${path}`));
  }

  #directoriesOf({ unit, paths }: GuardedData): DataDirectory[] {
    return paths.map((path) => {
      const places = [path.replace('/var/lib', '$&/private'), path];
      const image = places.find((each) => existsSync(imageFile(each)));
      const real = image ?? places.find(hasEntries) ?? places.find(existsSync) ?? path;
      const stats = readIfPresent(() => statSync(image === undefined ? real : imageFile(image)));
      // After a boot, an image is mounted only once its unit may start.
      const isHidden = image !== undefined && !isMounted(image);
      const hasData = isHidden ? !this.isWaiting(unit) : hasEntries(real);
      return { path, real, birth: `${stats?.birthtimeMs ?? 'missing'}`, hasData };
    });
  }

  #read(name: string): string | null {
    return readIfPresent(() => readFileSync(join(this.#directory, name), 'utf8'));
  }

  #write(name: string, text: string): void {
    if (this.#read(name) === text) return;
    mkdirSync(this.#directory, { recursive: true });
    writeFileSync(join(this.#directory, name), text, { flush: true });
  }
}

function replacedAmong(directories: readonly DataDirectory[], marker: string): DataDirectory[] {
  const births = new Map(
    [...marker.matchAll(/^(\S+) (.+)\n/gm)].map(([, birth, path]) => [path, birth]),
  );
  return directories.filter(({ path, birth }) => (births.get(path) ?? birth) !== birth);
}

/** Reads at most two entries, because a directory may have millions. A new disk has lost+found. */
function hasEntries(path: string): boolean {
  using directory = readIfPresent(() => opendirSync(path, { bufferSize: 1 }));
  if (directory === null) return false;
  const first = directory.readSync();
  return (first?.name === 'lost+found' ? directory.readSync() : first) !== null;
}
