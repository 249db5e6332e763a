import type { Machine } from '@muster/core/model/machine';
import { rebootLoopRemedy } from '@muster/core/model/maintenance';
import type { RebootTask } from '@muster/core/model/maintenance';
import { osUpdatesRequester } from '@muster/core/model/package-updates';
import { defaultRebootPolicy } from '@muster/core/model/update';
import { formatTimeSpan } from '@muster/core/text/time-span';
import { awaitedInstallation, isInstallingPackages } from '@muster/core/updates/package-rollout';
import { undoOf, withUndo } from '@muster/core/updates/package-undo';
import { machineRebootInfo } from '@muster/core/updates/reboot-facts';
import { rebootWindowState } from '@muster/core/updates/window';
import type { JobPauseStep } from '../moves/triggered-jobs.ts';
import { canaryApiState } from './canary-api.ts';
import type { Reboot, RebootContext, RebootDecision } from './context.ts';
import { etcdRebootBlocker } from './etcd-rule.ts';
import { hasNewCrashLoop, unitsFailedBeforeReboot, healthProblemAfterReboot } from './health.ts';
import { capacityBlocker, osUpdateBlocker, rebootStartBlocker } from './may-begin.ts';
import { hasBegun, withPermission } from './package-rules.ts';
import { pauseJobsForReboot } from './pause-jobs.ts';
import { forecastDrain, unitRebootBlocker } from './staying-units.ts';
import { withUsualCrashes } from './usual-crashes.ts';

/** An OS update that has not rebooted its machine within this time yields to the next machine. */
const giveUpMs = 3_600_000;
/** A drained machine gives up its slot after etcd or its units have blocked it for this long. */
const blockedLimitMs = 5 * 60_000;
/** Paused triggers are resumed when something else has blocked the reboot for this long. */
const pauseLimitMs = 10_000;
/** The timeout for a running job that is not a oneshot, since it may never exit. */
const serviceLimitMs = 15 * 60_000;
const installLimitMs = 3_600_000;
const rebootLimitMs = 15 * 60_000;
const checkLimitMs = 10 * 60_000;
const crashLoopLimitMs = 2 * 60_000;

/**
 * Decides the next step of one reboot. A timeout never frees the slot of a machine that may be
 * down: only a passed health check or an operator ends its task.
 * @param others - all other reboots that are past `waiting`
 */
export function decideRebootStep(
  context: RebootContext,
  reboot: Reboot,
  others: readonly Reboot[],
): RebootDecision {
  const { id, task } = reboot;
  const machine = context.model.snapshot.machines.get(id);
  if (machine !== undefined && machine.bootId !== task.bootId)
    return booted(context, task, machine);
  if (task.state === 'checking') return check(context, reboot);
  if (task.state === 'waiting') return begin(context, reboot, others);
  const isPermitted = task.state === 'rebooting';
  if (!isPermitted && isInstallingPackages(context.model.snapshot, id)) {
    const why = describePackageWork(context, reboot);
    if (!context.hasLasted(`${id} installing`, installLimitMs)) return { why };
    return withProblem(task, why, `dpkg has not ended within ${formatTimeSpan(installLimitMs)}`);
  }
  const isLate =
    (isPermitted || machine === undefined) &&
    context.hasLasted(`${id} down ${task.since}`, rebootLimitMs);
  const limit = `${formatTimeSpan(rebootLimitMs)} after ${isPermitted ? 'its permission' : 'it vanished'}`;
  // A machine does not reboot without permission, so it may only have lost its lease.
  const absence = isPermitted ? 'it is not back yet' : 'it is down';
  const decision =
    machine === undefined || machine.system?.goesDown === true || machine.isShuttingDown === true
      ? { why: machine === undefined ? absence : 'it goes down' }
      : prepare(context, reboot, machine, others);
  if (!isLate || decision.next !== undefined) return decision;
  const problem = machine === undefined ? `not back ${limit}` : `not rebooted ${limit}`;
  return withProblem(task, decision.why, problem);
}

