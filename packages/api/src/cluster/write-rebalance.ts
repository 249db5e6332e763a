import type { ClusterSnapshot, Rebalance, Revision } from '@muster/core';
import type { RebalanceBegunBody, RebalanceRequest, RebalanceStoppedBody } from '@muster/protocol';
import { HttpError } from '../http/http-error.ts';
import { renderRebalance } from '../render/policy.ts';
import type { PlanningWriter } from '../http/context.ts';

/** How often to try again when another client has changed the record in the meantime. */
const maxAttempts = 5;

/**
 * Asks the leader to begin a rebalance, if there are units to move.
 * @throws {HttpError} 409 when a rebalance is under way, or something prevents moves now
 */
export async function beginRebalance(
  writer: PlanningWriter,
  { limit = null, atOnce = 1 }: RebalanceRequest,
): Promise<RebalanceBegunBody> {
  const { explainer, origin } = writer;
  return await withRetries(writer, async (snapshot, write) => {
    const { rebalance: before, revision } = snapshot;
    if (before !== null && !hasFailed(before)) throw alreadyRunning(before);
    const { obstacle, moves } = explainer.rebalance(snapshot);
    if (obstacle !== null) {
      throw new HttpError(409, 'not-now', `nothing is moved now: ${obstacle}`);
    }
    if (moves.length === 0) {
      return { revision, result: 'nothing', rebalance: renderRebalance(snapshot) };
    }
    const record = { origin, limit, atOnce, moved: 0, moves: [] };
    const written = await write(record);
    if (written === null) return null;
    return { revision: written, result: 'begun', rebalance: { ...record, end: null } };
  });
}

/** Asks the leader to begin no more moves. Deletes the record of a rebalance that has failed. */
export function stopRebalance(writer: PlanningWriter): Promise<RebalanceStoppedBody> {
  return withRetries(writer, async ({ rebalance, revision }, write) => {
    if (rebalance === null) return { revision, result: 'none' };
    if (rebalance.end?.type === 'stopped') return { revision, result: 'ending' };
    const isCleared = hasFailed(rebalance);
    const { modRevision: _, ...record } = rebalance;
    const end = { type: 'stopped' as const, reason: `by ${writer.origin.by}` };
    const written = await write(isCleared ? null : { ...record, end });
    return written === null
      ? null
      : { revision: written, result: isCleared ? 'cleared' : 'ending' };
  });
}

type Write = (record: Omit<Rebalance, 'modRevision'> | null) => Promise<Revision | null>;

/**
 * @param act - returns null when another client has changed the record. It is then called again
 *   with a newer snapshot.
 */
async function withRetries<T>(
  { units, clock, signal }: PlanningWriter,
  act: (snapshot: ClusterSnapshot, write: Write) => Promise<T | null>,
): Promise<T> {
  const view = await units.cluster();
  for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
    const snapshot = view.snapshot();
    const expect = snapshot.rebalance?.modRevision ?? 0;
    const done = await act(snapshot, async (record) => {
      const result = await units.writeRebalance(record, expect);
      return result.type === 'written' ? result.revision : null;
    });
    if (done !== null) return done;
    // The snapshot does not contain the other client's change yet.
    await clock.sleep(100, signal);
  }
  throw new HttpError(409, 'conflict', 'the rebalance is being changed by others, try again');
}

/** Whether the rebalance has failed and no move is in progress. Only its record is left then. */
function hasFailed({ end, moves }: Rebalance): boolean {
  return end?.type === 'failed' && moves.length === 0;
}

function alreadyRunning({ origin }: Rebalance): HttpError {
  return new HttpError(
    409,
    'conflict',
    `a rebalance is under way, asked for by ${origin.by}: it can be stopped, or waited for`,
  );
}
