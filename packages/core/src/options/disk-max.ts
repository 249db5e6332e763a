import { parseBytes } from '../text/quantities.ts';
import { isSystemdTrue, lastOption } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { lastFleetLine } from './option-values.ts';
import { stateDirectoriesOf } from './sticky.ts';

/** The file system image that `DiskMax=` asks for. */
export interface DiskImage {
  /** The real path of the state directory, which is below /var/lib/private with `DynamicUser=yes`. */
  readonly path: string;
  readonly bytes: number;
}

const mebibyte = 1024 ** 2;
export const diskMaxRange = { least: 32 * mebibyte, most: 15 * 1024 ** 4 };

/** Whether a path is safe in scripts and in restic's patterns, and is not muster's own state. */
export function isPlainDataPath(path: string): boolean {
  return /^\/var\/lib(?!\/(?:private|muster)(?:\/|$))(?:\/\w[\w.@-]*)+$/.test(path);
}

/** Returns `DiskMax=` in bytes, rounded down to whole MiB, or null if it is missing or invalid. */
export function diskMaxBytes(file: UnitFile): number | null {
  const bytes = parseBytes(lastFleetLine(file, 'DiskMax') ?? '') ?? 0;
  return bytes < diskMaxRange.least || bytes > diskMaxRange.most
    ? null
    : bytes - (bytes % mebibyte);
}

/** Returns null if the unit has no valid `DiskMax=`. */
export function diskImageOf(file: UnitFile, name: string): DiskImage | null {
  const bytes = diskMaxBytes(file);
  const [path = '', ...others] = stateDirectoriesOf(file, name.replace('@.', '@1.'));
  if (bytes === null || others.length > 0 || !isPlainDataPath(path)) return null;
  const isPrivate = isSystemdTrue(lastOption(file, 'Service', 'DynamicUser'));
  return { path: isPrivate ? path.replace('/var/lib', '$&/private') : path, bytes };
}

/** Returns by how much an existing image is greater than any unit wants it to be. */
export function unreservedImageBytes(image: DiskImage, wanted: readonly DiskImage[]): number {
  const reserved = wanted.filter(({ path }) => path === image.path).map(({ bytes }) => bytes);
  return Math.max(0, image.bytes - Math.max(0, ...reserved));
}

export function diskMaxProblems(file: UnitFile, name: string): string[] {
  const value = lastFleetLine(file, 'DiskMax');
  if (value === null || diskImageOf(file, name) !== null) return [];
  return [
    diskMaxBytes(file) === null
      ? `DiskMax=${value} is not a size from 32M to 15T, such as 20G`
      : `DiskMax=${value} needs exactly one StateDirectory=, whose name has only letters, digits and "_.@-/"`,
  ];
}
