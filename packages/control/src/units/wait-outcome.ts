import type { Assignment } from '@muster/core/model/assignment';
import type { Machine } from '@muster/core/model/machine';
import { hasCurrentCounters } from '@muster/core/model/restart-counters';
import { waitsForTurn } from '@muster/core/model/rolling-update';
import { drainingSubState, describeDownload } from '@muster/core/model/unit-state';
import type { UnitState } from '@muster/core/model/unit-state';
import { processActivityOf, isActive, isDown } from '@muster/core/status/activity';
import { conditionOf, unitRefusalReason } from '@muster/core/status/condition';
import {
  healthCheckNote,
  unitFailureReason,
  describeFlapping,
  fencedPhrase,
} from '@muster/core/status/failure-phrases';
import type { WaitRequest } from '@muster/protocol/bodies';
import { currentHolderAssignments, isStateUpToDate } from '../render/current-state.ts';
import type { UnitWithCopies } from '../render/current-state.ts';

export type WaitOutcome =
  | {
      readonly type: 'done';
      /** The machines that have the unit, sorted. */
      readonly machines: readonly string[];
      /** The unit is launched and has ended successfully on all of them. */
      readonly hasEnded: boolean;
      /** Additional information for the user, or null. */
      readonly note: string | null;
    }
  | { readonly type: 'failed'; readonly machine: string | null; readonly reason: string }
  | {
      readonly type: 'pending';
      readonly why: string;
      /** No machine has the unit. `Explainer.pending` gives the reason. */
      readonly isUnplaced?: true;
      /** The unit waits for its turn in a rolling update. */
      readonly isInTurn?: true;
    };

/** What a wait needs to know about a unit; `unit` is null when it does not exist. */
export interface AwaitedUnit extends Omit<UnitWithCopies, 'unit'> {
  readonly unit: UnitWithCopies['unit'] | null;
  readonly isGlobal: boolean;
  /** Whether a global unit has a machine that it can run on now; see the function of this name. */
  readonly hasMatchingMachine: boolean;
  /** Present machines by id. */
  readonly machines: ReadonlyMap<string, Pick<Machine, 'awaySince'>>;
  /** If true, a copy with any file satisfies the wait, because the unit's change has failed. */
  readonly keepsFile?: boolean;
  /** Whether the unit file with this hash has a health check. If absent, none has. */
  readonly hasCheck?: (hash: string) => boolean;
}

type Records = AwaitedUnit & UnitWithCopies;

const doneNowhere = { type: 'done', machines: [], hasEnded: false, note: null } as const;

/**
 * Decides whether a unit has reached the state that the client waits for. The outcome `failed`
 * means that it will not reach it without another request.
 * @param request - `afterRevision` is the revision of the awaited write, or 0 if it is unknown
 */
export function waitOutcome(
  subject: AwaitedUnit,
  request: Pick<Required<WaitRequest>, 'until' | 'machines' | 'afterRevision'>,
): WaitOutcome {
  const { until, machines, afterRevision } = request;
  switch (until) {
    case 'absent':
      if (subject.unit === null) return whenGone(subject);
      return afterRevision > 0 && subject.unit.createRevision > afterRevision
        ? failed(null, 'it was created again')
        : pending('it exists');
    case 'inactive':
      if (subject.unit !== null && subject.unit.desiredState !== 'inactive') {
        return failed(null, `its desired state is ${subject.unit.desiredState} now`);
      }
      return whenGone(subject);
    case 'loaded':
    case 'launched':
      return whenPlaced(subject, until, machines);
  }
}

function whenGone({ assignments, states }: AwaitedUnit): WaitOutcome {
  for (const machine of assignments.keys()) return pending(`still assigned to ${machine}`);
  for (const [machine, { problem, subState, kept }] of states) {
    if (kept !== undefined) return isKept(machine);
    if (subState === drainingSubState) return waitsForClients(machine);
    return pending(`${machine} still reports it${problem === null ? '' : `: ${problem}`}`);
  }
  return doneNowhere;
}

function whenPlaced(
  subject: AwaitedUnit,
  until: 'loaded' | 'launched',
  selected: readonly string[] | null,
): WaitOutcome {
  const { unit } = subject;
  if (unit === null) return failed(null, 'it does not exist');
  if (unit.desiredState !== until) {
    return failed(null, `its desired state is ${unit.desiredState} now`);
  }
  const records = { ...subject, unit };
  const all = currentHolderAssignments(records);
  if (selected !== null) {
    const requested = all.filter(({ machine }) => selected.includes(machine));
    if (requested.length === 0) return failed(null, `it is not on ${selected.join(', ')} any more`);
    const gone = requested.find(({ machine }) => !isPresent(subject, machine));
    if (gone !== undefined) return pending(`${gone.machine} is down or away`);
    return onMachines(requested, records, until);
  }
  // A global unit stays assigned to machines that are absent or away, which cannot report.
  const placed = subject.isGlobal ? all.filter((each) => isPresent(subject, each.machine)) : all;
  const note = skippedNote(all.filter((each) => !placed.includes(each)));
  if (placed.length === 0) {
    if (subject.isGlobal && !subject.hasMatchingMachine) {
      return { ...doneNowhere, note: note ?? 'no machine matches it' };
    }
    return { isUnplaced: true, ...pending('not placed on any machine yet') };
  }
  const outcome = onMachines(placed, records, until);
  return outcome.type === 'done' ? { ...outcome, note } : outcome;
}

