import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { ProjectRevision } from '@muster/core/model/project';
import { isUpgraded } from '@muster/core/model/releases';
import { atomicUndoRefusal, isUndoDue, stuckRolloutMs } from '@muster/core/projects/atomic-undo';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { warnOnce } from '@muster/core/runtime/log';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import type { RolloutBody } from '@muster/protocol/bodies';
import { RequestError, isRefusal } from '../common/errors.ts';
import { retryFailedChange } from '../rolling-updates/retry-change.ts';
import { applyProject, planProject } from './apply-project.ts';
import type { ProjectApplyContext } from './apply-project.ts';
import { renderRollout } from './render-projects.ts';
import { unitsToResume } from './resume-after-secret.ts';
import { isUndoneOnFailure } from './rollback-status.ts';

export type AtomicUndoContext = Omit<ProjectApplyContext, 'origin'> & ClockAndLog;

/**
 * Undoes the atomic revisions that have failed while this musterd leads. Both the undo and its
 * refusal are conditional on the project's record, so a second or a former leader changes nothing.
 * The loop also retries the rolling updates that were waiting for a secret.
 */
export async function undoFailedRevisions(
  context: AtomicUndoContext,
  view: Pick<ClusterView, 'snapshot' | 'onChange'>,
  signal: AbortSignal,
): Promise<void> {
  const { clock, log } = context;
  /** Since when each failed revision has been seen failing, by its create revision. */
  let failedSince = new Map<number, number>();
  const pass = async (): Promise<void> => {
    // This comes first, because a failure that a new secret ends must not cause an undo.
    const retries = await Promise.allSettled(
      unitsToResume(view.snapshot()).map(({ unit, origin }) =>
        retryFailedChange({ ...context, origin, signal }, { unit }),
      ),
    );
    const snapshot = view.snapshot();
    const now = clock.monotonic();
    const failed = [...snapshot.projects.keys()].flatMap(
      (name) => failureOf(context, snapshot, name) ?? [],
    );
    const keys = failed.map(({ revision }) => revision.createRevision);
    failedSince = new Map(keys.map((key) => [key, failedSince.get(key) ?? now]));
    if (failed.length > 0) loop.kick();
    const due = failed.filter(
      ({ revision }) => now - (failedSince.get(revision.createRevision) ?? now) >= stuckRolloutMs,
    );
    const results = await Promise.allSettled(due.map((each) => settle(context, snapshot, each)));
    for (const result of [...retries, ...results])
      if (result.status === 'rejected') throw result.reason;
  };
  const onFailure = warnOnce(log, 'rolling back a failed revision failed, will try again');
  // A pass computes whole rollouts, so it must not take much of the scheduler's time.
  const restMs = (passMs: number): number => Math.max(500, 10 * passMs);
  const loop = new ReconcileLoop({ clock, pass, resyncMs: 60_000, restMs, onFailure });
  const unsubscribe = view.onChange(() => loop.kick());
  await loop.run(signal);
  unsubscribe();
}

interface Failure {
  readonly revision: ProjectRevision;
  readonly rollout: RolloutBody;
}

function failureOf(
  { explainer }: AtomicUndoContext,
  snapshot: ClusterSnapshot,
  name: string,
): Failure | null {
  const project = snapshot.projects.get(name);
  const revision = project && currentProjectRevision(snapshot, project);
  if (!revision || !isUndoneOnFailure(snapshot, project, revision)) return null;
  const rollout = renderRollout(snapshot, explainer, name);
  return isUndoDue(rollout) ? { revision, rollout } : null;
}

/** Stores the undo or its refusal. A refusal is final, so that no undo disturbs a repair by hand. */
async function settle(
  context: AtomicUndoContext,
  snapshot: ClusterSnapshot,
  failure: Failure,
): Promise<void> {
  const { project: name, number } = failure.revision;
  const project = snapshot.projects.get(name);
  const why = await undo(context, snapshot, failure).catch((error: unknown) => {
    // The next pass decides anew if the cluster has changed, or if etcd or a bundle replica was
    // unavailable.
    if (!isRefusal(error)) throw error;
    return error.code === 'stale-plan' || error.code === 'conflict' ? null : error.message;
  });
  if (why === null || project === undefined) return;
  const refused = { ...project, notUndone: { number, why } };
  if (await context.units.projects.switchTo({ project: refused, revision: null, expired: [] }))
    context.log.warn({ project: name, number, why }, 'a failed revision is not rolled back');
}

/** Returns the refusal, or null if the undo is stored. */
async function undo(
  context: AtomicUndoContext,
  snapshot: ClusterSnapshot,
  { revision, rollout }: Failure,
): Promise<string | null> {
  const { project, number, units, dropped, createRevision } = revision;
  const writer: ProjectApplyContext = {
    ...context,
    origin: { by: revision.origin.by, at: context.clock.now() },
    undoes: { number, why: rollout.why ?? '', ...(isUpgraded(snapshot) && failedRunOf(rollout)) },
    precondition: (latest) => {
      if (failureOf(context, latest, project)?.revision.createRevision !== createRevision)
        throw new RequestError('stale-plan', `revision ${number} no longer fails`);
    },
  };
  const request = { undo: 0, base: number, isByLeader: true } as const;
  const plan = await planProject(writer, project, request);
  // A dropped unit may still have the file of a revision that was never completed.
  const fileOf = (name: string) =>
    snapshot.files.get((dropped.has(name) ? snapshot.units : units).get(name)?.hash ?? '');
  const refusal = atomicUndoRefusal({ fileOf }, plan.changes) ?? plan.refusals[0];
  if (refusal !== undefined) return refusal;
  if (!plan.hasChanges) return 'the last completed revision has the same units';
  const stored = await applyProject(writer, project, { ...request, plan: plan.id });
  const { warnings } = stored;
  context.log.info({ project, ...writer.undoes, warnings }, 'a failed revision is rolled back');
  return null;
}

/** The undo replaces the rollout that names the run, whose log people still want to see. */
function failedRunOf({ units, stuckAt }: RolloutBody) {
  const { unit, failure } = units.find((each) => each.unit === stuckAt?.unit) ?? {};
  if (unit === undefined || failure?.invocationId == null) return null;
  return { run: { unit, machine: failure.machine, invocationId: failure.invocationId } };
}
