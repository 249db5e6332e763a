import type { ProcessExit } from '../model/exit-status.ts';
import { isWrong, refusalOf } from './condition.ts';
import type { Condition, ReportedState } from './condition.ts';

/** A unit state with its derived condition and failure text, as the API sends it. */
export interface JudgedState extends ReportedState {
  readonly condition: Condition;
  readonly failure: string | null;
}

/** Like `isWrong`, but also true while systemd waits to restart a copy that has failed. */
export function needsAttention({ condition, result, exit }: Omit<JudgedState, 'failure'>): boolean {
  if (condition !== 'restarting') return isWrong(condition);
  return exit != null || (result !== null && result !== 'success');
}

/** Returns the `failure` of a state, followed by its meaning in words. Null if there is none. */
export function explainedFailure(state: JudgedState): string | null {
  const { condition, failure, result, exit } = state;
  if (condition === 'ended') return 'it has ended without an error, but it should stay up';
  if (condition === 'unknown')
    return 'it ended while musterd was not running; musterctl start runs it again';
  if (failure === null || condition === 'unhealthy' || refusalOf(state) !== null) return failure;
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
  [243, 'its credentials cannot be read'],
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
