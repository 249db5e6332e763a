import { statfs } from 'node:fs/promises';
import { cpus, totalmem } from 'node:os';
import type { Capacity } from '@muster/core/model/machine';
import type { ResourceAmount } from '@muster/core/text/quantities';
import { readFileIfPresent } from '../state-files/atomic-file.ts';
import type { Config } from '../config/config-model.ts';

/**
 * Returns the resources of this machine, and how much of them is reserved for other things than
 * units. Values that cannot be determined are omitted.
 */
export async function readCapacity(config: Pick<Config, 'machine' | 'state'>): Promise<Capacity> {
  const { machine, state } = config;
  const [diskBytes, cpuList] = await Promise.all([
    readDiskBytes(state),
    readFileIfPresent('/sys/devices/system/cpu/online'),
  ]);
  const memoryBytes = totalmem();
  const defaultMemory = Math.min(1024 ** 3, Math.floor(memoryBytes / 10));
  const { milliCpus, memory, disk } = machine.reserve;
  return {
    cpus: cpus().length,
    memoryBytes,
    ...(diskBytes === null ? {} : { diskBytes }),
    ...(machine.tasks === null ? {} : { tasks: machine.tasks }),
    ...(cpuList === null ? {} : { cpuList: cpuList.trim() }),
    reserved: {
      cpus: milliCpus / 1000,
      memoryBytes: memory === null ? defaultMemory : amountOf(memory, memoryBytes),
      diskBytes: diskBytes === null ? 0 : amountOf(disk, diskBytes),
    },
  };
}

/** Returns null if the file system does not report its size. */
async function readDiskBytes(directory: string): Promise<number | null> {
  const stats = await statfs(directory).catch(() => null);
  return stats !== null && stats.blocks > 0 ? stats.blocks * stats.bsize : null;
}

/** Converts an absolute or relative amount to a number, which is capped at the total `all`. */
function amountOf(amount: ResourceAmount, all: number): number {
  if (amount.type === 'count') return Math.min(all, amount.count);
  return Math.floor((all * amount.permyriad) / 10_000);
}
