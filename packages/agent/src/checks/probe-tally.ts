import type { SavedHealthCheckState } from '@muster/core/interfaces/local-state';
import type { ProbeFailure, HealthCheckState } from '@muster/core/model/check-state';
import type { HealthCheck } from '@muster/core/options/health-check';

/** The accumulated probe results for one run of a service. Times are ms on the boot clock. */
export interface ProbeTally extends SavedHealthCheckState {
  /**
   * How many probes in a row have contradicted `status`, or have failed an outdated check. While
   * the check is pending, it counts the different faults that were published instead.
   */
  readonly streak: number;
  /** When the first successful probe of the streak ended. */
  readonly streakSince: number;
}

const failuresToFail = 3;
const passesToPass = 2;

/** Limits the faults published while a check is pending, because each costs a write to etcd. */
const maxPendingFaults = 3;

/**
 * `holdMs`, the time for which a failed copy must pass before it counts as healthy, halves each
 * time it stays up this long. So no pattern of flapping changes the state over 40 times an hour.
 */
const calmMs = 10 * 60_000;
const firstHoldMs = 10_000;
const longestHoldMs = 5 * 60_000;

const noStreak = { streak: 0, streakSince: 0 };

export function resumeProbeTally(tally: SavedHealthCheckState): ProbeTally {
  return { ...tally, ...noStreak };
}

function newTally(state: HealthCheckState, since: number, holdMs = 0): ProbeTally {
  return { state, since, holdMs, ...noStreak };
}

/** Returns the tally of a run that has just become active, and has not been probed yet. */
export function newPendingTally(now: number): ProbeTally {
  return newTally({ status: 'pending', hasPassed: false }, now);
}

/** Returns the tally of a run that is assumed to be healthy until probes show otherwise. */
export function newPassingTally(now: number): ProbeTally {
  return newTally({ status: 'passing', hasPassed: true }, now);
}

/** Marks the status as outdated until a changed check has a result. A pending one is unaffected. */
export function markTallyOutdated(count: ProbeTally): ProbeTally {
  if (count.state.status === 'pending') return count;
  return newTally({ ...count.state, isOutdated: true }, count.since);
}

export function tallyAfterPassedProbe(count: ProbeTally, now: number): ProbeTally {
  const { status, isOutdated, hasPassed } = count.state;
  if (status === 'pending' || isOutdated === true) return newPassingTally(now);
  if (status === 'passing') return { ...count, ...noStreak };
  const streak = count.streak + 1;
  const streakSince = streak === 1 ? now : count.streakSince;
  if (streak < passesToPass || now - streakSince < count.holdMs)
    return { ...count, streak, streakSince };
  // A copy that was only slow to start has never been healthy, so it gets no penalty for flapping.
  const next = Math.min(longestHoldMs, Math.max(firstHoldMs, count.holdMs * 2));
  return { ...newPassingTally(now), holdMs: hasPassed ? next : 0 };
}

export function tallyAfterFailedProbe(
  count: ProbeTally,
  check: HealthCheck,
  fault: ProbeFailure,
  now: number,
): ProbeTally {
  const { state, since } = count;
  const failing: HealthCheckState = { status: 'failing', hasPassed: state.hasPassed, fault };
  if (state.status === 'pending') {
    if (now - since >= check.startMs) return newTally(failing, now);
    if (state.fault?.code === fault.code || count.streak >= maxPendingFaults) return count;
    return { ...count, state: { ...state, fault }, streak: count.streak + 1 };
  }
  if (state.status === 'failing' && state.isOutdated !== true) return { ...count, ...noStreak };
  const streak = count.streak + 1;
  // podman has made its own retries before it calls a container unhealthy.
  if (streak < failuresToFail && fault.code !== 'container') return { ...count, streak };
  const holdMs = count.holdMs / 2 ** Math.floor((now - since) / calmMs);
  return newTally(failing, now, holdMs < firstHoldMs ? 0 : holdMs);
}

const unmade: ProbeFailure = {
  code: 'no-verdict',
  question: 'Check=',
  answer: "musterd cannot make the probe; musterd's journal on that machine says why",
};

/**
 * Handles a probe that the machine could not make. That changes nothing, except that a check which
 * has had no result for `CheckStartSec=` fails, because a start or a rolling update waits for it.
 * @param voidMs - for how long no probe could be made
 */
export function tallyAfterUnusableProbe(
  count: ProbeTally,
  check: HealthCheck,
  voidMs: number,
  now: number,
): ProbeTally {
  const { status, isOutdated, hasPassed } = count.state;
  if ((status !== 'pending' && isOutdated !== true) || voidMs < check.startMs) return count;
  return newTally({ status: 'failing', hasPassed, fault: unmade }, now);
}

/** When a probe began and ended, in ms on the boot clock. */
interface Span {
  readonly began: number;
  readonly ended: number;
}

/** Returns when the probe after this one is due. */
export function nextProbeAt(count: ProbeTally, check: HealthCheck, { began, ended }: Span): number {
  const { type } = check.probe;
  const isPending = count.state.status === 'pending';
  if (type === 'container') {
    // All containers are probed at the same moments, so that they share one `podman ps`.
    const stepMs = isPending ? 1_000 : 5_000;
    return (Math.floor(ended / stepMs) + 1) * stepMs;
  }
  if (isPending && type === 'exec') return ended + 1_000;
  // A deploy waits for each start, and most programs listen within a second or two.
  if (isPending) return ended + (ended - count.since < 2_000 ? 100 : 250);
  const isInDoubt = count.state.status === 'passing' || count.state.isOutdated === true;
  const isHurried = isInDoubt && count.streak > 0 && check.isIntervalGiven !== true;
  return isHurried ? began + 500 : ended + check.intervalMs;
}

/** Returns a probe's timeout, shortened so that a start does not run far past `CheckStartSec=`. */
export function probeTimeoutMs(
  { state, since }: ProbeTally,
  check: HealthCheck,
  now: number,
): number {
  if (state.status !== 'pending') return check.timeoutMs;
  const leftMs = Math.ceil((since + check.startMs - now) / 1_000) * 1_000;
  return Math.min(check.timeoutMs, Math.max(2_000, leftMs));
}

/** Returns the state to publish for podman's own health check. Only failures are published. */
export function podmanCheckState(state: HealthCheckState): HealthCheckState | undefined {
  return state.status === 'failing' ? { ...state, isAdvisory: true } : undefined;
}
