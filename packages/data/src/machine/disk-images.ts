import { existsSync, readFileSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { publicStatePath } from '@muster/core/data/directories';
import type { ExistingDiskImage } from '@muster/core/model/machine';
import type { CgroupCounters } from '@muster/core/model/usage';
import type { DiskImage } from '@muster/core/options/disk-max';
import { messageOf, tryOrNull } from '@muster/core/runtime/errors';
import { runProgram } from '@muster/systemd/programs/run-program';
import { diskImageScript } from '../scripts/disk-image-script.ts';
import type { DiskImageStep } from '../scripts/disk-image-script.ts';

/** This file has a line for each path at which an image was ever mounted for a unit. */
const mountPointList = '/var/lib/.muster-disks';
/** This must agree with `image_file` in directories.sh. */
export const imageFile = (path: string): string =>
  `${dirname(path)}/.muster-disk-${basename(path)}`;
/** While this file exists, the image is used at its old size. It contains the reason. */
const growthErrorFile = (path: string): string => `/run/muster-disk${path.replaceAll('/', ':')}`;
const readText = (file: string): string | null => tryOrNull(() => readFileSync(file, 'utf8'));
export const isMounted = (path: string): boolean =>
  existsSync(path) && statSync(path).dev !== statSync(dirname(path)).dev;

/**
 * Creates, mounts and enlarges an image. This may be interrupted and repeated.
 * @throws {Error} with a message for the user
 */
export async function mountDiskImage(
  { path, bytes }: DiskImage,
  isRunning: boolean,
): Promise<void> {
  const run = async (step: DiskImageStep): Promise<void> => {
    const command = ['bash', '-c', diskImageScript, 'disk', step, path, `${bytes}`, `${isRunning}`];
    const { status, errorText } = await runProgram(command, { timeoutMs: 1_800_000 });
    if (status !== 0) throw new Error(`DiskMax=: ${errorText.trim().replace(/\s+/g, ' ')}`);
  };
  // After a boot, the old size is better than an outage. Otherwise, the update fails.
  const mayKeepSize = !isRunning && (!isMounted(path) || existsSync(growthErrorFile(path)));
  await run('mount');
  try {
    await run('grow');
    rmSync(growthErrorFile(path), { force: true });
  } catch (error) {
    if (!mayKeepSize) throw error;
    writeFileSync(growthErrorFile(path), messageOf(error));
  }
}

/** Returns the value of `Machine.diskImages`. */
export function listDiskImages(): ExistingDiskImage[] | undefined {
  return readText(mountPointList)
    ?.match(/.+/g)
    ?.flatMap((path) => {
      const bytes = tryOrNull(() => statSync(imageFile(path)).size);
      const growthError = readText(growthErrorFile(path)) ?? undefined;
      return bytes === null ? [] : { path, bytes, growthError };
    });
}

/** Returns the mount points of the images that contain these directories. */
export function findImageMountPoints(directories: readonly string[]): string[] {
  const withParents = (path: string): string[] =>
    path.startsWith('/var/lib/') ? [...withParents(dirname(path)), path] : [];
  return [...new Set(directories.map(publicStatePath).flatMap(withParents))]
    .flatMap((path) => [path, path.replace('/var/lib', '$&/private')])
    .filter((path) => existsSync(imageFile(path)));
}

/** Measures the mounted image under a unit's directories. Returns null if there is none. */
export function measureDiskImage(directories: readonly string[]): CgroupCounters['disk'] | null {
  const [path] = findImageMountPoints(directories);
  return tryOrNull(() => {
    if (path === undefined || !isMounted(path)) return null;
    const { bsize, blocks, bfree, bavail } = statfsSync(path);
    return { usedBytes: (blocks - bfree) * bsize, maxBytes: (blocks - bfree + bavail) * bsize };
  });
}
