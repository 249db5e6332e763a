import { detailsHintOf } from '@muster/core/status/details-hint';
import type { ClusterProblem } from '@muster/core/status/finding';

/** The steps of one alert fit into the shortest message, with its title and packages. */
const maxLength = 1100;

export const statusStep = 'See all steps: musterctl status';

/**
 * Returns the steps that `status` prints below a problem, without the lines of its log.
 * @param names - validated host names, by machine id
 */
export function nextStepsOf(problem: ClusterProblem, names: ReadonlyMap<string, string>): string {
  const nameOf = (id: string): string => names.get(id) ?? id;
  // Commands keep the ids, because another machine may have the name when somebody runs them.
  const steps = problem.remedy
    .split('\n')
    .map((line) => line.replaceAll(/(?<!musterctl .*)\b[\da-f]{32}\b/g, nameOf));
  const lines = [detailsHintOf(problem, (id) => id.slice(0, 8)), ...steps].filter(Boolean);
  // Only whole lines are left out, so that no command is cut or loses its warning.
  let length = 0;
  const kept = lines.filter((line) => (length += line.length + 1) <= maxLength);
  return (kept.length > 0 && kept.length === lines.length ? kept : [...kept, statusStep]).join(
    '\n',
  );
}
