import { nullOnErrorCode } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { UnreachableError } from '@muster/client/endpoint';
import { hasFailedUnit, isUndoDue, stuckRolloutMs } from '@muster/core/projects/atomic-undo';
import type { RolloutBody } from '@muster/protocol/bodies';
import { isUnavailableError } from '@muster/cli-base/connection/api-errors';
import { pollOperation } from '@muster/cli-base/progress/poll-operation';
import type { WaitContext } from '@muster/cli-base/progress/poll-operation';
import type { RolloutProgressPrinter } from './rollout-progress.ts';

export interface RolloutWaitOptions extends Omit<WaitContext, 'terminal'> {
  readonly project: string;
  /** The number of the project revision to wait for. */
  readonly number: number;
  /** If true, the rollout is done when the project no longer exists. */
  readonly isDestroying: boolean;
  /** How long musterd or etcd may be unavailable. The default is a minute. */
  readonly outageTimeoutMs?: number;
  readonly progress: Pick<
    RolloutProgressPrinter,
    'prepare' | 'show' | 'setStatus' | 'showErrorChecks'
  > | null;
  /** Called with each response that is about the revision. */
  readonly onRollout?: (rollout: RolloutBody) => void;
}

export interface RolloutWaitResult {
  readonly result: 'done' | 'stuck' | 'superseded' | 'timed-out' | 'interrupted';
  /** The last response. Null if there was none, or if the project is gone. */
  readonly rollout: RolloutBody | null;
}

/** How long the leader gets to undo a failed revision. Then the rollout counts as stuck. */
const leaderUndoMs = 30_000;

type Client = Pick<ApiClient, 'rollout' | 'rolloutAfter' | 'events'>;

/**
 * Follows a rollout until it ends, or the user does not want to wait any longer.
 * @throws {UnreachableError} after a long outage
 */
export async function waitForRollout(
  client: Client,
  wait: RolloutWaitOptions,
): Promise<RolloutWaitResult> {
  const { project, revision, progress } = wait;
  let units = 0;
  let fastestMs = Infinity;
  let stuckSince: number | null = null;
  const ask = async (known: number, signal: AbortSignal) => {
    const isAtOnce = known < revision || stuckSince !== null;
    const rollout = await (
      isAtOnce
        ? client.rollout(project, Math.max(known, revision))
        : client.rolloutAfter(project, known, signal)
    ).catch(nullOnErrorCode('not-found'));
    // Treat an etcd outage as a failed request, so that a deployment times out instead of hanging.
    if (rollout?.silentSince !== undefined) throw new UnreachableError('etcd does not answer');
    if (rollout?.number === wait.number) {
      wait.onRollout?.(rollout);
      await progress?.prepare(rollout);
    }
    return { revision: rollout?.revision ?? revision, rollout };
  };
  const { result, last } = await pollOperation({
    ...wait,
    ask,
    isOver: ({ rollout }) => {
      units = rollout?.units.length ?? 0;
      if (rollout?.number === wait.number) progress?.show(rollout);
      const now = resultOf(rollout, wait);
      stuckSince = now === 'stuck' ? (stuckSince ?? performance.now()) : null;
      return (
        now !== null &&
        (stuckSince === null || performance.now() - stuckSince >= patienceMs(rollout))
      );
    },
    pauseMs: (tookMs) => {
      fastestMs = Math.min(fastestMs, tookMs);
      return pollIntervalMs(units, fastestMs) - tookMs;
    },
    onOutage: ({ message }) => progress?.setStatus(`${message}; trying again`),
  }).catch((error: unknown) => {
    if (!isUnavailableError(error)) throw error;
    throw new UnreachableError(
      `${error.message}; the revision is stored, and its rollout needs no further command`,
    );
  });
  if (result === 'over') await progress?.showErrorChecks(client, revision);
  const rollout = last?.rollout ?? null;
  return { result: result === 'over' ? (resultOf(rollout, wait) ?? 'done') : result, rollout };
}

/**
 * A large rollout is polled less often, because musterd computes each response for all units. So is
 * one behind a slow link, up to every 750 ms.
 * @param fastestMs - the time of the fastest response, which is about the link's round trip
 */
function pollIntervalMs(units: number, fastestMs: number): number {
  return Math.min(3000, Math.max(250, units / 2, Math.min(750, 10 * fastestMs)));
}

/** Returns how long a rollout has to stay stuck before the wait ends. */
function patienceMs(rollout: RolloutBody | null): number {
  if (rollout !== null && isUndoDue(rollout) && hasFailedUnit(rollout)) return leaderUndoMs;
  return rollout?.units.some(({ failure }) => failure?.rollback) ? 0 : stuckRolloutMs;
}

/** Returns null while the rollout is under way. */
function resultOf(
  rollout: RolloutBody | null,
  { number, isDestroying }: RolloutWaitOptions,
): RolloutWaitResult['result'] | null {
  // A lower revision number means that the project was destroyed and created again.
  if (rollout === null || rollout.number < number) return isDestroying ? 'done' : 'superseded';
  if (rollout.number > number) return rollout.completed.includes(number) ? 'done' : 'superseded';
  if (rollout.state === 'stuck') return 'stuck';
  return rollout.state === 'done' && !isDestroying ? 'done' : null;
}
