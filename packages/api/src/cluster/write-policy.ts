import type { SchedulerPolicyBody, SchedulerPolicyPatch } from '@muster/protocol';
import type { WriteContext } from '../http/context.ts';
import { retryWithSnapshot } from '../http/retry.ts';
import { renderPolicy } from '../render/render.ts';

/**
 * Changes the policy that the scheduler follows.
 * @throws {HttpError} 409 when other clients keep changing it; nothing was written then
 */
export async function writeSchedulerPolicy(
  writer: WriteContext,
  patch: SchedulerPolicyPatch,
): Promise<SchedulerPolicyBody> {
  const { units, origin } = writer;
  const message = 'the policy is being changed by others, try again';
  return retryWithSnapshot(writer, message, async (snapshot) => {
    const { placement, rebalance } = { ...renderPolicy(snapshot), ...patch };
    const policy = { placement, ...(rebalance === 'auto' ? { rebalance } : {}), origin };
    const written = await units.writePolicy(policy, snapshot.policy?.modRevision ?? 0);
    return written.type === 'written' ? { placement, rebalance, origin } : null;
  });
}
