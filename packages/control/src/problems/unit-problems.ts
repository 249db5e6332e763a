import { currentFileOf } from '@muster/core/data/directories';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PendingUnit } from '@muster/core/interfaces/explainer';
import { formatUnitFailure } from '@muster/core/model/exit-status';
import { dataMoveHelperPrefix } from '@muster/core/model/pin';
import { hasTimerRunFailed } from '@muster/core/model/timer';
import type { UnitState } from '@muster/core/model/unit-state';
import { groupBy } from '@muster/core/runtime/group-by';
import type { NonEmptyArray } from '@muster/core/runtime/group-by';
import { isServing } from '@muster/core/status/condition';
import { forShell } from '@muster/core/status/details-hint';
import {
  explainFailure,
  describeFailedOutcome,
  failureStatusText,
  needsAttention,
} from '@muster/core/status/failure-phrases';
import type { CopyStateWithCondition } from '@muster/core/status/finding';
import { cannotExecuteProgram, missingProgramOf } from '@muster/core/status/missing-program';
import { countServing, isWantedService, serviceOf } from '@muster/core/status/service-impact';
import { shortList } from '@muster/core/text/first-few';
import { decisiveTimerRuns, wasStoppedSince } from '@muster/core/unit-facts/timer-history';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { optionValues } from '@muster/core/unit-file/parser';
import { templateOrName, templateOf } from '@muster/core/unit-file/unit-name';
import { explainedBackupJobs } from './data-backup-problems.ts';
import { failedRestoreAdvice } from './data-operation-problems.ts';
import type { ProblemFinder } from './finder.ts';
import { slowMachineRemedy } from './leader-problems.ts';

/** The verb in the title of each condition's finding. */
const verbs = {
  failed: ['has failed', 'have failed'],
  flapping: ['keeps crashing', 'keep crashing'],
  unhealthy: ['is unhealthy', 'are unhealthy'],
  restarting: ['waits for a restart', 'wait for a restart'],
  ended: ['has ended', 'have ended'],
  unknown: ['has an unknown result', 'have an unknown result'],
} as const;

const correctCause = 'Correct the cause that its log shows.';
const remedies = {
  failed: correctCause,
  flapping: `${correctCause} If it has recovered, this problem ends within 10 minutes.`,
  unhealthy: 'Correct the cause that its log shows, or its Check= if that is wrong.',
  restarting: correctCause,
  ended: 'If it is a job, give it Type=oneshot. Otherwise correct the cause that its log shows.',
  unknown: 'See in its log whether it has done its work, before you run it again.',
  refused: 'Correct its unit file, or provide what the machine lacks.',
};

/**
 * Creates a finder for the copies in one condition. Instances that fail alike share a finding.
 * @param isRefused - whether to take the copies that muster refuses, instead of all others
 */
export function conditionProblemFinder(
  condition: keyof typeof verbs,
  { isRefused = false } = {},
): ProblemFinder {
  const isMeantIn = (snapshot: ClusterSnapshot) => {
    const explained = isRefused ? [] : explainedBackupJobs(snapshot);
    return (copy: CopyStateWithCondition): boolean =>
      copy.condition === condition &&
      needsAttention(copy) &&
      !isFenced(copy) &&
      (copy.problem !== null) === isRefused &&
      !explained.includes(copy.unit);
  };
  return ({ snapshot, copies, now }) =>
    alike(copies.filter(isMeantIn(snapshot)), failureKind).map(([subject, group]) => {
      const [first] = group;
      const { unit, machine } = first;
      const state = snapshot.states.get(unit)?.get(machine);
      const invocationId = state?.invocationId;
      // The agent refuses a job with `Once=yes` after its run has failed.
      const hasFailedOnce = isRefused && state?.mark?.stage === 'failed';
      const hasGivenUp =
        condition === 'failed' && !isRefused && state?.result === 'start-limit-hit';
      const units = [...new Set(group.map((copy) => copy.unit))];
      const machines = [...new Set(group.map((copy) => copy.machine))];
      // The start of the problem is unknown for these conditions: each restart resets `since`, and
      // a state does not record when its health check began to fail.
      const isUndated = ['flapping', 'restarting', 'unhealthy'].includes(condition);
      return {
        subject,
        title: `${clause(unit, units.length, verbs[condition])} on ${shortList(machines, 2)}${serviceOutcome(snapshot, group)}`,
        why: explainFailure(first) ?? '',
        remedy: remedies[isRefused ? 'refused' : condition],
        ...(condition === 'flapping' && {
          why: `It is down after each crash, until it is restarted. That has happened ${first.flapping} times in 10 minutes.`,
        }),
        ...(hasGivenUp && {
          remedy: `${correctCause}\nIf it stays down after that: musterctl restart ${forShell(unit)}`,
        }),
        ...failedRestoreAdvice(snapshot, unit, now),
        ...(hasFailedOnce && failedOnceTexts(state)),
        ...(state && cannotExecuteProgram(state) && { remedy: programRemedy(snapshot, state) }),
        // Java ends with 128 + SIGTERM after an orderly stop.
        ...(first.exit?.status === 143 && {
          remedy:
            'If it ends like this when it is stopped, add SuccessExitStatus=143 to [Service].',
        }),
        units,
        machines,
        since: isUndated ? null : group.reduce((at, { since }) => Math.min(at, since), Infinity),
        example: {
          unit,
          machine,
          since: first.since,
          ...(invocationId && { invocationId }),
          ...(hasFailedOnce && { hasFailedOnce }),
        },
      };
    });
}

