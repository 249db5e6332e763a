import type { Machine, RebootTask } from '@muster/core';
import type { RebootContext } from './context.ts';

const dayMs = 24 * 3_600_000;
const maxFutileReboots = 3;

export const loopProblem = `it was rebooted ${maxFutileReboots} times within a day, without a new version of the system or the kernel`;

/**
 * Records a finished update reboot that changed neither the OS nor the kernel version. Returns null
 * for any other reboot.
 */
export function countFutileReboot(
  { model, at }: RebootContext,
  task: RebootTask,
  { id, system }: Machine,
): { readonly futileReboots: readonly number[]; readonly isLooping: boolean } | null {
  if (task.isUpdate !== true || task.state === 'checking') return null;
  if (system?.version !== task.version || system?.kernel !== task.kernel) return null;
  const before = model.snapshot.maintenance.get(id)?.futileReboots ?? [];
  const recent = before.filter((each) => at - each < dayMs);
  const futileReboots = [...recent, at].slice(-maxFutileReboots);
  return { futileReboots, isLooping: futileReboots.length === maxFutileReboots };
}
