import type { Clock } from '@muster/core';
import { maxAttempts } from './renewal-times.ts';
import { sleepUntilAborted } from './sleep.ts';
import type { Renewal, Store } from './store.ts';

/**
 * Returns the same store, but an unanswered lease renewal is sent again while earlier attempts
 * continue. With several etcd members, it also goes to another one. The first answer counts. A
 * lost message or a dead member thus costs a fifth of the deadline instead of all of it.
 * @param closing - nothing is sent again after this signal aborts
 */
export function withRenewalRetries(clock: Clock, store: Store, closing: AbortSignal): Store {
  const renewLease = async (lease: string, deadlineMs: number): Promise<Renewal> => {
    const beganAt = clock.monotonic();
    const sent: Promise<Renewal>[] = [];
    const send = async (attempt: number): Promise<Renewal> => {
      const sentAfterMs = clock.monotonic() - beganAt;
      const renewal = await store.renewLease(lease, deadlineMs - sentAfterMs, attempt);
      return { ...renewal, sentAfterMs };
    };
    while (sent.length < maxAttempts && clock.monotonic() - beganAt < deadlineMs) {
      sent.push(send(sent.length));
      const answer = await firstAnswer(clock, deadlineMs / maxAttempts, sent, closing);
      if (answer !== null) return answer;
      if (closing.aborted) break;
    }
    return Promise.any(sent).catch(({ errors }: AggregateError) => Promise.reject(errors[0]));
  };
  return {
    renewLease,
    txn: (txn) => store.txn(txn),
    grantLease: (ttlSeconds) => store.grantLease(ttlSeconds),
    leaseLeft: (lease) => store.leaseLeft(lease),
    revokeLease: (lease) => store.revokeLease(lease),
    logPosition: (key) => store.logPosition(key),
    compact: (revision) => store.compact(revision),
    watch: (ranges, listener) => store.watch(ranges, listener),
    close: () => store.close(),
  };
}

/**
 * Resolves with the first answer. null: no answer came within `timeoutMs`, or `closing` aborted. If
 * all attempts fail earlier, it still waits that long, so that the next attempt is not sent at
 * once.
 */
async function firstAnswer<T>(
  clock: Clock,
  timeoutMs: number,
  sent: readonly Promise<T>[],
  closing: AbortSignal,
): Promise<T | null> {
  const done = new AbortController();
  const pause = sleepUntilAborted(clock, timeoutMs, [done.signal, closing]).then(() => null);
  try {
    return await Promise.race([Promise.any(sent).catch(() => pause), pause]);
  } finally {
    done.abort('done');
  }
}
