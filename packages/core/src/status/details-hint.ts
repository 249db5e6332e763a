import type { ClusterProblem } from './finding.ts';

/**
 * Suggests a command that shows details of a problem, in place of the link on the web page. It is
 * empty if there is none.
 */
export function detailsHintOf(
  { code, units = [], example }: Pick<ClusterProblem, 'code' | 'units' | 'example'>,
  machineArgument: (id: string) => string,
): string {
  if (code === 'unit-pending')
    return `See all reasons: musterctl explain ${forShell(units[0] ?? '')}`;
  if (example === undefined || (code === 'unit-refused' && !example.hasFailedOnce)) return '';
  const machine = machineArgument(example.machine);
  return `Read its log: musterctl journal --machine ${machine} ${forShell(example.unit)}`;
}

/** Quotes a unit name if it has a backslash, its only character that is special to a shell. */
export const forShell = (unit: string): string => (unit.includes('\\') ? `'${unit}'` : unit);
