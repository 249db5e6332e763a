import { statfs } from 'node:fs/promises';
import { cpus, totalmem } from 'node:os';
import type { ResourceAmount, Capacity } from '@muster/core';
import { readFileIfPresent } from '../state-files/atomic-file.ts';
import type { Config } from '../config/config-model.ts';

/**
 * Returns the resources of this machine, and how much of them is reserved for other things than
 * units. Values that cannot be determined are omitted.
 */
export async function readCapacity({
  machine,
  state,
}: Pick<Config, 'machine' | 'state'>): Promise<Capacity> {
  const [diskBytes, cpuList] = await Promise.all([
    readDiskBytes(state),
    readFileIfPresent('/sys/devices/system/cpu/online'),
  ]);
  const memoryBytes = totalmem();
  const { milliCpus, memory, disk } = machine.reserve;
  return {
    cpus: cpus().length,
    memoryBytes,
    ...(diskBytes === null ? {} : { diskBytes }),
    ...(machine.tasks === null ? {} : { tasks: machine.tasks }),
    ...(cpuList === null ? {} : { cpuList: cpuList.trim() }),
    reserved: {
      cpus: milliCpus / 1000,
      memoryBytes: memory === null ? defaultMemory(memoryBytes) : amountOf(memory, memoryBytes),
      diskBytes: diskBytes === null ? 0 : amountOf(disk, diskBytes),
    },
  };
}

/** Returns null if the file system does not report its size. */
async function readDiskBytes(directory: string): Promise<number | null> {
  try {
    const { blocks, bsize } = await statfs(directory);
    return blocks > 0 ? blocks * bsize : null;
  } catch {
    return null;
  }
}

function defaultMemory(all: number): number {
  return Math.min(1024 ** 3, Math.floor(all / 10));
}

/** Converts an absolute or relative amount to a number, which is capped at the total `all`. */
function amountOf(amount: ResourceAmount, all: number): number {
  if (amount.type === 'count') return Math.min(all, amount.count);
  return Math.floor((all * amount.permyriad) / 10_000);
}
