import type {
  UnitRegistry,
  UnitWrite,
  UnitWriteResult,
} from '@muster/core/interfaces/unit-registry';
import type { RouteClaimWrite } from '@muster/core/model/route';
import type { Revision } from '@muster/core/model/unit';
import { Mutex } from '@muster/core/runtime/concurrency';
import { RequestError } from '../common/errors.ts';
import { retryOnConflict, viewCatchUpTimeoutMs } from '../common/retry.ts';
import { describeConfinementViolation, findPortOrDomainViolation } from '../limits/violations.ts';
import { decideRouteHostClaim } from './decide-claim.ts';
import { hasRouteOrProxyUnit, routeCheckInputOfWrites } from './routing-change.ts';
import type { RouteCheckInput } from './routing-change.ts';

/** An attempt is repeated only after another claim has succeeded, so this is no busy loop. */
const maxAttempts = 50;
/** Serialises the claims of one musterd, because concurrent ones would only conflict. */
const queues = new WeakMap<UnitRegistry, Mutex>();

/**
 * Checks that a change may use its route hosts, and returns the claim to store. Writes nothing.
 * @throws {RequestError} when the change is refused
 */
export async function prepareRouteHostClaim(
  registry: UnitRegistry,
  change: RouteCheckInput,
): Promise<RouteClaimWrite> {
  const [view, lastClaim] = await Promise.all([registry.cluster(), registry.lastClaim()]);
  const snapshot = await view.atLeast(Math.max(1, lastClaim), viewCatchUpTimeoutMs);
  const { owners, refusals } = decideRouteHostClaim(snapshot, change);
  const refusal = refusals[0] ?? change.check?.(snapshot)[0];
  if (refusal !== undefined) throw new RequestError('refused', refusal);
  // Check the limits again. If they change later still, the write fails on `last-claim`.
  for (const { name, project, facts } of change.units) {
    const pool = snapshot.limits.get(project ?? '')?.pool;
    const limits = new Map([...snapshot.limits].filter(([owner]) => owner !== pool));
    const trespass = findPortOrDomainViolation(limits, facts);
    if (trespass !== null && trespass.project !== project)
      throw new RequestError('refused', describeConfinementViolation(name, trespass));
  }
  return { lastClaim, owners };
}

/**
 * Stores a change together with the claim on its route hosts, and retries after a rival claim.
 * @param write - gets no claim if the change needs none. It returns null after a conflict.
 * @throws {RequestError} when the change is refused
 */
export function withRouteHostClaim<T>(
  registry: UnitRegistry,
  change: RouteCheckInput,
  write: (claim?: RouteClaimWrite) => Promise<T | null>,
): Promise<T | null> {
  if (!change.check && !hasRouteOrProxyUnit(change)) return write();
  let tried: Revision | null = null;
  const attempt = async (): Promise<{ readonly written: T | null } | null> => {
    const claim = await prepareRouteHostClaim(registry, change);
    // If no other claim has come first, the conflict has another cause, which the caller handles.
    if (claim.lastClaim === tried) return { written: null };
    tried = claim.lastClaim;
    const written = await write(claim);
    return written === null ? null : { written };
  };
  const queue = queues.getOrInsertComputed(registry, () => new Mutex());
  return queue.run(async () => (await retryOnConflict(attempt, maxAttempts))?.written ?? null);
}

/**
 * Like `UnitRegistry.write`, but also claims the hosts of the units' routes.
 * @param fresh - the writes to check, which include all that bring a new file
 */
export async function writeUnitsClaimingDomains(
  registry: UnitRegistry,
  writes: readonly UnitWrite[],
  fresh: readonly UnitWrite[],
  check?: RouteCheckInput['check'],
): Promise<readonly UnitWriteResult[]> {
  const written = new Map<UnitWrite, UnitWriteResult>();
  await withRouteHostClaim(
    registry,
    { ...routeCheckInputOfWrites(fresh), check },
    async (claim) => {
      const left = writes.filter((write) => !written.has(write));
      const results = await registry.write(left, claim);
      for (const [i, write] of left.entries())
        if (results[i]?.type === 'written') written.set(write, results[i]);
      return written.size === writes.length ? written : null;
    },
  );
  return writes.map((write) => written.get(write) ?? { type: 'conflict' });
}
