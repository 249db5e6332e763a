import { readFile, stat } from 'node:fs/promises';
import { publicStatePath } from '@muster/core/data/directories';
import { runProgram } from '@muster/systemd/programs/run-program';

/** This and the format of an entry must agree with `list_files` in backup.sh. */
const maxEntries = 100_000;
const entryFormat = '%y %T@ %s %p\\0';

interface Entry {
  readonly isFile: boolean;
  /** In ms since the epoch. */
  readonly modifiedAt: number;
  readonly bytes: number;
}

/** A directory that has taken the place of another one. */
export interface Replacement {
  readonly path: string;
  /** In ms since the epoch. */
  readonly bornAt: number;
}

/**
 * Whether a directory is a finished copy of the data that the latest backup has seen, or of later
 * ones. The proof is the modification times, which `cp -a`, `rsync -a` and `mv` carry along, so
 * nothing has to be stored among the data.
 * @param inventory - the file in which that backup has listed the data
 * @throws {Error} if that file cannot be read
 */
export async function isProvenCopy(
  { path, bornAt }: Replacement,
  inventory: string,
): Promise<boolean> {
  const known = parseEntries(await readFile(inventory, 'utf8'));
  // A later backup has listed the new directory itself.
  if ((await stat(inventory)).mtimeMs >= bornAt || known.size >= maxEntries) return false;
  const files = [...known].filter(
    ([name, { isFile }]) => isFile && name.startsWith(`${publicStatePath(path)}/`),
  );
  if (files.length === 0) return false;

  const command = ['find', '-H', path, '-printf', entryFormat];
  const { status, stdout } = await runProgram(command, { timeoutMs: 60_000 });
  if (status !== 0) return false;
  const present = parseEntries(stdout);
  // A copy sets the old time of a file or directory last. So a later time means that the copy was
  // interrupted there, or that the unit has written it, perhaps in place of what was missing.
  if (present.values().some(({ modifiedAt }) => modifiedAt >= bornAt)) return false;
  return files.every(([name, before]) => isSameOrNewer(present.get(name), before));
}

function isSameOrNewer(file: Entry | undefined, before: Entry): boolean {
  if (file?.isFile !== true) return false;
  if (file.modifiedAt === before.modifiedAt) return file.bytes === before.bytes;
  return file.modifiedAt > before.modifiedAt;
}

/** Returns the entries by their public paths. */
function parseEntries(text: string): Map<string, Entry> {
  const entries = new Map<string, Entry>();
  for (const line of text.split('\0')) {
    const [, type, seconds, bytes, path] = /^(\w) (\S+) (\d+) (.+)$/s.exec(line) ?? [];
    if (path === undefined) continue;
    entries.set(publicStatePath(path), {
      isFile: type === 'f',
      modifiedAt: Number(seconds) * 1000,
      bytes: Number(bytes),
    });
  }
  return entries;
}
