import { lstat, readFile, realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorCodeOf } from '@muster/core/runtime/errors';
import { runProgram } from '@muster/systemd/programs/run-program';

const timeoutMs = 300_000;

/** Returns null if nothing is at the path. Like du, it does not follow a link at the path's end. */
export async function statsOrNull(path: string) {
  try {
    return await lstat(path);
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(errorCodeOf(error))) return null;
    throw error;
  }
}

/** `du --one-file-system` would skip all files on overlayfs, and the subvolumes of btrfs. */
async function mountPointsBelow(paths: readonly string[]): Promise<string[]> {
  const lines = (await readFile('/proc/self/mountinfo', 'utf8')).split('\n');
  return lines
    .map((line) => line.split(' ')[4] ?? '')
    .map((path) => path.replace(/\\(\d{3})/g, (_, code) => String.fromCharCode(parseInt(code, 8))))
    .filter((mountPoint) => !paths.includes(mountPoint))
    .filter((mountPoint) => paths.some((path) => mountPoint.startsWith(`${path}/`)));
}

/**
 * Returns the bytes on disk under each path, without what is mounted below it. A file with
 * several hard links, or under several of the paths, counts for the first. A path that has vanished
 * is missing from the result.
 * @throws {Error} if anything else cannot be read, because the sizes would be too small
 */
export async function diskUsageOf(
  paths: readonly string[],
  excluded: readonly string[] = [],
): Promise<Map<string, number>> {
  const skipped = [...excluded, ...(await mountPointsBelow(paths))];
  const exclusions = skipped.map((path) => `--exclude=${path.replace(/[*?[\\]/g, '\\$&')}`);
  const du = ['du', '--summarize', '--block-size=1', '--null', ...exclusions];
  const command = ['env', 'LC_ALL=C', 'nice', ...du, '--', ...paths];
  const { status, stdout, errorText } = await runProgram(command, { timeoutMs });

  // Units delete files while du reads, and its exit status does not tell that from a failure.
  const errors = errorText.split('\n').filter(Boolean);
  const failure = errors.find((line) => !/^du: .*No such file or directory/.test(line));
  if (status !== 0 && (failure !== undefined || errors.length === 0))
    throw new Error(failure ?? 'du has failed');

  const lines = [...stdout.matchAll(/(\d+)\t([^\0]*)\0/g)];
  return new Map(lines.map(([, bytes, path = '']) => [path, Number(bytes)]));
}

/**
 * Finds where a unit's directory takes its space: in the image of `DiskMax=`, in the private folder
 * of `DynamicUser=`, or under its own name. Returns null if it does not exist.
 * @throws {Error} if a link leads there, because a unit may have made that link
 */
export async function locateUnitData(directory: string): Promise<string | null> {
  // Only root controls these two folders, and may have moved them to another disk.
  const [, root = '', rest = directory] =
    /^(\/var\/lib\/containers\/storage|\/var\/lib)(\/.*)$/.exec(directory) ?? [];
  const realRoot = root !== '' && (await statsOrNull(root)) !== null ? await realpath(root) : root;
  const places = [...(root === '/var/lib' ? [`${realRoot}/private${rest}`] : []), realRoot + rest];
  const images = places.map((path) => join(dirname(path), `.muster-disk-${basename(path)}`));

  for (const path of [...images, ...places]) {
    const stats = await statsOrNull(path);
    if (stats === null) continue;
    if (stats.isSymbolicLink() || (await realpath(path)) !== path)
      throw new Error('it is reached through a symbolic link');
    return path;
  }
  return null;
}