function isFenced(copy: CopyStateWithCondition): boolean {
  return copy.condition === 'restarting' && copy.isFenced === true;
}

export const findFencedUnits: ProblemFinder = ({ copies }) =>
  [...groupBy(copies.filter(isFenced), ({ machine }) => machine)].map(([machine, group]) => {
    const units = group.map(({ unit }) => unit);
    return {
      subject: machine,
      title: `muster has stopped ${shortList(units, 2)} on ${machine}, which could not renew its lease in time`,
      why: 'Such a unit must never run twice, so it runs only while its machine has a lease. It starts again by itself.',
      remedy: slowMachineRemedy,
      units,
      machines: [machine],
      since: group[0].since,
    };
  });

function failedOnceTexts(state: UnitState) {
  const status = failureStatusText(state);
  return {
    why: `The job has ended with an error${status === null ? '' : ` (${status})`}. It has Once=yes, so it does not run again by itself. A rollback leaves the data as the job has left them.`,
    remedy: `If the cause was a variable or the data, correct that, and run the job again from its start: musterctl restart ${state.unit}`,
  };
}

/** Returns the end of a title, which says whether users still have the service of these copies. */
function serviceOutcome(
  snapshot: ClusterSnapshot,
  group: NonEmptyArray<CopyStateWithCondition>,
): string {
  const [{ unit, condition }] = group;
  if (!isWantedService(snapshot, unit)) return '';
  const own = group.filter((copy) => isServing(snapshot.states.get(copy.unit)?.get(copy.machine)));
  const others = countServing(snapshot, unit) - own.length;
  if (others > 0)
    return `, but ${others} other ${others === 1 ? 'instance is' : 'instances are'} up`;
  // A unit that keeps crashing is up at times, and an unhealthy one may still answer some clients.
  if (condition === 'flapping' || condition === 'unhealthy')
    return serviceOf(snapshot, unit) === unit ? '' : ', and no other instance is up';
  return own.length === 0 ? ', so the service is down' : '';
}

function programRemedy(snapshot: ClusterSnapshot, state: UnitState): string {
  const program = missingProgramOf(snapshot, state) ?? 'the program';
  const check = `Check that ${program} is installed and executable there`;
  // The job of a timer has to stay loaded.
  const isLaunched = snapshot.units.get(state.unit)?.desiredState === 'launched';
  // `start` does not repeat a job with `Once=yes`.
  const verb = unitFactsIn(snapshot, state.unit, state.hash).isOnce ? 'restart' : 'start';
  return isLaunched ? `${check}, then: musterctl ${verb} ${state.unit}` : `${check}.`;
}

function failureKind(copy: CopyStateWithCondition): string {
  const { unit, condition, problem, loadState, result, exit, check } = copy;
  if (condition === 'unhealthy') return check?.fault?.code ?? '';
  if (condition === 'flapping') return '';
  return problem?.replaceAll(unit, '').slice(0, 500) ?? `${loadState} ${result} ${exit?.status}`;
}

export const findNewlySkippedUnits: ProblemFinder = ({
  snapshot: { assignments, states },
  copies,
}) =>
  copies.flatMap(({ unit, machine, condition, since }) => {
    const state = condition === 'skipped' && states.get(unit)?.get(machine);
    if (!state || assignments.get(unit)?.get(machine)?.wasUp !== true) return [];
    const [title, why] = [`${unit} is skipped on ${machine}`, describeFailedOutcome(state)];
    const remedy = 'Restore what its condition asks for on that machine, and restart it.';
    return {
      subject: `${unit} ${machine}`,
      title,
      why,
      remedy,
      units: [unit],
      machines: [machine],
      since,
    };
  });

