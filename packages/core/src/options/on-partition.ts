import { onPartitionPolicies } from '../model/assignment.ts';
import type { OnPartition } from '../model/assignment.ts';
import { parseUnitName } from '../unit-file/unit-name.ts';

/**
 * Types that are certainly gone when systemd has stopped them and their processes are dead. A mount
 * that is in use, for example, stays.
 */
const stoppable: ReadonlySet<string> = new Set(['service', 'socket', 'timer', 'path']);

/** Parses `OnPartition=`. `value` is null if the unit does not have the option. */
export function readOnPartition(
  value: string | null,
  unit: string,
): { onPartition: OnPartition; problems: string[] } {
  const onPartition = onPartitionPolicies.find((known) => known === value) ?? 'keep';
  const { type } = parseUnitName(unit);
  const problems: string[] = [];
  if (value !== null && value !== onPartition) {
    problems.push(`OnPartition=${value} is neither keep nor stop`);
  }
  if (onPartition === 'keep' || stoppable.has(type)) return { onPartition, problems };
  const problem = `OnPartition=stop is not possible for a .${type}: only a service, socket, timer or path is certainly gone when it was stopped`;
  return { onPartition, problems: [problem] };
}
