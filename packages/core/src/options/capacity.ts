import type { Capacity } from '../model/machine.ts';
import type { ResourceNeed, ResourceKind } from './resources.ts';

/** Resources in bytes, thousandths of a CPU, and tasks. Whole numbers keep the sums exact. */
export type ResourceAmounts = Readonly<Record<ResourceKind, number>>;

/** Returns the total resources of a machine. Infinity stands for an unknown amount. */
export function capacityOf({ cpus, memoryBytes, diskBytes, tasks }: Capacity): ResourceAmounts {
  return {
    memory: memoryBytes,
    cpu: Math.floor(cpus * 1000),
    disk: diskBytes ?? Infinity,
    tasks: tasks ?? Infinity,
  };
}

/**
 * Returns what all units of a machine can have together: its capacity without the reserved part.
 */
export function allocatableOf(capacity: Capacity): ResourceAmounts {
  const { memory, cpu, disk, tasks } = capacityOf(capacity);
  const { reserved } = capacity;
  const left = (all: number, kept: number | undefined): number => Math.max(0, all - (kept ?? 0));
  return {
    memory: left(memory, reserved?.memoryBytes),
    cpu: left(cpu, reserved && Math.round(reserved.cpus * 1000)),
    disk: left(disk, reserved?.diskBytes),
    tasks,
  };
}

/**
 * Returns how much a unit needs on one machine, where a percentage depends on the machine's size.
 * @param total - the machine's capacity; if it is not known, the need counts as 0
 */
export function resourceNeedOnMachine(
  total: ResourceAmounts,
  { kind, amount }: ResourceNeed,
): number {
  if (total[kind] === Infinity) return 0;
  if (amount.type === 'count') return amount.count;
  return Math.floor((total[kind] * amount.permyriad) / 10_000);
}

/**
 * Returns what should stay free on a disk of this size. The reserve is meant for the disk of the
 * state directory, so a smaller disk keeps only the same share.
 */
export function reserveOfDisk(
  { diskBytes, reserved }: Pick<Capacity, 'diskBytes' | 'reserved'>,
  bytes: number,
): number {
  const share = Math.min(1, bytes / (diskBytes ?? bytes));
  return Math.round((reserved?.diskBytes ?? 0) * share);
}
