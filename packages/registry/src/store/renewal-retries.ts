import type { Clock } from '@muster/core/runtime/clock';
import { withTimeout } from '@muster/core/runtime/timeout';
import { maxSendsPerRenewal } from './renewal-times.ts';
import { sleepUntilAborted } from './sleep.ts';
import { MemberUnavailableError } from './store.ts';
import type { LeaseRenewal, Store } from './store.ts';

/** An outage this long cannot be explained by an etcd election or a failover. */
const longSilenceMs = 6000;
/** An urgent renewal waits this long past its deadline for the store's more specific error. */
const slackMs = 20;
/** The response times of a busy etcd vary by about this factor. */
const tripsPerAttempt = 8;

/**
 * Returns the same store, but an unanswered lease renewal is sent again while earlier attempts
 * continue. With several etcd members, it also goes to another one. The first response counts. A
 * lost message or a dead member thus costs a fifth of the deadline instead of all of it.
 *
 * An etcd that is only overloaded would get five times the renewals, and never catch up. So an open
 * attempt gets more time after two slow responses in a row, and the whole deadline after a long
 * silence.
 * @param closing - nothing is sent again after this signal aborts
 * @param isUrgent - whether a lease has no time to spare; its attempts then never get more time
 */
export function storeWithLeaseRetries(
  clock: Clock,
  store: Store,
  closing: AbortSignal,
  isUrgent: (lease: string) => boolean = () => false,
): Store {
  /** The round trips of the last two answered renewals, in ms. */
  let trips = [0, 0];
  let unansweredSince: number | null = null;
  const renewLease = async (lease: string, deadlineMs: number): Promise<LeaseRenewal> => {
    const beganAt = clock.monotonic();
    unansweredSince ??= beganAt;
    const isLongSilent = beganAt - unansweredSince >= longSilenceMs;
    const attemptTimeoutMs = isLongSilent
      ? deadlineMs
      : Math.min(deadlineMs / 2, tripsPerAttempt * Math.min(...trips));
    const sent: Promise<LeaseRenewal>[] = [];
    let dueAt = beganAt;
    let isAnswered = false;
    const send = async (attempt: number): Promise<LeaseRenewal> => {
      const sentAt = clock.monotonic();
      const sentAfterMs = sentAt - beganAt;
      dueAt = sentAt + attemptTimeoutMs;
      try {
        const renewal = await store.renewLease(lease, deadlineMs - sentAfterMs, attempt);
        if (!isAnswered) trips = [...trips.slice(1), clock.monotonic() - sentAt];
        isAnswered = true;
        unansweredSince = null;
        return { ...renewal, sentAfterMs };
      } finally {
        // After a failed attempt, the next one is due at once.
        dueAt = beganAt;
      }
    };
    for (let i = 0; i < maxSendsPerRenewal && clock.monotonic() - beganAt < deadlineMs; i += 1) {
      if (isUrgent(lease) || clock.monotonic() >= dueAt) sent.push(send(sent.length));
      const answer = await firstAnswer(clock, deadlineMs / maxSendsPerRenewal, sent, closing);
      if (answer !== null) return answer;
      if (closing.aborted) break;
    }
    const last = Promise.any(sent).catch(({ errors }: AggregateError) => Promise.reject(errors[0]));
    if (!isUrgent(lease)) return last;
    // The store waits longer for a member that was slow, but that one may be lost by now.
    const leftMs = Math.max(0, beganAt + deadlineMs - clock.monotonic());
    const answer = await withTimeout(last, leftMs + slackMs, clock);
    if (answer !== null) return answer;
    throw new MemberUnavailableError(`etcd did not renew a lease within ${deadlineMs} ms`);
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
 * Resolves with the first response. Null if no response came within `timeoutMs`, or `closing`
 * aborted. If all attempts fail earlier, it still waits that long, so that the next attempt is not
 * sent at once.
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
