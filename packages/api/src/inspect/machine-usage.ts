import type { ControlContext } from '@muster/control/common/context';
import type { UnitUsage } from '@muster/core/interfaces/inspector';
import type { MachineUsageBody } from '@muster/protocol/bodies';
import type { HttpExchange } from '../http/exchange.ts';

/** CPU usage is the difference between two measurements that are this far apart. */
const sampleMs = 500;

export async function serveLocalUsage(
  { signal }: HttpExchange,
  { inspector, clock, self, ownUnits = () => [] }: ControlContext,
): Promise<MachineUsageBody> {
  // The kernel also counts the units in a slice as usage of the slice.
  const units = ownUnits().filter((name) => !name.endsWith('.slice'));
  const before = await inspector.use(units);
  const from = clock.monotonic();
  await clock.sleep(sampleMs, signal);
  const after = await inspector.use(units);
  const ms = clock.monotonic() - from;
  return { machine: self.machineId, ...totalUsage(before, after, ms) };
}

/** Sums up the usage of all units. A value is null when the kernel measures it for none of them. */
export function totalUsage(
  before: readonly UnitUsage[],
  after: readonly UnitUsage[],
  ms: number,
): Omit<MachineUsageBody, 'machine'> {
  const earlier = new Map(before.map(({ unit, cpuNs }) => [unit, cpuNs]));
  const spentNs = after.map(({ unit, cpuNs }) => {
    const then = earlier.get(unit) ?? null;
    // The counter of a unit that was restarted in between has begun at 0 again.
    return cpuNs === null || then === null ? null : Math.max(0, cpuNs - then);
  });
  const ns = sumOfKnown(spentNs);
  return {
    memoryBytes: sumOfKnown(after.map(({ memoryBytes }) => memoryBytes)),
    cpus: ns === null || ms <= 0 ? null : ns / (ms * 1e6),
    tasks: sumOfKnown(after.map(({ tasks }) => tasks)),
  };
}

/** Returns null when no amount is known. */
function sumOfKnown(amounts: readonly (number | null)[]): number | null {
  const known = amounts.filter((amount) => amount !== null);
  return known.length === 0 ? null : known.reduce((sum, amount) => sum + amount, 0);
}
