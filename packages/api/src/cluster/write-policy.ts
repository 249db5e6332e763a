import type { SchedulerPolicyBody, SchedulerPolicyPatch } from '@muster/protocol';
import { assertFeatureSupported } from '../http/assert-supported.ts';
import type { WriteContext } from '../http/context.ts';
import { retryWithSnapshot } from '../http/retry.ts';
import { renderPolicy } from '../render/render.ts';

/**
 * Changes the settings of the cluster.
 * @throws {HttpError} 409 when other clients keep changing them, or a musterd is too old
 */
export async function writeSchedulerPolicy(
  writer: WriteContext,
  patch: SchedulerPolicyPatch,
): Promise<SchedulerPolicyBody> {
  const { units, origin } = writer;
  const message = 'the policy is being changed by others, try again';
  return retryWithSnapshot(writer, message, async (snapshot) => {
    if (patch.etcd === 'large') assertFeatureSupported(snapshot, 'largeEtcd');
    if (patch.packages?.length) assertFeatureSupported(snapshot, 'setupPackages');
    if (patch.dismiss?.length) assertFeatureSupported(snapshot, 'checklist');
    const {
      placement,
      rebalance,
      etcd,
      packages = [],
      dismiss = [],
    } = { ...renderPolicy(snapshot), ...patch };
    const listed = {
      ...(packages.length > 0 && { packages: [...new Set(packages)] }),
      ...(dismiss.length > 0 && { dismiss: [...new Set(dismiss)] }),
    };
    const policy = {
      placement,
      ...(rebalance === 'auto' ? { rebalance } : {}),
      ...(etcd === 'large' ? { etcd } : {}),
      ...listed,
      origin,
    };
    const written = await units.policy.write(policy, snapshot.policy?.modRevision ?? 0);
    return written.type === 'written' ? { placement, rebalance, etcd, ...listed, origin } : null;
  });
}
