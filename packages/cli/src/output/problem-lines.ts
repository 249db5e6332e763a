import { escapeControls } from '@muster/core';
import type { ClusterProblemsBody } from '@muster/protocol';
import { withMachineLabels } from './machine-label.ts';

type ClusterProblem = ClusterProblemsBody['causes'][number];

/** The log lines to print below each problem, by its key. */
export type ProblemLogs = ReadonlyMap<string, readonly string[]>;

/** Problems whose reason is omitted here, because `musterctl status` prints it further up. */
const explainedAbove = new Set([
  'no-leader',
  'brake-on',
  'records-corrupt',
  'rebalance-failed',
  'rollout-stuck',
]);

/** Formats the problems at the end of `musterctl status`, which the web page also shows. */
export function clusterProblemLines(
  { causes, total }: Pick<ClusterProblemsBody, 'causes' | 'total'>,
  logs: ProblemLogs,
): string[] {
  if (total === 0) return [];
  const lines = causes.flatMap((problem) => linesOf(problem, logs.get(problem.key) ?? []));
  const more = total === causes.length ? [] : [`    and ${total - causes.length} more`];
  return ['  What is wrong:', ...lines.map(escapeControls), ...more];
}

function linesOf(problem: ClusterProblem, log: readonly string[]): string[] {
  const { code, title, why, remedy = '' } = problem;
  // The remedy keeps full machine ids, so that its command can be copied and run.
  const details = [
    explainedAbove.has(code) ? '' : withMachineLabels(why),
    ...log,
    hintOf(problem),
    remedy,
  ];
  const lines = details.flatMap((text) => text.split('\n')).filter(Boolean);
  return [`    ${withMachineLabels(title)}`, ...lines.map((line) => `      ${line}`)];
}

/** Suggests a command that shows details of a problem, in place of the link on the web page. */
function hintOf({ code, units, example }: ClusterProblem): string {
  if (code === 'unit-pending')
    return `See all reasons: musterctl explain ${forShell(units[0] ?? '')}`;
  if (example === undefined || code === 'unit-refused') return '';
  return `Read its log: musterctl journal --machine ${example.machine.slice(0, 8)} ${forShell(example.unit)}`;
}

/** Quotes a unit name if it has a backslash, its only character that is special to a shell. */
const forShell = (unit: string): string => (unit.includes('\\') ? `'${unit}'` : unit);
