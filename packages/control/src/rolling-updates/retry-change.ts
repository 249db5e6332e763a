import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry, UnitWriteResult } from '@muster/core/interfaces/unit-registry';
import type { Revision } from '@muster/core/model/unit';
import type { RolloutRetryBody } from '@muster/protocol/bodies';
import type { WriteContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { conflictPauseMs, retryOnConflict, viewCatchUpTimeoutMs } from '../common/retry.ts';
import { planChangeRetry } from './plan-retry.ts';
import type { ChangeRetryPlan, ChangeRetryTarget } from './plan-retry.ts';

const maxAttempts = 10;

/**
 * Restarts the failed copies of a change, and then removes its failures. If this process dies in
 * between, the failures still hold the change back, and the request can be repeated.
 * @throws {NotFoundError} @throws {RequestError}
 */
export async function retryFailedChange(
  writer: WriteContext,
  target: ChangeRetryTarget,
): Promise<RolloutRetryBody> {
  const { units: registry, origin, clock, signal } = writer;
  const view = await registry.cluster();
  const known = await latestRevision(registry, target);
  const restarted = new Map<string, boolean>();
  const lifted = new Set<string>();
  const units = new Set<string>();
  let written = 0;
  const body = await retryOnConflict<RolloutRetryBody>(async () => {
    const snapshot = await view.atLeast(Math.max(known, written), viewCatchUpTimeoutMs);
    const plan = planChangeRetry(snapshot, target, origin);
    for (const name of plan.units) units.add(name);
    // A unit or a change that fails again at once is not tried twice for one request.
    const restarts = plan.restarts.filter(({ name }) => lifted.size === 0 && !restarted.has(name));
    const changes = plan.changes.filter(({ name }) => !lifted.has(name));
    const results = await carryOut(registry, { ...plan, restarts, changes }, snapshot);
    if (results.length === 0) {
      const project = 'project' in target ? snapshot.projects.get(target.project) : undefined;
      return {
        revision: snapshot.revision,
        result: written === 0 ? 'nothing' : 'begun',
        ...(project === undefined ? {} : { number: project.revision }),
        units: [...units].sort(),
        runAgain: [...restarted].flatMap(([name, isOnce]) => (isOnce ? name : [])).sort(),
      };
    }
    for (const result of results)
      if (result.type === 'written') written = Math.max(written, result.revision);
    for (const [i, { name, set }] of restarts.entries())
      if (results[i]?.type === 'written') restarted.set(name, set?.rerun !== undefined);
    if (restarts.length === 0 && plan.moves === null)
      for (const [i, { name }] of changes.entries())
        if (results[i]?.type === 'written') lifted.add(name);
    if (results.some(({ type }) => type === 'conflict')) await clock.sleep(conflictPauseMs, signal);
    return null;
  }, maxAttempts);
  if (body !== null) return body;
  throw new RequestError('conflict', 'others keep changing these units, try again');
}

/** Reads from etcd directly, and so fails in an outage, in which the view would be stale. */
async function latestRevision(
  registry: UnitRegistry,
  target: ChangeRetryTarget,
): Promise<Revision> {
  if ('project' in target) return registry.projects.modRevision(target.project);
  const [change] = (await registry.changes([target.unit])).values();
  return change?.modRevision ?? 0;
}

/** Carries out the first step of the plan. Returns an empty list if no step is left. */
async function carryOut(
  registry: UnitRegistry,
  { restarts, moves, changes }: ChangeRetryPlan,
  snapshot: ClusterSnapshot,
): Promise<readonly UnitWriteResult[]> {
  if (restarts.length > 0) return registry.write(restarts);
  if (moves !== null) return [await registry.writeMoves(moves, snapshot.moves?.modRevision ?? 0)];
  return Promise.all(changes.map((change) => registry.writeChange(change)));
}
