import type { OngoingAlert } from '@muster/core/model/notify';
import type { ServerSurvey } from '@muster/core/recovery/servers';
import type { ClusterProblem } from '@muster/core/status/finding';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { nextStepsOf } from './next-steps.ts';

/** The subject of an alert: a machine, a template or anything else that has a problem. */
export interface AlertSubject extends OngoingAlert {
  readonly why: string;
  readonly remedy: string;
  readonly down: readonly string[];
  readonly recovery?: readonly string[];
  /** True if the problem is expected, as while its machines reboot. The alert neither begins nor ends. */
  readonly isExcused: boolean;
  /** Replaces the setting of how long a problem must last, for one that does not pass by itself. */
  readonly afterMs?: number;
  /** The units that wait for a lost machine. */
  readonly blockedUnits: readonly string[];
}

/**
 * Only these problems share the alert key `machine/ID`. Otherwise an open alert about a minor
 * problem would suppress the alert that the machine is lost.
 */
const lostMachineCodes = new Set(['machine-absent', 'server-down', 'server-address']);
const maxLength = { title: 200, why: 500 };
const maxCommands = 8;

/**
 * Merges problems about the same thing into one subject, which gets the texts of the first that is
 * no consequence.
 * @param names - validated host names, by machine id
 * @param isCovered - whether another alert takes the place of the problem's own
 * @param downAmong - returns the services among some units that are down
 */
export function groupProblemsBySubject(
  problems: readonly ClusterProblem[],
  names: ReadonlyMap<string, string>,
  isExcused: (machine: string, code: string) => boolean,
  isCovered: (problem: ClusterProblem) => boolean = () => false,
  downAmong: (units: readonly string[]) => readonly string[] = () => [],
): ReadonlyMap<string, AlertSubject> {
  const named = (text: string): string =>
    text.replaceAll(/\b[\da-f]{32}\b/g, (id) => names.get(id) ?? id);
  const subjects = new Map<string, AlertSubject>();
  // A consequence still gets its own alert, as the alert about its cause may be weeks old.
  const isConsequence = ({ partOf }: ClusterProblem): number => Number(partOf !== undefined);
  for (const problem of problems.toSorted((a, b) => isConsequence(a) - isConsequence(b))) {
    const { code, machines = [], units = [] } = problem;
    const key = keyOf(problem);
    // Skip `notify-failing`: that alert could only be delivered once it is no longer true.
    if (code === 'notify-failing' || subjects.get(key)?.isExcused === false) continue;
    const recovery = key.startsWith('machine/')
      ? recoveryOf(key, problems)
      : ownRecoveryOf(problem);
    subjects.set(key, {
      key,
      code,
      // Replace characters that chat programs could turn into links or mentions.
      title: named(problem.title)
        .replaceAll(/[^\w .,:@*/\\'()[\]-]/g, '?')
        .slice(0, maxLength.title),
      why: named(problem.why).slice(0, maxLength.why),
      remedy: nextStepsOf(withServerSteps(problem, problems), names),
      down: downAmong(units),
      ...(recovery.length > 0 && { recovery }),
      isExcused:
        isCovered(problem) ||
        (code === 'files-few-copies' && problem.partOf !== undefined) ||
        (machines.length > 0 && machines.every((machine) => isExcused(machine, code))),
      blockedUnits: code === 'machine-absent' ? units : [],
    });
  }
  return subjects;
}

/** `status` says how to replace a server only after the restore of its data, but no alert follows then. */
function withServerSteps(problem: ClusterProblem, all: readonly ClusterProblem[]): ClusterProblem {
  if (problem.code !== 'machine-absent') return problem;
  const server = all.find(({ code, partOf }) => code === 'server-down' && partOf === problem.key);
  const steps = (server?.recovery ?? [])
    .filter((line) => !line.startsWith('#') && !problem.remedy.includes(line))
    .map((command) => `After that, and only if it is lost for good: ${command}`);
  return { ...problem, remedy: [problem.remedy, ...steps].join('\n') };
}

function ownRecoveryOf({ code, recovery = [] }: ClusterProblem): readonly string[] {
  return code === 'packages-stopped' ? recovery : [];
}

/** Problems are sorted from general to specific, but users need their data before a new server. */
function recoveryOf(key: string, problems: readonly ClusterProblem[]): string[] {
  return problems
    .filter((problem) => problem.recovery !== undefined && keyOf(problem) === key)
    .toReversed()
    .flatMap(({ recovery = [] }) =>
      recovery.length > maxCommands ? ['musterctl status'] : recovery,
    );
}

function keyOf({
  code,
  key,
  units: [unit] = [],
  machines: [machine] = [],
}: ClusterProblem): string {
  if (machine !== undefined && lostMachineCodes.has(code)) return `machine/${machine}`;
  if (unit !== undefined && /^(unit|job)-/.test(code)) return `unit/${templateOf(unit) ?? unit}`;
  return key.replaceAll(' ', '/');
}

/** Servers' own names are untrusted. Using ids instead puts only validated names into titles. */
export function replaceServerNamesWithIds(survey: ServerSurvey): ServerSurvey {
  const servers = survey.servers.map((server) => ({
    ...server,
    name: server.machine ?? server.address,
    health: server.health && { ...server.health, hostname: server.health.machine },
  }));
  return { ...survey, servers };
}
