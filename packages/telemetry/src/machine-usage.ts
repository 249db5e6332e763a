import { readFileSync, statfsSync } from 'node:fs';
import { tryOrNull } from '@muster/core/runtime/errors';
import { groupBy } from '@muster/core/runtime/group-by';

export interface DiskUsage {
  readonly path: string;
  readonly usedBytes: number;
  readonly sizeBytes: number;
}

const ticksPerSecond = 100;
/** Only local file systems are measured, because statfs(2) can hang on a network mount. */
const localTypes = /^(?:ext[234]|xfs|btrfs|f2fs|zfs|bcachefs)$/;

/** Reads the CPU time since the boot, and the memory that the kernel cannot reclaim. */
export function readMachineCounters(root: string) {
  const [total = ''] = readFileSync(`${root}/proc/stat`, 'utf8').split('\n', 1);
  const [, user, nice, system, , , irq, softirq] = total.split(/ +/);
  const ticks = [user, nice, system, irq, softirq].reduce((sum, each) => sum + Number(each), 0);
  const meminfo = readFileSync(`${root}/proc/meminfo`, 'utf8');
  const kib = (name: string) => Number(new RegExp(`^${name}: *(\\d+)`, 'm').exec(meminfo)?.[1]);
  return {
    cpuSeconds: ticks / ticksPerSecond,
    memoryBytes: Math.max(0, kib('MemTotal') - kib('MemAvailable')) * 1024,
  };
}

/** Measures each writable disk once, under its shortest path. Images of `DiskMax=` are left out. */
export function readDiskUsage(root: string): DiskUsage[] {
  const mounts = readFileSync(`${root}/proc/1/mounts`, 'utf8')
    .split('\n')
    .flatMap((line) => {
      const [device = '', path = '', type = '', options = ''] = line.split(' ');
      const isDisk = localTypes.test(type) && !device.startsWith('/dev/loop');
      if (path !== '/' && !(isDisk && options.startsWith('rw'))) return [];
      return { device, path: path.replaceAll('\\040', ' ') };
    })
    .sort((a, b) => a.path.length - b.path.length);
  return [...groupBy(mounts, ({ device }) => device).values()].flatMap(([{ path }]) => {
    const stats = tryOrNull(() => statfsSync(root + path));
    if (stats === null || stats.blocks === 0) return [];
    const usedBytes = (stats.blocks - stats.bfree) * stats.bsize;
    // Like df(1), this leaves out the blocks that are reserved for root.
    return { path, usedBytes, sizeBytes: usedBytes + stats.bavail * stats.bsize };
  });
}
