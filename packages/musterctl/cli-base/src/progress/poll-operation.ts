import { realTimer } from '@muster/core/runtime/timeout';
import { InterruptedError, CommandFailedError } from '../args/errors.ts';
import { isUnavailableError } from '../connection/api-errors.ts';
import type { Terminal } from '../output/terminal.ts';
import { untilInterrupted } from './until-interrupted.ts';

/** The options of a verb that waits for the cluster. */
export interface WaitOptions {
  /** Whether to wait for the result. --no-block sets it to false. */
  readonly block: boolean;
  /** The global option --timeout, in seconds. */
  readonly timeout?: number;
}

interface Answer {
  readonly revision: number;
  readonly silentSince?: number;
}

/** The common input of all functions that wait for an operation. */
export interface WaitContext {
  /** The etcd revision at which the operation began. Older responses are ignored. */
  readonly revision: number;
  /** The value of --timeout, in seconds. */
  readonly timeout: number | undefined;
  readonly terminal: Terminal;
}

/** An operation that the cluster carries out by itself, such as a drain or a rollout. */
export interface OperationPollSpec<A extends Answer> extends Omit<WaitContext, 'terminal'> {
  /** Polls the status. `known` is the revision to wait past, or 0 for an immediate response. */
  readonly ask: (known: number, signal: AbortSignal) => Promise<A>;
  /** Shows the progress in a response, and returns whether the wait is over. */
  readonly isOver: (answer: A) => boolean;
  /** How long requests may keep failing before the error is thrown. The default is a minute. */
  readonly outageTimeoutMs?: number;
  /** If --timeout expires during an outage, throw the request's error instead of timing out. */
  readonly throwsOnTimeout?: true;
  /** Returns the pause after a request that took `tookMs`. The default is `adaptivePollPauseMs`. */
  readonly pauseMs?: (tookMs: number) => number;
  readonly onOutage: (outage: Outage) => void;
}

interface Outage {
  readonly of: 'musterd' | 'etcd';
  readonly message: string;
  /** Whether the outage has just begun, that is, the previous request still succeeded. */
  readonly isNew: boolean;
}

/** How the wait ended. `last` is the last response that was passed to `isOver`. */
type End<A> =
  | { readonly result: 'over'; readonly last: A }
  | { readonly result: 'timed-out' | 'interrupted'; readonly last: A | null };

/** Without a terminal, a message about waiting appears at most once in this time. */
export const waitMessageIntervalMs = 10_000;
/** Shows what a command waits for: in place on a terminal, and otherwise as occasional lines. */
export function waitStatusPrinter(terminal: Terminal) {
  let saidAt = performance.now();
  const restartInterval = (): void => void (saidAt = performance.now());
  const show = (status: string): void => {
    terminal.progress(status);
    if (terminal.isLive || performance.now() - saidAt < waitMessageIntervalMs) return;
    terminal.printError(status);
    restartInterval();
  };
  return { show, restartInterval };
}

const retryMs = 500;

/** Scales the pause between polls with the response time, to limit the load on a busy musterd. */
export const adaptivePollPauseMs = (tookMs: number, leastMs = 300): number =>
  Math.min(5000, Math.max(leastMs, 4 * tookMs));

/**
 * Polls musterd until an operation is over, --timeout expires, or the user presses Ctrl-C.
 * @throws the error of the last request, if an outage lasts longer than `outageTimeoutMs`
 */
export async function pollOperation<A extends Answer>(
  operation: OperationPollSpec<A>,
): Promise<End<A>> {
  const { timeout } = operation;
  const limit = timeout === undefined ? null : AbortSignal.timeout(Math.ceil(timeout * 1000));
  let end: End<A> = { result: 'timed-out', last: null };
  const isInterrupted = await untilInterrupted(async (interrupt) => {
    const signal = limit === null ? interrupt : AbortSignal.any([interrupt, limit]);
    end = await askUntilOver(operation, signal, interrupt);
  });
  return isInterrupted ? { ...end, result: 'interrupted' } : end;
}

async function askUntilOver<A extends Answer>(
  operation: OperationPollSpec<A>,
  signal: AbortSignal,
  interrupt: AbortSignal,
): Promise<End<A>> {
  const { revision, ask, isOver, onOutage } = operation;
  const { outageTimeoutMs = 60_000, pauseMs = adaptivePollPauseMs } = operation;
  let known = revision - 1;
  let last: A | null = null;
  let isOutage = false;
  let failing: { readonly since: number; readonly error: unknown } | null = null;
  while (!signal.aborted) {
    const askedAt = performance.now();
    let outage: Omit<Outage, 'isNew'> | null = null;
    try {
      const answer = await ask(isOutage ? 0 : known, signal);
      known = answer.revision;
      // Any response resets the outage timer, even a cached one while etcd is down.
      failing = null;
      if (answer.silentSince !== undefined)
        outage = { of: 'etcd', message: 'etcd does not answer' };
      else if (answer.revision >= revision) {
        last = answer;
        if (isOver(answer)) return { result: 'over', last };
      }
    } catch (error) {
      if (signal.aborted && !(error instanceof CommandFailedError)) break;
      failing ??= { since: performance.now(), error };
      if (!isUnavailableError(error) || performance.now() - failing.since >= outageTimeoutMs)
        throw error;
      outage = { of: 'musterd', message: error.message };
    }
    if (outage !== null) onOutage({ ...outage, isNew: !isOutage });
    isOutage = outage !== null;
    const restMs = isOutage ? retryMs : pauseMs(performance.now() - askedAt);
    await realTimer.sleep(Math.max(0, restMs), signal);
  }
  if (failing !== null && operation.throwsOnTimeout && !interrupt.aborted) throw failing.error;
  return { result: 'timed-out', last };
}

interface Messages<A> {
  readonly terminal: Terminal;
  /** Returns the error message for when --timeout expires. */
  readonly timedOut: (last: A | null) => string;
  /** Says what continues after Ctrl-C. It is printed after "interrupted; ". */
  readonly goesOn: string;
  /** Reports an outage. The default prints one warning per outage. */
  readonly onOutage?: (outage: Outage) => void;
}

/**
 * Like `pollOperation`, but throws unless the operation has ended.
 * @returns the last response
 * @throws {CommandFailedError} after the timeout
 * @throws {InterruptedError}
 */
export async function pollOperationOrThrow<A extends Answer>(
  operation: Omit<OperationPollSpec<A>, 'onOutage'> & Messages<A>,
): Promise<A> {
  const { terminal, timedOut, goesOn } = operation;
  const onOutage = ({ message, isNew }: Outage): void => {
    if (isNew) terminal.printError(`warning: ${message}; waiting on`);
  };
  const end = await pollOperation({ onOutage, ...operation }).finally(() =>
    terminal.progress(null),
  );
  if (end.result === 'over') return end.last;
  if (end.result === 'timed-out') throw new CommandFailedError(timedOut(end.last));
  throw new InterruptedError(`interrupted; ${goesOn}`);
}
