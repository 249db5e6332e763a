import type { Crash } from '../model/check-state.ts';
import { formatProcessExit, formatUnitFailure } from '../model/exit-status.ts';
import type { ProcessExit } from '../model/exit-status.ts';
import type { UnitState } from '../model/unit-state.ts';
import { formatTimeSpan } from '../text/time-span.ts';
import { processActivityOf, isActive } from './activity.ts';
import { conditionOf, isFailureCondition, unitRefusalReason } from './condition.ts';
import type { Condition, ReportedUnitState } from './condition.ts';

/** How often `Reschedule=` has tried another machine, and whether it has given up. */
interface Attempts {
  readonly attempts: number;
  readonly isExhausted: boolean;
}

export const fencedPhrase =
  'muster has stopped it, because its machine could not renew its lease in time; it starts again by itself';

/** Returns how the unit failed, such as `203/EXEC` or `start-limit-hit, 1/FAILURE`, or null. */
export function failureStatusText(
  state: Omit<UnitState, 'machine' | 'modRevision'>,
): string | null {
  const { unit, activeState, subState, result, exit } = state;
  if (activeState === 'failed') return formatUnitFailure(unit, result ?? subState, exit ?? null);
  if (result !== null && result !== 'success') return formatUnitFailure(unit, result, exit ?? null);
  return exit === undefined ? null : formatProcessExit(exit);
}

/** Like `failureStatusText`, but also names a stop by muster. */
export function endStatusText(state: UnitState): string | null {
  return state.isFenced === true ? 'stopped for its lease' : failureStatusText(state);
}

/**
 * Returns why a launched unit is down because of a failure. Null if the unit is up or starting, it
 * has ended successfully, or its result is not known yet.
 */
export function unitFailureReason(state: UnitState): string | null {
  const refusal = unitRefusalReason(state);
  if (refusal !== null || state.isFenced === true) return refusal;
  const end = failureStatusText(state);
  if (state.activeState === 'failed') return `it failed (${end})`;
  return state.activeState === 'inactive' && end !== null ? `it is inactive (${end})` : null;
}

/**
 * Describes all problems of the unit on this machine in one phrase, or returns null.
 * @param failures - the unit's failures on all machines
 */
export function describeUnitProblems(state: UnitState, failures: Attempts | null): string | null {
  const why = unitRefusalReason(state) ?? endStatusText(state);
  const given =
    why !== null && !isActive(state) && failures?.isExhausted === true
      ? `given up after ${failures.attempts} further attempts`
      : null;
  const sick = state.check?.status === 'failing' ? healthCheckNote(state) : null;
  const phrases = [why, given, describeFlapping(state), sick].filter((each) => each !== null);
  return phrases.length === 0 ? null : phrases.join('; ');
}

/** Describes the request and response of a failing health check. Null unless it is failing. */
function checkPhrase({ check }: Pick<UnitState, 'check'>): string | null {
  if (check?.status !== 'failing') return null;
  const { fault } = check;
  return fault === undefined ? 'its check fails' : `${fault.question}: ${fault.answer}`;
}

/** Describes a health check that is failing or still pending. Returns null otherwise. */
export function healthCheckNote({ check }: Pick<UnitState, 'check'>): string | null {
  if (check === undefined || check.status === 'passing') return null;
  if (check.status === 'failing') return `unhealthy: ${checkPhrase({ check })}`;
  const { fault } = check;
  return `waits for its check${fault === undefined ? '' : `: ${fault.question}: ${fault.answer}`}`;
}

export function describeCrash(unit: string, { result, exit, ranMs }: Crash): string {
  if (result === 'success')
    return `an earlier run has ended without an error after ${formatTimeSpan(ranMs)}`;
  const how = result === 'unknown' ? '' : ` (${formatUnitFailure(unit, result, exit ?? null)})`;
  return `an earlier run has crashed after ${formatTimeSpan(ranMs)}${how}`;
}

export function describeFlapping({ flapping }: UnitState): string | null {
  return flapping === undefined ? null : `flapping, ${flapping} restarts in 10 min`;
}

/**
 * Explains why `outcomeOf` returned `failed` for a copy.
 * @param startMs - the unit's `CheckStartSec=`
 */
