import type { StatsFs } from 'node:fs';
import { stat, statfs } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import type { LowDataDisk } from '@muster/core/model/machine';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';

type Usage = Pick<StatsFs, 'bsize' | 'blocks' | 'bfree' | 'bavail' | 'files' | 'ffree'>;

interface DataDiskWatchOptions extends ClockAndLog {
  /** Returns the directories and volumes of each unit on this machine, as in `UnitFacts.data`. */
  readonly unitData: () => ReadonlyMap<string, readonly string[]>;
  /** Called when `Machine.lowDataDisks` changes. */
  readonly onChange: (disks: readonly LowDataDisk[] | undefined) => void;
  readonly measure?: (path: string) => Promise<Usage & { readonly device: number }>;
}

const everyMs = 15_000;
/** A file system is low with less than this share free. The amounts spare large ones the warning. */
const low = { share: 0.1, bytes: 5 * 2 ** 30, inodes: 100_000 };
/** These limits keep the machine's record small. */
const most = { disks: 10, units: 20 };
const volumeRoots = ['/var/lib/containers/storage/volumes', '/var/lib/docker/volumes'];

/** Reports nearly full file systems under units' data. Ends with the signal and never rejects. */
export async function watchDataDisks(
  options: DataDiskWatchOptions,
  signal: AbortSignal,
): Promise<void> {
  const { clock, log, onChange } = options;
  let reported: readonly LowDataDisk[] = [];
  await runPeriodically({ clock, everyMs, signal }, async () => {
    const disks = await findLowDisks(options);
    if (!isDeepStrictEqual(disks, reported) && !signal.aborted) {
      if (disks.length > 0) log.warn({ disks }, 'a disk with the data of units is nearly full');
      onChange(disks.length === 0 ? undefined : disks);
      reported = disks;
    }
  });
}

async function findLowDisks(options: DataDiskWatchOptions): Promise<LowDataDisk[]> {
  const { unitData, measure = measureDisk } = options;
  const byDevice = new Map<number, LowDataDisk & { units: string[] }>();
  for (const [unit, sources] of [...unitData()].sort(([a], [b]) => (a < b ? -1 : 1))) {
    // One path is measured at a time, so that a hanging mount blocks only one of Node's threads.
    for (const path of sources.flatMap(pathsOf)) {
      // A directory does not exist before its unit's first start.
      const usage = await measure(path).catch(() => null);
      const lacks = usage && shortageOf(usage);
      if (!usage || !lacks) continue;
      const disk = byDevice.get(usage.device) ?? { path, lacks, units: [] };
      if (disk.units.length < most.units && !disk.units.includes(unit)) disk.units.push(unit);
      byDevice.set(usage.device, disk);
    }
  }
  return [...byDevice.values()].slice(0, most.disks);
}

function pathsOf(source: string): string[] {
  return source.startsWith('/') ? [source] : volumeRoots.map((root) => `${root}/${source}/_data`);
}

async function measureDisk(path: string): Promise<Usage & { device: number }> {
  return Object.assign(await statfs(path), { device: (await stat(path)).dev });
}

/** File systems that do not count blocks or inodes report 0 of them, and so are never low. */
function shortageOf({ bsize, blocks, bfree, bavail, files, ffree }: Usage): string | null {
  // Like df(1), this leaves out the blocks that are reserved for root.
  const usable = blocks - bfree + bavail;
  if (bavail < usable * low.share && bavail * bsize < low.bytes) return 'space';
  return ffree < Math.min(files * low.share, low.inodes) ? 'inodes' : null;
}
