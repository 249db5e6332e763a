import type { PolicyBody, PolicyPatch } from '@muster/protocol';
import { HttpError } from '../http/http-error.ts';
import { renderPolicy } from '../render/policy.ts';
import type { Writer } from '../http/context.ts';

/** How often to try again when another client has changed the policy in the meantime. */
const maxAttempts = 5;

/**
 * Changes the policy that the scheduler follows.
 * @throws {HttpError} 409 when other clients keep changing it; nothing was written then
 */
export async function writePolicy(
  { units, clock, origin, signal }: Writer,
  patch: PolicyPatch,
): Promise<PolicyBody> {
  const view = await units.cluster();
  for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
    const snapshot = view.snapshot();
    const { placement, rebalance } = { ...renderPolicy(snapshot), ...patch };
    const policy = { placement, ...(rebalance === 'auto' ? { rebalance } : {}), origin };
    const written = await units.writePolicy(policy, snapshot.policy?.modRevision ?? 0);
    if (written.type === 'written') return { placement, rebalance, origin };
    // The snapshot does not contain the other client's change yet.
    await clock.sleep(100, signal);
  }
  throw new HttpError(409, 'conflict', 'the policy is being changed by others, try again');
}
