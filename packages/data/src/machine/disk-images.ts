import { existsSync, readFileSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { messageOf, publicStatePath, tryOrNull } from '@muster/core';
import type { CgroupCounters, DiskImage, ExistingDiskImage } from '@muster/core';
import { runProgram } from '@muster/systemd';
import { dataShellFunctions, diskImagePrefix } from '../scripts/shell-functions.ts';

/** This file has a line for each path at which an image was ever mounted for a unit. */
const mountPointList = '/var/lib/.muster-disks';
const imageFile = (path: string): string => `${dirname(path)}/${diskImagePrefix}${basename(path)}`;
/** While this file exists, the image is used at its old size. It contains the reason. */
const growthErrorFile = (path: string): string => `/run/muster-disk${path.replaceAll('/', ':')}`;
const readText = (file: string): string | null => tryOrNull(() => readFileSync(file, 'utf8'));
const isMounted = (path: string): boolean =>
  existsSync(path) && statSync(path).dev !== statSync(dirname(path)).dev;

/** Its arguments are a step, the mount point, the size in bytes, and whether the unit runs. */
const imageScript = String.raw`${dataShellFunctions}
step=$1 d=$2 bytes=$3 is_running=$4
exec 9>/run/muster-disk.lock; flock 9
case $step in
  mount)
    for p in "$(public "$d")" "$(private "$d")"; do
      [[ $p == "$d" ]] || ! has_image "$p" || fail "its image belongs at $p: leave DynamicUser= as it was"
      has_image "$d" || is_empty "$p" ||
        fail "$(readlink -f "$p") already has data: stop the unit, rename the directory, wait until musterctl load succeeds, copy the files back with cp -a, and start the unit"
    done
    if ! has_image "$d"; then
      [[ $is_running == false ]] || fail 'its directory is in use: stop the unit, and start it again'
      assert_plain "$(public "$d")"; mkdir -p -m 700 /var/lib/private
      for p in "$(public "$d")" "$(private "$d")"; do if [[ -L $p ]]; then rm "$p"; else detach "$p"; fi; done
      create_image "$d" "$bytes"
    fi
    grep -qsxF "$d" ${mountPointList} || echo "$d" >>${mountPointList} || :
    attach "$d" ;;
  grow)
    device=$(findmnt -nfo SOURCE "$d")
    blocks=$(dumpe2fs -h "$device" 2>/dev/null | sed -n 's/^Block count: *//p')
    ((blocks * 4096 < bytes)) || exit 0
    more=$((bytes - $(image_bytes "$d")))
    if ((more > 0)); then assert_room "$d" "$more"; fallocate -l "$bytes" "$(image "$d")"; fi
    losetup -c "$device"; resize2fs "$device" >/dev/null
    # The kernel clears the new inode tables by punching holes.
    fallocate -l "$bytes" "$(image "$d")" ;;
esac
`;

/**
 * Creates, mounts and enlarges an image. This may be interrupted and repeated.
 * @throws {Error} with a message for the user
 */
export async function mountDiskImage(
  { path, bytes }: DiskImage,
  isRunning: boolean,
): Promise<void> {
  const run = async (step: 'mount' | 'grow'): Promise<void> => {
    const command = ['bash', '-c', imageScript, 'disk', step, path, `${bytes}`, `${isRunning}`];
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