/** Combines the outcomes of several machines: the first failure, else the first that is pending. */
function onMachines(
  assignments: readonly Assignment[],
  records: Records,
  until: 'loaded' | 'launched',
): WaitOutcome {
  let waiting: WaitOutcome | null = null;
  for (const assignment of assignments) {
    const outcome = onMachine(assignment, records, until);
    if (outcome?.type === 'failed') return outcome;
    waiting ??= outcome;
  }
  if (waiting !== null) return waiting;
  const machines = assignments.map(({ machine }) => machine).sort();
  const hasEnded =
    until === 'launched' && machines.every((machine) => isDown(records.states.get(machine)));
  return { type: 'done', machines, hasEnded, note: null };
}

function isPresent({ machines }: AwaitedUnit, id: string): boolean {
  return machines.get(id)?.awaySince === null;
}

/** Names the machines that the wait ignores. */
function skippedNote(skipped: readonly Assignment[]): string | null {
  if (skipped.length === 0) return null;
  const names = skipped.map(({ machine }) => machine).sort();
  return `not waited for, because down or away: ${names.join(', ')}`;
}

/** Returns null when the unit has reached the state on this machine. */
function onMachine(
  assignment: Assignment,
  { unit, states, keepsFile = false, hasCheck }: Records,
  until: 'loaded' | 'launched',
): WaitOutcome | null {
  const waits = waitsForTurn(unit, assignment);
  const hasCounters =
    waits && unit.rolling?.isFileOnly !== true ? keepsFile : hasCurrentCounters(unit, assignment);
  const isUpToDate =
    (keepsFile || assignment.hash === unit.hash) &&
    assignment.desiredState === unit.desiredState &&
    hasCounters;
  if (waits && !keepsFile) {
    return { ...pending('it waits for its turn'), isInTurn: true };
  }
  if (!isUpToDate) return pending('the scheduler has not seen the change yet');
  const state = states.get(assignment.machine);
  if (state?.kept !== undefined) return isKept(state.machine);
  const download = describeDownload(state);
  if (download !== null) return pending(`${download} on ${assignment.machine}`);
  if (state?.subState === drainingSubState) return waitsForClients(state.machine);
  if (!isStateUpToDate(state, assignment)) {
    return pending(`${assignment.machine} has not carried it out yet`);
  }
  if (until === 'launched' && state.problemDetails?.code === 'files-replaced')
    return pending(`it waits for a restart on ${state.machine}, because its files were replaced`);
  const failure = until === 'launched' ? unitFailureReason(state) : unitRefusalReason(state);
  if (failure !== null) return failed(state.machine, failure);
  if (until === 'launched' && state.isFenced === true) return pending(fencedPhrase);
  const ofCheck = until === 'launched' ? checkOutcome(state, hasCheck) : null;
  if (ofCheck !== null) return ofCheck;
  if (hasReached(state, until)) return null;
  return pending(`${state.activeState} (${state.subState}) on ${state.machine}`);
}

/** Returns a pending or failed outcome if the copy has not passed its health check, else null. */
function checkOutcome(state: UnitState, hasCheck: AwaitedUnit['hasCheck']): WaitOutcome | null {
  const { check, machine, hash } = state;
  if (conditionOf(state, 'launched') === 'ended' && hasCheck?.(hash ?? '') === true)
    return failed(machine, 'it has ended, so it does not pass its check');
  if (check === undefined || check.isAdvisory === true || !isActive(state)) return null;
  if (check.isOutdated === true) return pending(`its new check has no result yet on ${machine}`);
  const note = healthCheckNote(state);
  if (note === null) return null;
  if (check.status === 'failing') return failed(machine, note);
  // Each restart resets the check, so a crash loop never turns unhealthy. Fail on flapping instead.
  const flaps = describeFlapping(state);
  if (flaps !== null) return failed(machine, `it has not passed its check; ${flaps}`);
  return pending(`it ${note}`);
}

/**
 * Like `systemctl start`, a wait asks only whether the start has succeeded. So, unlike `outcomeOf`,
 * it accepts a service that flaps, was skipped or has exited again.
 */
function hasReached(state: UnitState, until: 'loaded' | 'launched'): boolean {
  // A loaded unit may be active: its timer, its socket or another unit can start it.
  if (until === 'loaded') return processActivityOf(state) !== 'stopping';
  // Without a result it is not known yet whether the unit has run.
  return isActive(state) || (isDown(state) && state.result !== null);
}

function isKept(machine: string): WaitOutcome {
  return pending(`it is still unmanaged on ${machine} since the restore; see "musterctl accept"`);
}

function waitsForClients(machine: string): WaitOutcome {
  return pending(`its clients are leaving ${machine} (DrainSec=)`);
}

function failed(machine: string | null, reason: string): WaitOutcome {
  return { type: 'failed', machine, reason };
}

function pending(why: string): Extract<WaitOutcome, { type: 'pending' }> {
  return { type: 'pending', why };
}
