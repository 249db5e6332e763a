import { hasProjectPrefix, projectServiceName } from '@muster/core/confinement/ownership';
import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import { isMachineRole } from '@muster/core/model/access';
import type { Identity } from '@muster/core/model/access';
import { builderProjectOf } from '@muster/core/projects/builder-unit';
import { previewPoolOf } from '@muster/core/projects/previews';
import { hostCredentialName } from '@muster/core/routes/proxy-credentials';
import { forEachLimited } from '@muster/core/runtime/concurrency';
import { ConflictError, messageOf } from '@muster/core/runtime/errors';
import { warnOnce } from '@muster/core/runtime/log';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { shortList } from '@muster/core/text/first-few';
import { serverUrl } from '@muster/trust/names';
import type { ControlContext, WriteContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { apiUrlOf } from '../common/peers.ts';
import { viewCatchUpTimeoutMs } from '../common/retry.ts';
import { waitForView } from '../common/wait-for-view.ts';
import { markPreviewForRemoval, removePreviewLimits } from '../limits/write-limits.ts';
import { applyProject } from '../projects/apply-project.ts';
import { destroyUnits } from '../units/destroy-units.ts';

type RemovalContext = ControlContext & WriteContext;

/** This is longer than the 90 s after which systemd kills a service that does not stop. */
const stopTimeoutMs = 120_000;
const machinesAtOnce = 16;

/**
 * Removes a preview with all that it has left. Its limits are marked first, which refuses further
 * applies, and are removed last. If a step fails, the leader or another call repeats the steps.
 * @returns whether the preview existed
 */
export async function removePreview(context: RemovalContext, project: string): Promise<boolean> {
  const view = await context.units.cluster();
  await view.refresh(viewCatchUpTimeoutMs);
  if (previewPoolOf(view.snapshot(), project) === null) {
    const message = `${project} is not a preview, so nothing was removed. Previews have names such as pr7-shop, and are deployed after "musterctl preview enable"`;
    throw new RequestError('refused', message);
  }
  const existed = view.snapshot().limits.has(project);
  // The steps run in any case, because a job may have set secrets before its first apply failed.
  await markPreviewForRemoval(context.units, project);
  await finishRemoval(context, project);
  return existed;
}

/** Finishes the removals that have failed or were interrupted, while this musterd leads. */
export async function finishPreviewRemovals(
  context: ControlContext & ClockAndLog,
  view: Pick<ClusterView, 'snapshot'>,
  signal: AbortSignal,
): Promise<void> {
  const { clock, log } = context;
  const pass = async (): Promise<void> => {
    const origin = { by: 'muster', at: Math.round(clock.now()) };
    const removals = [...view.snapshot().limits.values()]
      .filter(({ isBeingRemoved }) => isBeingRemoved)
      .map(({ project }) => finishRemoval({ ...context, origin, signal }, project));
    for (const result of await Promise.allSettled(removals))
      if (result.status === 'rejected') throw result.reason;
  };
  const onFailure = warnOnce(log, 'removing a preview failed, will try again');
  await new ReconcileLoop({ clock, pass, resyncMs: 60_000, maxBackoffMs: 60_000, onFailure }).run(
    signal,
  );
}

async function finishRemoval(context: RemovalContext, project: string): Promise<void> {
  await context.units.restores.assertNotHeld();
  const view = await context.units.cluster();
  // Another server may finish the same removal first, after which the preview can be created again.
  const isDue = async (): Promise<boolean> => {
    await view.refresh(viewCatchUpTimeoutMs);
    return view.snapshot().limits.get(project)?.isBeingRemoved === true;
  };
  for (const step of [stopUnits, removeData, removeRecords]) {
    if (!(await isDue())) return;
    await step(context, view, project).catch(async (error: unknown) => {
      if (await isDue()) throw error;
    });
  }
}

function isUnitOf(project: string, unit: string): boolean {
  return hasProjectPrefix(project, unit) || unit === projectServiceName(project);
}

async function stopUnits(
  context: RemovalContext,
  view: ClusterView,
  project: string,
): Promise<void> {
  if (view.snapshot().projects.has(project))
    await applyProject(context, project, { destroy: true });
  // Such a unit is left if a build was killed. It would keep the project's variables in use.
  const builders = [...view.snapshot().units.keys()].filter(
    (name) => builderProjectOf(name) === project,
  );
  await destroyUnits(context.units, builders, context.origin);

  const remaining = (): string[] => {
    const { projects, units, states, addresses } = view.snapshot();
    const names = new Set([...units.keys(), ...states.keys(), ...addresses.keys()]);
    const own = [...names].filter((name) => isUnitOf(project, name));
    return own.length === 0 && projects.has(project) ? [project] : own;
  };
  await waitForView(view, () => remaining().length === 0, stopTimeoutMs, context);
  if (remaining().length > 0)
    throw new ConflictError(
      unfinished(project, `it waits for the end of ${shortList(remaining())}`),
    );
}

/** Asks every machine, because no record says where units with `Sticky=no` have left files. */
async function removeData(
  context: RemovalContext,
  view: ClusterView,
  project: string,
): Promise<void> {
  const { access, peers, self, signal } = context;
  if (access === undefined)
    throw new RequestError('no-authority', 'this machine was set up by hand: ask another server');
  const machines = (await access.registry.holders()).filter(
    ({ role, revoked }) => isMachineRole(role) && revoked === undefined,
  );
  const removeOn = async ({ name, address }: Identity): Promise<void> => {
    if (name === self.machineId) return removeLocalPreviewData(context, project);
    // A server that runs no units has no presence.
    const present = view.snapshot().machines.get(name) ?? null;
    const url =
      present === null && address !== null
        ? serverUrl(address, access.port)
        : apiUrlOf(name, present);
    await (await peers(name, url)).removeLocalPreviewData(project, signal);
  };
  const failures: string[] = [];
  await forEachLimited(machines, machinesAtOnce, (machine) =>
    removeOn(machine).catch((error: unknown) => {
      failures.push(`${machine.hostname} (${messageOf(error)})`);
    }),
  );
  if (failures.length === 0) return;
  const why = `data may be left on ${shortList(failures)}`;
  const message = `${unfinished(project, why)}. If a machine is gone for good, run "musterctl machine forget"`;
  throw new RequestError('machine-unreachable', message);
}

/** Deletes this machine's directories of a preview, but only if that is marked for removal. */
export async function removeLocalPreviewData(
  { units, removeProjectData }: ControlContext,
  project: string,
): Promise<void> {
  if ((await units.projects.limits({ isFresh: true })).get(project)?.isBeingRemoved !== true)
    throw new RequestError('refused', `${project} is not a preview that is being removed`);
  await removeProjectData?.(project);
}

async function removeRecords(
  { units }: RemovalContext,
  view: ClusterView,
  project: string,
): Promise<void> {
  const snapshot = view.snapshot();
  const remembered = new Set([...snapshot.pins.keys(), ...snapshot.runs.keys()]);
  for (const { name, modRevision } of secretsOf(snapshot, project)) {
    await units.credentials.remove(name, modRevision);
    if ((await units.credentials.record(name)) !== null)
      throw new ConflictError(unfinished(project, `${name} was set again`));
  }
  await units.projects.forgetUnits([...remembered].filter((name) => isUnitOf(project, name)));
  await removePreviewLimits(units, project);
}

/** Returns the preview's secrets, and the certificates that muster has obtained for its hosts. */
function secretsOf({ credentials, limits }: ClusterSnapshot, project: string) {
  const certificates = limits.get(project)?.hosts.map((host) => hostCredentialName('issued', host));
  return [...credentials.values()].filter(
    ({ name }) => hasProjectPrefix(project, name) || certificates?.includes(name),
  );
}

function unfinished(project: string, why: string): string {
  return `${project} is not removed yet: ${why}. The cluster keeps trying, and you can repeat this command`;
}
