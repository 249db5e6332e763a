import { describeTraffic, sumTrafficByMinute } from '@muster/core/model/traffic';
import { escapeControls } from '@muster/core/text/printable';
import { pluralize } from '@muster/core/text/quantities';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { dataBackupLines } from '@muster/cli-base/output/backup-lines';
import { leftDataLines } from '@muster/cli-base/output/left-data';
import { clusterProblemLines, withoutConsequences } from '@muster/cli-base/output/problem-lines';
import type { ProblemLogs } from '@muster/cli-base/output/problem-lines';
import { labelAndEscape, machineCell, machineLabeler } from '@muster/cli-base/output/machine-label';
import { formatTable } from '@muster/cli-base/output/table';
import { ageText } from '@muster/cli-base/output/time-text';
import { fetchProblemLogs } from '@muster/cli-base/progress/problem-logs';
import { attemptOutputLines, withAdviceForSync } from './attempt-lines.ts';
import { FailureLogCache } from './failure-logs.ts';
import type { ProjectStatus, UnitGroupStatus } from './project-status.ts';
import { projectUrlLine } from './project-urls.ts';
import { machineNameOrCount, rolloutSummaryLines } from './rollout-lines.ts';
import type { RolloutFormatOptions } from './rollout-lines.ts';
import { missingTrafficNotes } from './route-traffic.ts';

/** These limits keep a large project on one screen. */
const most = { urls: 4, units: 10, causes: 3 };

/** Prints the output of `status PROJECT`, and the log of the first unit that its deploy broke. */
export async function printProjectStatus(
  { terminal, connect }: CommandContext,
  status: ProjectStatus,
): Promise<void> {
  const style = { hasColour: terminal.hasColour, now: Date.now() };
  const { rollout } = status;
  const units = rollout.units.filter(({ failure }) => failure !== undefined).slice(0, 1);
  const others = withoutConsequences(status.causes)
    .slice(0, most.causes)
    .filter(({ example }) => example?.unit !== units[0]?.unit);
  const problemLogs = await fetchProblemLogs(connect(), others);
  terminal.print(projectStatusLines(status, problemLogs, style).join('\n'));
  const logs = new FailureLogCache(connect());
  const log = await logs.report({ ...rollout, units }, machineLabeler([]));
  if (log.length > 0) terminal.print(['', ...log].join('\n'));
  for (const line of await attemptOutputLines(connect(), rollout.attempt)) terminal.print(line);
}

function projectStatusLines(
  status: ProjectStatus,
  logs: ProblemLogs,
  style: RolloutFormatOptions,
): string[] {
  const { project, rollout, urls, units, timers, otherCauses } = status;
  const causes = withoutConsequences(status.causes).map((each) => withAdviceForSync(each, rollout));
  // A healthy timer needs no row, because the row of its job has the next run.
  const shown = units
    .filter(({ name, isHealthy }) => !isHealthy || !timers.some(({ unit }) => unit === name))
    .sort((a, b) => Number(a.isHealthy) - Number(b.isHealthy));
  const rows = shown.slice(0, most.units).map((group) => {
    const timer = timers.find(({ activates }) => activates === group.name);
    const text = escapeControls(stateText(group, timer, style.now));
    return [
      escapeControls(group.name),
      machineNameOrCount(group.machines, machineCell) ?? '-',
      group.isHealthy ? text : ({ text, colour: 'red' } as const),
    ];
  });
  const more = (count: number, command: string): string[] =>
    count > 0 ? [`  and ${count} more: musterctl ${command}`] : [];
  const problems = [
    ...clusterProblemLines({ causes: causes.slice(0, most.causes), total: causes.length }, logs),
    ...(otherCauses === 0
      ? []
      : [`  The cluster has ${pluralize(otherCauses, 'other problem')}: musterctl status`]),
  ];
  return [
    ...rolloutSummaryLines(rollout, style.now),
    ...(units.every(({ isHealthy }) => isHealthy) ? [] : ['  Health: some units are not healthy']),
    ...urls.slice(0, most.urls).map(projectUrlLine),
    ...more(urls.length - most.urls, 'routes'),
    ...trafficLines(status),
    ...dataBackupLines(status.dataBackups, style.now),
    ...leftDataLines(status.leftData, style.now),
    '',
    ...formatTable(['UNIT', 'MACHINE', 'STATE'], rows, style.hasColour),
    ...more(shown.length - most.units, `list-units ${project}`),
    ...(problems.length === 0 ? [] : ['', ...problems]),
  ];
}

function trafficLines({ traffic }: ProjectStatus): string[] {
  const [minute] = sumTrafficByMinute(traffic?.routes ?? []);
  const lines = minute === undefined ? [] : [`Traffic: ${describeTraffic(minute)}`];
  return [...lines, ...missingTrafficNotes(traffic)].map((line) => `  ${labelAndEscape(line)}`);
}

/** Returns a text such as `2/3 healthy, 1 failed`, or for a job its last and next run. */
export function stateText(
  { conditions, since }: UnitGroupStatus,
  timer: ProjectStatus['timers'][number] | undefined,
  now: number,
): string {
  const counts = Object.entries(conditions);
  const total = counts.reduce((sum, [, count]) => sum + count, 0);
  if (total === 0) return 'no instances';
  if (timer !== undefined && conditions['pending'] === undefined) {
    const { run, next } = timer;
    const last = run && `last run ${ageText(run.at, now)} ago: ${run.failure ?? run.result}`;
    return `${last ?? 'no run yet'}${next === null ? '' : `; next in ${ageText(now, next)}`}`;
  }
  if (conditions['finished'] === total) return `finished ${ageText(since, now)} ago`;
  if (conditions['idle'] === total)
    return total === 1 ? 'loaded, not running' : `${total} loaded, not running`;
  const others = counts
    .filter(([condition]) => condition !== 'up')
    .map(([condition, count]) => `${count} ${condition === 'idle' ? 'stopped' : condition}`);
  return [`${conditions['up'] ?? 0}/${total} healthy`, ...others].join(', ');
}