function describePackageWork({ model: { snapshot } }: RebootContext, { id, task }: Reboot): string {
  const updates = snapshot.packageUpdates.get(task.group);
  if (updates === undefined || undoOf(updates, id) === undefined) return 'it installs its packages';
  const report = snapshot.machines.get(id)?.system?.packages;
  const isStuck = report?.undo?.state === 'undoing' && report.error !== undefined;
  return `it rolls its update back${isStuck ? `, and retries after an error: ${report.error}` : ''}`;
}

function booted(context: RebootContext, task: RebootTask, machine: Machine): RebootDecision {
  const { ailment: _ailment, ...rest } = unpaused(task);
  const next = { ...rest, state: 'checking' as const, since: context.at, bootId: machine.bootId };
  const why = 'it has booted';
  if (task.state === 'checking' && task.isLooping !== true)
    return { next: { ...next, problem: 'it has booted again while it was checked' }, why };
  const futileReboots = countFutileReboot(context, task, machine);
  if (futileReboots === null) return { next, why };
  if (futileReboots.length < maxFutileReboots) return { next, futileReboots, why };
  return { next: { ...next, isLooping: true, problem: loopProblem }, futileReboots, why };
}

/** Returns what would block the reboot even after a drain, so that the drain does not begin. */
function blockerAfterDrain(
  context: RebootContext,
  reboot: Reboot,
  others: readonly Reboot[],
): string | null {
  const { leaving, blocker } = forecastDrain(context, reboot);
  return etcdRebootBlocker(context, reboot, others, leaving) ?? blocker;
}

function begin(context: RebootContext, reboot: Reboot, others: readonly Reboot[]): RebootDecision {
  const { model, at } = context;
  const { id, task } = reboot;
  const stored = model.snapshot.maintenance.get(id)?.task;
  const isRepair =
    stored?.origin.by === osUpdatesRequester && awaitedInstallation(model.snapshot, id);
  if (stored?.type === 'drain' && !isRepair)
    return { why: 'it was drained by hand: uncordon or reboot it' };
  const accepted = model.snapshot.maintenance.get(id)?.accepted;
  const isAccepted = accepted?.bootId === task.bootId && accepted.nextVersion === task.nextVersion;
  if (isAccepted && awaitedInstallation(model.snapshot, id) === undefined) {
    return { why: 'it was taken as it is: `musterctl reboot` tries again' };
  }
  const why =
    rebootStartBlocker(context, reboot, others) ?? blockerAfterDrain(context, reboot, others);
  if (why !== null) return task.isUpdate === true ? { why } : wait(context, reboot, why);
  const units = model.hosts.get(id)?.placed.size ?? 0;
  return { next: { ...task, state: 'draining', since: at, units }, why: 'it is next' };
}