export function describeFailedOutcome(state: UnitState, startMs?: number): string {
  const { unit, machine, subState, result, exit = null, flapping } = state;
  const condition = conditionOf(state, 'launched');
  if (condition === 'unhealthy') {
    const phrase = checkPhrase(state) ?? condition;
    if (state.check?.hasPassed !== false || startMs === undefined) return phrase;
    return `${phrase}, for ${formatTimeSpan(startMs)} (CheckStartSec=)`;
  }
  if (condition === 'ended')
    return 'it has ended, which only Type=oneshot (in a Compose file, Once: yes in x-muster) should';
  if (condition === 'unknown')
    return `it ended while musterd was not running, so its result is not known; musterctl start ${unit} runs it again`;
  if (condition === 'skipped') {
    // The id is shortened, as musterctl would replace a full id by a label that it cannot parse.
    return `it was up before, and an unmet condition skips it now; if you meant that, run \`musterctl restart --machine ${machine.slice(0, 8)} ${unit}\``;
  }
  if (condition === 'flapping') {
    const how = exit === null ? '' : `${formatUnitFailure(unit, 'exit-code', exit)}, `;
    return `${how}restarted ${flapping} times in 10 min`;
  }
  const lastResult = processActivityOf(state) === 'restarting' ? 'exit-code' : (result ?? subState);
  return unitRefusalReason(state) ?? formatUnitFailure(unit, lastResult, exit);
}

/** A unit state with its derived condition and failure text, as the API sends it. */
export interface StateWithCondition extends ReportedUnitState {
  readonly condition: Condition;
  readonly failure: string | null;
}

/** Like `isFailureCondition`, but also true while systemd waits to restart a copy that has failed. */
export function needsAttention(state: Omit<StateWithCondition, 'failure'>): boolean {
  const { condition, result, exit } = state;
  if (condition !== 'restarting') return isFailureCondition(condition);
  return state.isFenced === true || exit != null || (result !== null && result !== 'success');
}

/** Returns the `failure` of a state, followed by its meaning in words. Null if there is none. */
export function explainFailure(state: StateWithCondition): string | null {
  const { condition, failure, result, exit } = state;
  if (condition === 'restarting' && state.isFenced === true) return fencedPhrase;
  if (condition === 'ended') return 'it has ended without an error, but it should stay up';
  if (condition === 'unknown')
    return 'it ended while musterd was not running; musterctl start runs it again';
  if (failure === null || condition === 'unhealthy' || unitRefusalReason(state) !== null)
    return failure;
  const meaning = (exit && exitMeaning(exit, result)) ?? resultMeanings.get(result);
  return meaning === undefined ? failure : `${failure}: ${meaning}`;
}

/** The numbers of SIGILL, SIGABRT, SIGBUS and SIGSEGV. */
const crashSignals = [4, 6, 7, 11];

function exitMeaning({ code, status }: ProcessExit, result: string | null): string | undefined {
  if (code === 'exited') return statusMeanings.get(status);
  return result === 'signal' && crashSignals.includes(status) ? 'its program crashed' : undefined;
}

/** Explanations of exit statuses. See "Process Exit Codes" in systemd.exec(5). */
const statusMeanings: ReadonlyMap<number, string> = new Map([
  [127, 'a command was not found'],
  [200, 'its working directory cannot be entered'],
  [203, 'its program cannot be run'],
  [209, 'its output cannot be opened'],
  [216, 'its group cannot be set'],
  [217, 'its user cannot be set'],
  [226, 'its sandbox cannot be set up; a path may be missing'],
  [243, 'its secrets cannot be read'],
]);

const resultMeanings: ReadonlyMap<string | null, string> = new Map([
  ['oom-kill', 'it ran out of memory'],
  ['start-limit-hit', 'systemd gave up restarting it'],
  ['timeout', 'it took too long'],
  ['watchdog', 'it stopped answering its watchdog'],
  ['dependency', 'a unit that it needs has failed'],
  ['resources', 'systemd could not prepare it; a file may be missing'],
  ['assert', 'an assertion of its unit file does not hold'],
  ['protocol', 'it did not behave as its Type= says'],
  ['core-dump', 'its program crashed'],
  ['signal', 'a signal ended its program'],
  ['exit-code', 'its program ended with an error'],
]);
