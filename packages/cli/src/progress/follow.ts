import { setTimeout as sleep } from 'node:timers/promises';
import { InterruptedError, OperationError } from '../args/errors.ts';
import { isUnavailable } from '../connection/is-unavailable.ts';
import type { Terminal } from '../output/terminal.ts';
import { untilInterrupted } from './until-interrupted.ts';

/** The options of a verb that waits for the cluster. */
export interface WaitOptions {
  /** false: the program does not wait. */
  readonly block: boolean;
  /** The global option --timeout, in seconds. */
  readonly timeout?: number;
}

interface Answer {
  readonly revision: number;
  readonly silentSince?: number;
}

/** An operation that the cluster carries out by itself, such as a drain or a rollout. */
export interface Operation<A extends Answer> {
  /** The revision of etcd at which it began. Older answers are ignored. */
  readonly revision: number;
  /** @param known - the revision to give to a long poll; 0 after an outage, to get an answer at once */
  readonly ask: (known: number, signal: AbortSignal) => Promise<A>;
  /** Shows the progress in an answer, and returns whether the waiting is over. */
  readonly isOver: (answer: A) => boolean;
  /** The user's limit, in seconds. */
  readonly timeout: number | undefined;
  /** For how long requests may fail in a row. Default: a minute. */
  readonly patienceMs?: number;
  /** If the user's limit ends while requests fail, their error is thrown. */
  readonly throwsAtLimit?: true;
  /** Returns the pause after an answer that took this long. Default: `politePauseMs`. */
  readonly pauseMs?: (tookMs: number) => number;
  readonly onOutage: (outage: Outage) => void;
}

interface Outage {
  readonly of: 'musterd' | 'etcd';
  readonly message: string;
  /** false: the request before this one has met the outage too. */
  readonly isNew: boolean;
}

/** `last` is the last answer that `isOver` got. */
type End<A> =
  | { readonly result: 'over'; readonly last: A }
  | { readonly result: 'timed-out' | 'interrupted'; readonly last: A | null };

/** Without a terminal, a message about waiting appears at most once in this time. */
export const messageIntervalMs = 10_000;
const retryMs = 500;

/** In a large cluster an answer takes long, and musterd has other work. */
export const politePauseMs = (tookMs: number, leastMs = 300): number =>
  Math.min(5000, Math.max(leastMs, 4 * tookMs));

/**
 * Asks musterd about an operation until it is over, or the user does not want to wait any longer.
 * @throws the error of the last request, when the patience with an outage is used up
 */
export async function follow<A extends Answer>(operation: Operation<A>): Promise<End<A>> {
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
  operation: Operation<A>,
  signal: AbortSignal,
  interrupt: AbortSignal,
): Promise<End<A>> {
  const {
    revision,
    ask,
    isOver,
    onOutage,
    patienceMs = 60_000,
    pauseMs = politePauseMs,
  } = operation;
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
      // As long as musterd answers from its cache, the silence of etcd uses up no patience.
      failing = null;
      if (answer.silentSince !== undefined)
        outage = { of: 'etcd', message: 'etcd does not answer' };
      else if (answer.revision >= revision) {
        last = answer;
        if (isOver(answer)) return { result: 'over', last };
      }
    } catch (error) {
      if (signal.aborted && !(error instanceof OperationError)) break;
      failing ??= { since: performance.now(), error };
      if (!isUnavailable(error) || performance.now() - failing.since >= patienceMs) throw error;
      outage = { of: 'musterd', message: error.message };
    }
    if (outage !== null) onOutage({ ...outage, isNew: !isOutage });
    isOutage = outage !== null;
    const restMs = isOutage ? retryMs : pauseMs(performance.now() - askedAt);
    // The pause rejects only when the signal aborts.
    await sleep(Math.max(0, restMs), undefined, { signal }).catch(() => {});
  }
  if (failing !== null && operation.throwsAtLimit && !interrupt.aborted) throw failing.error;
  return { result: 'timed-out', last };
}

interface Messages<A> {
  readonly terminal: Terminal;
  /** Returns the message for the end of the user's time limit. */
  readonly timedOut: (last: A | null) => string;
  /** Completes "interrupted; ". */
  readonly goesOn: string;
  /** Default: one warning for each outage. */
  readonly onOutage?: (outage: Outage) => void;
}

/**
 * Like `follow`, for a verb that fails unless it has seen the end of the operation.
 * @returns the last answer
 * @throws {OperationError} after the time limit
 * @throws {InterruptedError}
 */
export async function followToEnd<A extends Answer>(
  operation: Omit<Operation<A>, 'onOutage'> & Messages<A>,
): Promise<A> {
  const { terminal, timedOut, goesOn } = operation;
  const onOutage = ({ message, isNew }: Outage): void => {
    if (isNew) terminal.printError(`warning: ${message}; waiting on`);
  };
  const end = await follow({ onOutage, ...operation }).finally(() => terminal.progress(null));
  if (end.result === 'over') return end.last;
  if (end.result === 'timed-out') throw new OperationError(timedOut(end.last));
  throw new InterruptedError(`interrupted; ${goesOn}`);
}
