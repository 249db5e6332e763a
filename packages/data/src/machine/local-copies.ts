import { existsSync, lstatSync, opendirSync, readdirSync } from 'node:fs';
import type { Stats } from 'node:fs';
import { basename, dirname } from 'node:path';
import type { DataCopy } from '@muster/core/data/copies';
import type { DirectoryMeasurement, FoundDirectory } from '@muster/core/model/data-copy';
import { ConflictError } from '@muster/core/runtime/errors';
import { runProgram } from '@muster/systemd/programs/run-program';
import copies from '../scripts/copies.sh' with { type: 'text' };
import directories from '../scripts/directories.sh' with { type: 'text' };
import { imageFile } from './disk-images.ts';
import { readIfPresent } from './read-if-present.ts';

export const copiesScript = [directories, copies].join('\n');

const endingPattern = /^\.(?:moved|replaced)-\d{8}T\d{6}Z(?:-2)*$/;
const volumePattern = /^(\/var\/lib\/containers\/storage)\/volumes\/([^/]+)\/_data$/;
const scriptTimeoutMs = 3_600_000;

/** A directory in which a sticky unit keeps data, or has kept them, on this machine. */
export interface WatchedDirectory {
  readonly unit: string;
  /** The units that share its data, including itself. */
  readonly units: readonly string[];
  readonly directory: string;
  /** `former` is a directory that no unit names any more, so only its renamed copies count. */
  readonly use: 'pinned' | 'left' | 'former';
}

/**
 * Finds a directory under its usual name, and under those that moves and restores give it. It reads
 * no more than the folders that contain them.
 * @param root - is put before all paths that are read
 */
export function findDirectories(watched: WatchedDirectory, root = ''): FoundDirectory[] {
  const { unit, directory } = watched;
  const [, storage, volume] = volumePattern.exec(directory) ?? [];
  const privatePath = directory.replace('/var/lib', '$&/private');
  const usualPaths = volume === undefined ? [directory, privatePath] : [directory];
  const stems = volume === undefined ? usualPaths : [directory, `${storage}/${volume}`];

  const live = usualPaths
    .filter((path) => hasLiveData(root + path, watched.use))
    .map((path) => ({ path, directory: path, isIncomplete: lacksItsData(watched, root) }));
  const setAside = stems
    .flatMap((stem) => renamedPathsOf(stem, root))
    .map((path) => {
      const marker = `${root}${dirname(path)}/.muster-incomplete-${basename(path)}`;
      return { path, directory, isIncomplete: statsOf(marker) !== null };
    });
  return [...live, ...setAside].map(({ isIncomplete, ...found }) => ({
    unit,
    ...found,
    ...(isIncomplete && { isIncomplete }),
  }));
}

/** Returns the units whose data a move has copied to this machine. See `step_release` in move.sh. */
export function receivedUnits(root = ''): string[] {
  return readIfPresent(() => readdirSync(`${root}/var/lib/.muster-received`)) ?? [];
}

function renamedPathsOf(stem: string, root: string): string[] {
  const [parent, name] = [dirname(stem), basename(stem)];
  return (readIfPresent(() => readdirSync(root + parent)) ?? [])
    .filter((entry) => entry.startsWith(name) && endingPattern.test(entry.slice(name.length)))
    .map((entry) => `${parent}/${entry}`)
    .filter((path) => statsOf(root + path)?.isDirectory() || isImage(root + path))
    .sort();
}

/** A directory in use counts even while it is empty, or its unit's work would change the record. */
function hasLiveData(path: string, use: WatchedDirectory['use']): boolean {
  if (use === 'former') return false;
  if (isImage(imageFile(path))) return true;
  if (statsOf(path)?.isDirectory() !== true) return false;
  if (use === 'pinned') return true;

  using entries = opendirSync(path, { bufferSize: 1 });
  return entries.readSync() !== null;
}

/** Whether a restore has not released the units, or they wait for one. See locks.sh and markers.sh. */
function lacksItsData({ units }: WatchedDirectory, root: string): boolean {
  return units.some(
    (unit) =>
      existsSync(`${root}/etc/systemd/system/${unit}.d/muster-data-restore.conf`) ||
      existsSync(`${root}/var/lib/.muster-started/${unit}.waiting`),
  );
}

/** A file that a unit has made must not be mounted as an image. */
function isImage(path: string): boolean {
  const stats = statsOf(path);
  return stats !== null && stats.isFile() && stats.uid === process.getuid?.();
}

function statsOf(path: string): Stats | null {
  return readIfPresent(() => lstatSync(path));
}

export async function measureDirectory(path: string, now: number): Promise<DirectoryMeasurement> {
  const [kib = 0, seconds = 0] = (await runStep('measure', [path])).split(' ').map(Number);
  return {
    at: Math.round(now),
    bytes: kib * 1024,
    writtenAt: Math.max(0, Math.round(seconds * 1000)),
  };
}

/** Deletes a copy on this machine. What an interruption leaves is listed as an incomplete copy. */
export async function removeLocalCopy({ paths }: Pick<DataCopy, 'paths'>): Promise<void> {
  await runStep('remove', paths);
}

async function runStep(step: 'measure' | 'remove', args: readonly string[]): Promise<string> {
  const command = ['bash', '-c', copiesScript, 'copies', step, ...args];
  const { status, stdout, errorText } = await runProgram(command, { timeoutMs: scriptTimeoutMs });
  if (status === 0) return stdout;
  throw new ConflictError(errorText.trim().split('\n')[0] || 'it was interrupted');
}
