import type { Rebalance } from '@muster/core/model/move';
import type {
  RebalanceBegunBody,
  RebalanceRequest,
  RebalanceStoppedBody,
} from '@muster/protocol/bodies';
import type { PlanningWriteContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { retryWithSnapshot } from '../common/retry.ts';
import { renderRebalance } from '../render/render.ts';

const busy = 'the rebalance is being changed by others, try again';

/**
 * Asks the leader to begin a rebalance, if there are units to move.
 * @throws {RequestError} when a rebalance is under way, or something prevents moves now
 */
export async function beginRebalance(
  writer: PlanningWriteContext,
  { limit = null, atOnce = 1 }: RebalanceRequest,
): Promise<RebalanceBegunBody> {
  const { explainer, origin } = writer;
  return retryWithSnapshot<RebalanceBegunBody>(writer, busy, async (snapshot) => {
    const { rebalance: before, revision } = snapshot;
    if (before !== null && !hasFailed(before)) throw alreadyRunning(before);
    const { obstacle, moves } = explainer.rebalance(snapshot);
    if (obstacle !== null) {
      throw new RequestError('not-now', `nothing is moved now: ${obstacle}`);
    }
    if (moves.length === 0) {
      return { revision, result: 'nothing', rebalance: renderRebalance(snapshot) };
    }
    const record = { origin, limit, atOnce, moved: 0, moves: [] };
    const written = await writer.units.policy.writeRebalance(record, before?.modRevision ?? 0);
    if (written.type !== 'written') return null;
    return { revision: written.revision, result: 'begun', rebalance: { ...record, end: null } };
  });
}

/** Asks the leader to begin no more moves. Deletes the record of a rebalance that has failed. */
export function stopRebalance(writer: PlanningWriteContext): Promise<RebalanceStoppedBody> {
  return retryWithSnapshot<RebalanceStoppedBody>(writer, busy, async (snapshot) => {
    const { rebalance, revision } = snapshot;
    if (rebalance === null) return { revision, result: 'none' };
    if (rebalance.end?.type === 'stopped') return { revision, result: 'ending' };
    const isCleared = hasFailed(rebalance);
    const { modRevision, ...record } = rebalance;
    const end = { type: 'stopped' as const, reason: `by ${writer.origin.by}` };
    const next = isCleared ? null : { ...record, end };
    const written = await writer.units.policy.writeRebalance(next, modRevision);
    if (written.type !== 'written') return null;
    return { revision: written.revision, result: isCleared ? 'cleared' : 'ending' };
  });
}

/** Whether the rebalance has failed and no move is in progress. Only its record is left then. */
function hasFailed({ end, moves }: Rebalance): boolean {
  return end?.type === 'failed' && moves.length === 0;
}

function alreadyRunning({ origin }: Rebalance): RequestError {
  const message = `a rebalance is under way, asked for by ${origin.by}: it can be stopped, or waited for`;
  return new RequestError('conflict', message);
}