/** Permits a drained machine to reboot, and withdraws the permission if it no longer applies. */
function prepare(
  context: RebootContext,
  reboot: Reboot,
  machine: Machine,
  others: readonly Reboot[],
): RebootDecision {
  const { model, at, hasLasted } = context;
  const { id, task } = reboot;
  const [failure] = task.isUpdate === true ? Object.values(task.failed ?? {}) : [];
  if (failure !== undefined && task.state === 'draining') {
    // The update may be the cause, because earlier machines were checked without these units.
    const problem = `a unit does not run where it was moved: ${failure}`;
    return withProblem(unpaused(task), '`musterctl reboot` goes on nevertheless', problem);
  }
  const unwanted = osUpdateBlocker(context, reboot);
  if (unwanted !== null) return { next: null, why: unwanted };
  if (task.isUpdate === true && hasLasted(`${id} out`, giveUpMs)) {
    return { next: null, why: `it could not be rebooted within ${formatTimeSpan(giveUpMs)}` };
  }
  // Machines that are only draining do not count, or two of them could wait for each other.
  const down = others.filter((other) => other.task.state !== 'draining');
  const other =
    rebootStartBlocker(context, reboot, down) ??
    unitRebootBlocker(context, reboot) ??
    etcdRebootBlocker(context, reboot, down);
  const job = other === null && task.isForced !== true ? awaitedJob(context, reboot) : null;
  const blocker = job === null ? other : `${job.unit}: ${job.reason}`;
  const group = task.isUpdate === true ? model.snapshot.updateGroups.get(task.group) : undefined;
  const window = group === undefined ? null : rebootWindowState(group, at).period;
  // A newer update may have arrived meanwhile. The machine keeps its slot, and its old version.
  const info = machineRebootInfo(model.snapshot, machine);
  const { group: _group, zone: _zone, version: _version, kernel: _kernel, ...facts } = info;
  if (task.state === 'rebooting') {
    const isOutdated =
      window?.end !== task.window?.end ||
      (facts.nextVersion ?? task.nextVersion) !== task.nextVersion ||
      hasNewUnits(context, id);
    if (blocker === null && !isOutdated) return { why: machine.system?.staysUp ?? 'it may reboot' };
    const { window: _window, problem: _problem, ...rest } = task;
    const why = blocker ?? 'its permission is out of date';
    return { next: { ...rest, state: 'draining', since: at }, why };
  }
  if (other !== null) return holdUp(context, reboot, down, other);
  if (blocker !== null && task.pausesJobs !== true)
    return { next: { ...task, pausesJobs: true }, why: blocker };
  if (blocker !== null || task.failedBefore === undefined) {
    return wait(context, reboot, blocker ?? 'it has not reported on its system yet');
  }
  const next = { ...task, ...facts, state: 'rebooting' as const, since: at };
  const permitted = { next: window === null ? next : { ...next, window }, why: 'it may reboot' };
  return permitUndo(context, reboot) ?? permitInstallation(context, reboot) ?? permitted;
}

/** Lets a drained machine take its update back, or returns null if it does not have to. */
function permitUndo({ model, at }: RebootContext, { id, task }: Reboot): RebootDecision | null {
  const updates = model.snapshot.packageUpdates.get(task.group);
  if (updates?.canary === undefined || undoOf(updates, id)?.stage !== 'draining') return null;
  const canary = withUndo(updates.canary, { machine: id, stage: 'undoing' });
  const why = 'it may roll its update back';
  return { next: { ...task, since: at }, packages: { ...updates, canary }, why };
}

/**
 * Lets a drained machine install its packages, or returns null if it has none. The task then counts
 * as requested by a user, so that neither a pause, the window nor a timeout ends it.
 */
function permitInstallation({ model, at }: RebootContext, reboot: Reboot): RebootDecision | null {
  const updates = awaitedInstallation(model.snapshot, reboot.id);
  const { isUpdate, ...task } = reboot.task;
  if (updates === undefined || isUpdate !== true) return null;
  // Once a machine has the new packages, they may be the cause of a crash.
  const noted = updates.isInUse ? updates : withUsualCrashes(model.snapshot, updates, at);
  const packages = withPermission(model, noted, reboot);
  return { next: { ...task, since: at }, packages, why: 'it may install its packages' };
}

function awaitedJob(
  { model, hasLasted }: RebootContext,
  { id, task }: Reboot,
): JobPauseStep['waitsFor'] {
  const isOverdue =
    task.pausesJobs === true &&
    (task.state === 'rebooting' || hasLasted(`${id} paused`, serviceLimitMs));
  return pauseJobsForReboot(model, id, !isOverdue).waitsFor;
}

/** Makes a blocked reboot wait. After timeouts, resumes its jobs and gives up its slot. */
function holdUp(
  context: RebootContext,
  reboot: Reboot,
  down: readonly Reboot[],
  why: string,
): RebootDecision {
  const { at, hasLasted } = context;
  const { id, task } = reboot;
  if (task.pausesJobs === true && hasLasted(`${id} paused in vain`, pauseLimitMs))
    return { next: unpaused(task), why };
  // A machine that is rebooted again, or has new packages, has to pass its check to free its slot.
  const { snapshot } = context.model;
  const keepsSlot = task.isRepeated === true || hasBegun(snapshot, snapshot.machines.get(id));
  // A machine that was drained meanwhile may need this slot for the repair that ends its drain.
  const lasting =
    capacityBlocker(context, reboot, down) ?? blockerAfterDrain(context, reboot, down);
  const isBlocked = !keepsSlot && lasting !== null;
  if (!isBlocked || !hasLasted(`${id} blocked`, blockedLimitMs)) return wait(context, reboot, why);
  const waiting = { ...unpaused(task), state: 'waiting' as const, since: at };
  return { next: task.isUpdate === true ? null : waiting, why };
}

