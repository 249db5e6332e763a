import { detailsHintOf } from '@muster/core/status/details-hint';
import { escapeControls } from '@muster/core/text/printable';
import type { ClusterProblemsBody } from '@muster/protocol/bodies';
import { hostNameOf, withMachineLabels } from './machine-label.ts';

type ClusterProblem = ClusterProblemsBody['causes'][number];

/** The log lines to print below each problem, by its key. */
export type ProblemLogs = ReadonlyMap<string, readonly string[]>;

const maxHeadlines = 3;

/** Formats the problems at the end of `musterctl status`, which the web page also shows. */
export function clusterProblemLines(
  { causes, total }: Pick<ClusterProblemsBody, 'causes' | 'total'>,
  logs: ProblemLogs = new Map(),
): string[] {
  if (total === 0) return [];
  const lines = withoutConsequences(causes).flatMap((problem) =>
    linesOf(problem, logs.get(problem.key) ?? []),
  );
  const more = total === causes.length ? [] : [`    and ${total - causes.length} more`];
  return ['  What is wrong:', ...lines.map(escapeControls), ...more];
}

/** Returns the titles of the first problems, with which `musterctl status` begins. */
export function problemHeadlines(problems: readonly ClusterProblem[]): string[] {
  return withoutConsequences(problems)
    .slice(0, maxHeadlines)
    .map(({ title }) => escapeControls(`  Problem: ${withMachineLabels(title)}`));
}

/** Leaves out the problems that follow from another one in the list. */
export function withoutConsequences(problems: readonly ClusterProblem[]): ClusterProblem[] {
  return problems.filter(({ partOf }) => !problems.some(({ key }) => key === partOf));
}

/** Replaces machine ids by host names. Other ids stay whole, so that commands can be copied. */
export function withMachineArguments(text: string): string {
  return withMachineLabels(text, (id) => hostNameOf(id) ?? id);
}

function linesOf(problem: ClusterProblem, log: readonly string[]): string[] {
  const { title, why, remedy = '' } = problem;
  const hint = detailsHintOf(problem, (id) => hostNameOf(id) ?? id.slice(0, 8));
  const details = [withMachineLabels(why), ...log, hint, withMachineArguments(remedy)];
  const lines = details.flatMap((text) => text.split('\n')).filter(Boolean);
  return [`    ${withMachineLabels(title)}`, ...lines.map((line) => `      ${line}`)];
}
