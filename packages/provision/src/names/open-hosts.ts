import { constants, fstatSync, ftruncateSync, writeSync } from 'node:fs';
import type { Stats } from 'node:fs';
import { open } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { hasMusterLines, inPlacePatchesFor } from './hosts-text.ts';
import type { FilePatch } from './hosts-text.ts';

const maxHostMiB = 32;
const maxOwnNames = 1_000_000;

/** Size limits for a container's hosts file, which the container could inflate to stall musterd. */
export const containerHostsLimits = { maxMiB: 4, maxLines: 20_000 };

/** An open hosts file, and its content when it was read. */
export interface OpenedHostsFile {
  readonly handle: FileHandle;
  readonly stats: Stats;
  readonly text: string;
}

/**
 * Opens and reads a file without following symlinks or blocking on a FIFO. The caller closes it.
 */
export async function openHostsFile(
  path: string,
  access: 'O_RDONLY' | 'O_RDWR',
  maxMiB = maxHostMiB,
): Promise<OpenedHostsFile> {
  const handle = await open(path, constants[access] | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    return await readHostsFile(handle, maxMiB);
  } catch (error) {
    await handle.close();
    throw error;
  }
}

export async function readHostsFile(
  handle: FileHandle,
  maxMiB = maxHostMiB,
): Promise<OpenedHostsFile> {
  const stats = await handle.stat();
  if (!stats.isFile()) throw new Error('it is not a regular file');
  if (stats.size > maxMiB * 2 ** 20) throw new Error(`it is larger than ${maxMiB} MiB`);
  const buffer = Buffer.alloc(stats.size);
  let length = 0;
  while (length < stats.size) {
    const { bytesRead } = await handle.read(buffer, length, stats.size - length, length);
    if (bytesRead === 0) break;
    length += bytesRead;
  }
  const text = buffer.toString('latin1', 0, length);
  let names = 0;
  for (let at = text.indexOf('.muster'); at >= 0; at = text.indexOf('.muster', at + 1)) names += 1;
  if (names > maxOwnNames) throw new Error(`it has more than ${maxOwnNames} names in .muster`);
  return { handle, stats, text };
}

/** Compares inode, size and ctime. Undefined stands for a file that does not exist. */
export function isFileUnchanged(before: Stats | undefined, now: Stats | undefined): boolean {
  return before?.ino === now?.ino && before?.size === now?.size && before?.ctimeMs === now?.ctimeMs;
}

/**
 * Sets musterd's lines in a file that cannot be replaced, such as a bind mount.
 * @returns false if another program has just changed the file, in which case nothing was written
 */
export async function writeHostsInPlace(
  path: string,
  lines: readonly string[],
  { maxMiB, maxLines } = { maxMiB: maxHostMiB, maxLines: Infinity },
): Promise<boolean> {
  const { handle, stats, text } = await openHostsFile(path, 'O_RDWR', maxMiB);
  try {
    if ((text.match(/\.muster.*/g)?.length ?? 0) > maxLines)
      throw new Error(`it has more than ${maxLines} lines with names in .muster`);
    if (hasMusterLines(text, lines)) return true;
    const { fd } = handle;
    const { tail, blanks } = inPlacePatchesFor(text, lines);
    const size = tail.position + tail.text.length;
    // The following calls are synchronous, to minimize the race with other writers.
    if (!isFileUnchanged(stats, fstatSync(fd))) return false;
    if (size > text.length) grow(fd, text.length, size);
    write(fd, { ...tail, text: tail.text.padEnd(text.length - tail.position, '\n') });
    if (size < text.length && fstatSync(fd).size === text.length) ftruncateSync(fd, size);
    for (const blank of blanks) write(fd, blank);
    await handle.sync();
    return true;
  } finally {
    await handle.close();
  }
}

/** Allocates the space before any line is changed, so that a full disk leaves the old lines. */
function grow(fd: number, from: number, to: number): void {
  try {
    write(fd, { position: from, text: '\n'.repeat(to - from) });
  } catch (error) {
    ftruncateSync(fd, from);
    throw error;
  }
}

function write(fd: number, { position, text }: FilePatch): void {
  for (let done = 0; done < text.length;)
    done += writeSync(fd, text.slice(done), position + done, 'latin1');
}