function unpaused({ pausesJobs: _pausesJobs, ...task }: RebootTask): RebootTask {
  return task;
}

/** Records the failed units as early as possible, because anybody may reboot the machine. */
function wait({ model }: RebootContext, { id, task }: Reboot, why: string): RebootDecision {
  const failedBefore = task.failedBefore === undefined ? unitsFailedBeforeReboot(model, id) : null;
  return failedBefore === null ? { why } : { next: { ...task, failedBefore }, why };
}

/** Whether a unit was assigned after the permission, which the machine then does not use. */
function hasNewUnits({ model: { snapshot, hosts } }: RebootContext, id: string): boolean {
  const permitted = snapshot.maintenance.get(id)?.modRevision ?? 0;
  return [...(hosts.get(id)?.placed.keys() ?? [])].some((name) => {
    return (snapshot.assignments.get(name)?.get(id)?.createRevision ?? 0) > permitted;
  });
}

function check(context: RebootContext, reboot: Reboot): RebootDecision {
  const { model, hasLasted } = context;
  const { id, task } = reboot;
  if (task.isLooping === true) return { why: rebootLoopRemedy(id) };
  const { settleMs } = model.snapshot.updateGroups.get(task.group) ?? defaultRebootPolicy;
  const why = healthProblemAfterReboot(context, reboot);
  // No timeout runs meanwhile, because it may be the leader that is cut off.
  if (why === null && canaryApiState(model.snapshot, id) === 'unknown')
    return { why: 'the leader has yet to connect to its API' };
  // The overall timeout catches a machine whose health flaps, but tolerates one short failure.
  const isOverdue = hasLasted(`${id} checking ${task.bootId}`, checkLimitMs + 2 * settleMs);
  if (why !== null) {
    const limitMs = unhealthyLimitMs(context, reboot);
    const isLate = hasLasted(`${id} unwell ${task.bootId}`, limitMs) || isOverdue;
    if (!isLate || task.ailment !== undefined) return { why };
    const problem = `not well ${formatTimeSpan(limitMs)} after it was back: ${why}`;
    return { next: { ...task, problem, ailment: why }, why };
  }
  if (hasLasted(`${id} well ${task.bootId}`, settleMs)) return { next: null, why: 'it is well' };
  return { why: `it has to stay well for ${formatTimeSpan(settleMs)}` };
}

/** A crash loop would outlast the usual limit anyway, and the rollback may end an outage. */
function unhealthyLimitMs({ model }: RebootContext, reboot: Reboot): number {
  const { canary, rollback } = model.snapshot.packageUpdates.get(reboot.task.group) ?? {};
  const mayRollBack = rollback && canary?.machine === reboot.id && canary.failure === undefined;
  return mayRollBack && hasNewCrashLoop(model, reboot) ? crashLoopLimitMs : checkLimitMs;
}

function withProblem(task: RebootTask, why: string, problem: string): RebootDecision {
  return task.problem === problem ? { why } : { next: { ...task, problem }, why };
}

const dayMs = 24 * 3_600_000;
const maxFutileReboots = 3;

const loopProblem = `it was rebooted ${maxFutileReboots} times within a day, without a new version of the system or the kernel`;

/**
 * Records a finished update reboot that changed neither the OS nor the kernel version. Returns null
 * for any other reboot.
 */
function countFutileReboot(
  { model, at }: RebootContext,
  task: RebootTask,
  { id, system }: Machine,
): readonly number[] | null {
  if (task.isUpdate !== true || task.state === 'checking') return null;
  if (system?.version !== task.version || system?.kernel !== task.kernel) return null;
  const before = model.snapshot.maintenance.get(id)?.futileReboots ?? [];
  const recent = before.filter((each) => at - each < dayMs);
  return [...recent, at].slice(-maxFutileReboots);
}
