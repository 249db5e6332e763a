import type { Assignment } from '../model/assignment.ts';
import type { HealthCheckState } from '../model/check-state.ts';
import { execFailedExitStatus } from '../model/exit-status.ts';
import type { UnitState } from '../model/unit-state.ts';
import { processActivityOf, isActive } from './activity.ts';
import type { ActiveAndSubState } from './activity.ts';

/**
 * How a copy fares, compared with what is asked of it:
 * - `failed`: muster or systemd refuses it, it has ended with an error, or its program cannot be
 *   run. After a refusal, an older version may still run.
 * - `flapping`: it was restarted at least 5 times in 10 minutes.
 * - `unhealthy`: it is active, but fails its check.
 * - `ended`: it should stay up, but has ended without an error.
 * - `unknown`: it has ended while musterd was not running, so its result is not known.
 * - `restarting`: it has ended, and systemd will start it again. For a fenced copy, the agent will.
 * - `starting`: it starts, has not passed its check yet, or is a oneshot at work.
 * - `changing`: it stops, or its machine has not started it yet.
 * - `up`: it is active, and passes its check if it has one.
 * - `finished`: it has done its work, like a oneshot.
 * - `skipped`: systemd did not run it, because a condition of its unit file is not met.
 * - `idle`: it is only loaded, and does not run.
 */
export const copyConditions = [
  'failed',
  'flapping',
  'unhealthy',
  'ended',
  'unknown',
  'restarting',
  'starting',
  'changing',
  'up',
  'finished',
  'skipped',
  'idle',
] as const;

export type Condition = (typeof copyConditions)[number];

/** The fields that states in etcd, in the API and in events have in common. */
export interface ReportedUnitState
  extends ActiveAndSubState, Pick<UnitState, 'loadState' | 'result' | 'problem' | 'isSkipped'> {
  readonly exit?: UnitState['exit'] | null;
  readonly isFenced?: boolean;
  readonly flapping?: number | null;
  readonly check?: Pick<HealthCheckState, 'status' | 'isOutdated' | 'isAdvisory'> | null;
}

interface Ending {
  /** Whether a successful exit means that the unit is finished, as for a oneshot. */
  readonly endsWhenDone: boolean;
}

const checkedConditions = { pending: 'starting', passing: 'up', failing: 'unhealthy' } as const;

const skipResults: readonly string[] = ['skipped', 'condition', 'exec-condition'];

/**
 * Derives the condition of a copy from its reported state.
 * @param desiredState - that of the assignment which the state answers, or null if there is none
 * @param facts - is read only if the unit has ended successfully
 */
export function conditionOf(
  state: ReportedUnitState,
  desiredState: Assignment['desiredState'] | null,
  facts?: Ending,
): Condition {
  const activity = processActivityOf(state);
  if (unitRefusalReason(state) !== null) return 'failed';
  if (state.isFenced === true) return 'restarting';
  if (activity === 'failed') return 'failed';
  if (state.flapping != null) return 'flapping';
  switch (activity) {
    case 'running':
    case 'exited':
      return checkedConditions[state.check?.status ?? 'passing'];
    case 'starting':
      return 'starting';
    case 'restarting':
      // With a long `RestartSec=` such a unit neither flaps nor reaches its start limit.
      return state.exit?.status === execFailedExitStatus ? 'failed' : 'restarting';
    case 'stopping':
      return 'changing';
    case 'stopped':
      if (desiredState === 'loaded') return 'idle';
      if (desiredState === null || state.result === null) return 'changing';
      if (state.isSkipped === true) return 'skipped';
      if (state.result === 'success') return facts?.endsWhenDone === true ? 'finished' : 'ended';
      if (state.result === 'unknown') return 'unknown';
      return skipResults.includes(state.result) ? 'skipped' : 'failed';
  }
}

/**
 * Whether a copy is active and passes its check, so that clients may be sent to it. Unlike `up`,
 * this also holds for one that flaps, or runs on after a refused change.
 */
export function isServing(
  state: (ActiveAndSubState & Pick<ReportedUnitState, 'check'>) | null | undefined,
): boolean {
  const check = state?.check;
  return (
    isActive(state) && (check == null || check.isAdvisory === true || check.status === 'passing')
  );
}

/** Whether an active copy fails its health check, after passing it earlier in the same run. */
export function hasBecomeUnhealthy(state: UnitState | null): boolean {
  return isActive(state) && state?.check?.status === 'failing' && state.check.hasPassed;
}

/** Whether this condition counts as a failure, which needs an operator's attention. */
export function isFailureCondition(condition: Condition): boolean {
  return outcomes[condition] === 'failed';
}

/** Returns why muster or systemd refuses the unit on this machine, or null if neither does. */
export function unitRefusalReason({ problem, loadState }: ReportedUnitState): string | null {
  if (problem !== null) return problem;
  const isBad = loadState === 'error' || loadState === 'bad-setting' || loadState === 'masked';
  return isBad ? `systemd says of its file: ${loadState}` : null;
}

/** The outcome of changing a copy. `open` means that it is still in progress. */
export type CopyChangeOutcome = 'done' | 'open' | 'failed';

const outcomes: Readonly<Record<Condition, CopyChangeOutcome>> = {
  failed: 'failed',
  flapping: 'failed',
  unhealthy: 'failed',
  ended: 'failed',
  unknown: 'failed',
  restarting: 'open',
  starting: 'open',
  changing: 'open',
  up: 'done',
  finished: 'done',
  skipped: 'done',
  idle: 'done',
};

/**
 * Evaluates the change of a copy, for rollouts, rolling updates, moves and reboots alike.
 * @param state - has to answer the assignment
 */
export function outcomeOf(
  state: ReportedUnitState,
  { desiredState, wasUp }: Pick<Assignment, 'desiredState' | 'wasUp'>,
  facts?: Ending,
): CopyChangeOutcome {
  if (desiredState === 'loaded' && wasUp !== true) {
    // A timer or socket may run a loaded unit, but those runs do not affect the outcome.
    if (unitRefusalReason(state) !== null) return 'failed';
    return processActivityOf(state) === 'stopping' ? 'open' : 'done';
  }
  const { check } = state;
  const checkCounts = check != null && check.isAdvisory !== true && check.isOutdated !== true;
  const judged = checkCounts ? state : { ...state, check: null };
  const condition = conditionOf(judged, desiredState, facts);
  if (condition === 'up' && check?.isOutdated === true) return 'open';
  // Otherwise a wrong `Condition…=` line would take down one instance after the other.
  return condition === 'skipped' && wasUp === true ? 'failed' : outcomes[condition];
}
