import type { CgroupCounters } from '../model/usage.ts';

/** Returns the counters of a unit of which everything is measured. */
export function countersOf(unit: string, changes: Partial<CgroupCounters> = {}): CgroupCounters {
  return {
    unit,
    cpuSeconds: 1.5,
    memoryBytes: 212 * 2 ** 20,
    memoryMaxBytes: 512 * 2 ** 20,
    tasks: 11,
    readBytes: 4096,
    writtenBytes: 8192,
    oomKills: 0,
    ...changes,
  };
}