/** Finds unplaced units. Those that wait for an absent machine or a leader are reported there. */
export const findUnplacedUnits: ProblemFinder = ({ snapshot, pending }) => {
  if (snapshot.leader === null) return [];
  const refused = pending.filter(
    (each) => each.code !== 'placing' && absentMachineBlocking(snapshot, each) === null,
  );
  return alike(refused, ({ code }) => code).map(([subject, group]) => ({
    subject,
    title: `${clause(group[0].unit, group.length, ['has', 'have'])} no machine`,
    why: group[0].reason,
    remedy: 'Change what it asks for, or provide a machine that can take it.',
    units: group.map(({ unit }) => unit),
  }));
};

/** Returns the absent machine that has a pending unit or its data, or null if there is none. */
export function absentMachineBlocking(
  { pins }: ClusterSnapshot,
  pending: PendingUnit,
): string | null {
  const pin = pending.code === 'data-absent' ? pins.get(pending.unit) : undefined;
  return pin?.machine ?? pending.machine;
}

/** Groups items by their template and their kind. The largest group comes first. */
function alike<T extends { readonly unit: string }>(
  items: readonly T[],
  kindOf: (item: T) => string,
): [string, NonEmptyArray<T>][] {
  const groups = groupBy(items, (item) => `${templateOrName(item.unit)} ${kindOf(item)}`);
  return [...groups].sort(([, a], [, b]) => b.length - a.length);
}

type Verbs = readonly [one: string, several: string];

function clause(unit: string, units: number, [one, several]: Verbs): string {
  return units === 1 ? `${unit} ${one}` : `${units} instances of ${templateOf(unit)} ${several}`;
}

/** Finds failed runs of timer jobs that no unit state shows any more, as during the next run. */
export const findFailedTimerJobs: ProblemFinder = ({ snapshot, copies, now }) => {
  const timers = [...snapshot.units.keys()].filter((name) => name.endsWith('.timer'));
  if (timers.length === 0) return [];
  const shown = new Set(copies.filter(needsAttention).map(({ unit }) => unit));
  for (const job of explainedBackupJobs(snapshot)) shown.add(job);
  const failed = timers.sort().flatMap((timer) => {
    const unit = snapshot.units.get(timer);
    const run = decisiveTimerRuns(snapshot, timer, now).find(hasTimerRunFailed);
    if (unit?.desiredState !== 'launched' || run === undefined) return [];
    const { triggered, isDelay } = unitFactsIn(snapshot, timer, unit.hash);
    const job = triggered ?? timer;
    if (wasStoppedSince(snapshot.units.get(job), run)) return [];
    // A timer that only delays a start fires again on the next machine, so no run is lost.
    return shown.has(job) || (isDelay && run.result === 'unknown') ? [] : [{ ...run, job }];
  });
  return [...groupBy(failed, ({ job }) => templateOrName(job))].map(([subject, group]) => {
    const [{ job, result, exit = null, machine, at }] = group;
    const units = [...new Set(group.map((each) => each.job))];
    const what = units.length === 1 ? job : `${units.length} instances of ${subject}`;
    const isUnknown = result === 'unknown';
    return {
      subject,
      title: `The last run of ${what} has ${isUnknown ? 'an unknown result' : 'failed'}`,
      why: isUnknown
        ? `${machine} has not reported its end, and it is not repeated.`
        : `${formatUnitFailure(job, result, exit)} on ${machine}`,
      remedy: `Wait for the next run, or start one now: musterctl run ${job}`,
      units,
      machines: [...new Set(group.map((each) => each.machine))],
      since: at,
      ...(snapshot.machines.has(machine) && { example: { unit: job, machine, since: at } }),
    };
  });
};

/** Finds units that a move with data has stopped. Only its musterctl starts them again. */
export const findUnfinishedDataMoves: ProblemFinder = ({ snapshot }) =>
  [...snapshot.units.values()].flatMap(({ name, project }) => {
    if (!name.startsWith(dataMoveHelperPrefix) || project !== undefined) return [];
    const launched = optionValues(currentFileOf(snapshot, name), 'X-Move', 'Launched');
    const stopped = launched.filter((unit) => snapshot.units.get(unit)?.desiredState === 'loaded');
    if (stopped.length === 0) return [];
    return {
      subject: name,
      title: `A move with data has stopped ${shortList(stopped)}`,
      why: 'The move is under way, or its musterctl was killed or has lost its connection.',
      remedy: 'If it no longer runs, repeat the same musterctl move.',
      units: stopped,
    };
  });
