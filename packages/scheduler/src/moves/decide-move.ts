import { isHolder } from '@muster/core/model/assignment';
import type { MoveOrder } from '@muster/core/model/move';
import { describeDownload } from '@muster/core/model/unit-state';
import { processActivityOf, isActive } from '@muster/core/status/activity';
import { summarizeRefusals } from '@muster/core/text/group-reasons';
import { awaitedInstallation } from '@muster/core/updates/package-rollout';
import { updateGroupOf } from '@muster/core/updates/reboot-facts';
import { evictionReason } from '../constraints/filter.ts';
import { describeMissingResource } from '../constraints/resources.ts';
import { addUnit, isSchedulable, removeUnit } from '../hosts/host.ts';
import type { Host } from '../hosts/host.ts';
import {
  hasJobExited,
  healthStatusOn,
  isRunning,
  reportedState,
  servesWhileUnhealthy,
} from '../hosts/unit-status.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Model } from '../model/model.ts';
import { pendingSpecForMove } from '../model/rolling-units.ts';
import {
  candidateHostsFor,
  groupRejectionReason,
  unitOrGroupRejection,
} from '../selection/group-filter.ts';
import { bestHost, rolloutPlannedMachine, scorerFor } from '../selection/score.ts';
import type { BudgetRefusal, DisruptionBudget } from './disruption-budget.ts';
import { routedCopyStopBlocker } from './ingress-machines.ts';
import { moveGroupsOn, moveOrderFor } from './move-group.ts';
import { stoppingUnits } from './successors.ts';
import type { MoveGroup } from './move-group.ts';
import { liveAssignments } from './move-progress.ts';
import { triggeredJobs } from './triggered-jobs.ts';
import { requestedMoveTarget } from '../constraints/sticky.ts';

/**
 * The decision about a group of units that should leave its machine:
 * - `goes`: it can move to `to` now.
 * - `waits`: it can move later.
 * - `stays`: no other machine can take it, or it is tied to this one.
 * - `held`: another machine could take it, but it must not be stopped.
 */
export type MoveDecision = { readonly group: MoveGroup } & (
  | {
      readonly type: 'goes';
      readonly to: Host;
      readonly order: MoveOrder;
      readonly isDown: boolean;
    }
  | {
      readonly type: 'waits' | 'stays' | 'held';
      readonly reason: string;
      readonly isFinished?: true;
    }
);

export interface MoveOptions {
  /** Whether to ignore running jobs, proxies and `MaxUnavailable=`. */
  readonly isForced?: boolean;
  readonly budget: Pick<DisruptionBudget, 'refusal' | 'spend'>;
  /** Units that are already moving, or that the current plan changes. */
  readonly busy: ReadonlySet<string>;
  /** Whether the units may go to this machine. By default, they may go to any. */
  readonly isTarget?: (machine: string) => boolean;
}

/**
 * Decides whether and where these units move. If they can go now, the move is applied to the model
 * and charged to the budget.
 */
export function decideMove(
  model: Model,
  group: MoveGroup,
  from: Host,
  { isForced = false, budget, busy, isTarget = () => true }: MoveOptions,
): MoveDecision {
  const isForSocket = group.some(({ name }) => name.endsWith('.socket'));
  const names = group.map(({ name }) => name);
  const { jobs, daemons, refusal: unpausable } = triggeredJobs(model, names, from.id);
  const statuses = group.map((unit) => {
    const isStartedAnew = isForSocket || daemons.some((each) => each.unit === unit.name);
    return moveStatusOf(model, unit, from, { busy, isStartedAnew });
  });
  // A triggered job does not block here: the move stops the trigger and then waits for the job.
  const blocking = statuses.filter(
    ({ type }, i) => type !== 'job' || !jobs.some(({ unit }) => unit === names[i]),
  );
  const blocker = blockerOf(blocking, isForced);
  if (blocker !== null) return { group, ...blocker };
  for (const name of isForced ? [] : names) {
    const reason = routedCopyStopBlocker(model, name, from.id);
    if (reason !== null) return { group, type: 'waits', reason };
  }
  const isFinished = statuses.every(({ type }) => type === 'finished');
  if (isFinished && !group.some((unit) => isMisplaced(model, unit, from))) {
    return { group, type: 'stays', reason: 'it has finished its work', isFinished };
  }
  const isDown = statuses.every(({ type }) => type === 'down' || type === 'finished');
  const isJob = statuses.some(({ type }) => type === 'job');
  const order = isDown || isJob ? 'stop-first' : moveOrderFor(group);
  for (const { name } of group) removeUnit(from, name);
  const to = findMoveTarget(model, group, from, isTarget);
  const refusal =
    to === null ? null : stopRefusal(group, statuses, { order, unpausable, isForced, budget });
  if (to !== null && refusal === null) {
    for (const unit of group) addUnit(to, unit);
    return { group, type: 'goes', to, order, isDown };
  }
  const reason = refusal?.reason ?? noTargetReason(model, group, from, isTarget);
  for (const unit of group) addUnit(from, unit);
  if (refusal === null)
    return { group, type: mayFindTarget(model, from) ? 'waits' : 'stays', reason };
  return { group, type: refusal.isFinal ? 'held' : 'waits', reason };
}

/** Returns the machine to which these units would fail over, or null if there is none. */
export function failoverHostFor(model: Model, group: MoveGroup, from: Host): Host | null {
  for (const { name } of group) removeUnit(from, name);
  const to = findMoveTarget(model, group, from);
  for (const unit of group) addUnit(from, unit);
  return to;
}

/** Groups the host's units by `MachineOf=`. Groups that can move without downtime come first. */
export function affinityGroupsOn(model: Model, host: Host): MoveGroup[] {
  return moveGroupsOn(host, (unit) => affinityGroupOf(model, unit, host));
}

/**
 * Returns the unit with all units on this host that `MachineOf=` ties to it, directly or not.
 * Global units are left out, because they are on the other machines already.
 */
export function affinityGroupOf(model: Model, unit: UnitSpec, host: Host): MoveGroup {
  return tiedUnits(model, unit, (name) => host.placed.get(name));
}

/**
 * Like `affinityGroupOf`, but with the new specs of units that wait for their turn. A unit that
 * only an old `MachineOf=` names is left out.
 */
export function updatedAffinityGroupOf(model: Model, unit: UnitSpec, host: Host): MoveGroup {
  const next = (name: string): UnitSpec | undefined =>
    host.placed.has(name) ? (pendingSpecForMove(model, name) ?? host.placed.get(name)) : undefined;
  return tiedUnits(model, next(unit.name) ?? unit, next);
}

function tiedUnits(
  { affinity }: Model,
  unit: UnitSpec,
  specOf: (name: string) => UnitSpec | undefined,
): MoveGroup {
  if (unit.requirements.isGlobal) return [unit];
  const units = new Map([[unit.name, unit]]);
  // The loop also visits units that are added to the map meanwhile.
  for (const [name, member] of units) {
    for (const other of [...affinity.peersOf(member), ...(affinity.followers.get(name) ?? [])]) {
      const spec = specOf(other);
      if (spec !== undefined && !spec.requirements.isGlobal) units.set(other, spec);
    }
  }
  const [first = unit, ...others] = [...units.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  return [first, ...others];
}

/** Whether `unit` is the new spec of a rolling update, and does not fit its current machine. */
function isMisplaced(model: Model, unit: UnitSpec, host: Host): boolean {
  if (model.pending.get(unit.name) !== unit) return false;
  return (evictionReason(model, unit, host) ?? describeMissingResource(unit, host)) !== null;
}

/**
 * The status of a unit that should leave its machine:
 * - `up`: it runs, or still gets requests although it is unhealthy.
 * - `down`: it should run but does not, is unhealthy, or is only loaded.
 * - `job`: it is doing work that will end.
 * - `finished`: its work is done. Without `Once=yes` it would run again on another machine.
 */
type MoveStatus =
  | { readonly type: 'up' | 'down' | 'finished'; readonly reason?: undefined }
  | { readonly type: 'job' | 'waits' | 'stays'; readonly reason: string };

/** @param isStartedAnew - whether a socket or timer that moves along can start the unit there */
function moveStatusOf(
  model: Model,
  unit: UnitSpec,
  host: Host,
  { busy, isStartedAnew }: { readonly busy: ReadonlySet<string>; readonly isStartedAnew: boolean },
): MoveStatus {
  const { name, requirements } = unit;
  const { snapshot, unreadableUnits, specs } = model;
  if (snapshot.states.get(name)?.get(host.id)?.kept !== undefined)
    return { type: 'stays', reason: `${name} is unmanaged there since a restore` };
  if (unreadableUnits.has(name)) return { type: 'stays', reason: `${name} cannot be read` };
  if (requirements.isGlobal) return { type: 'stays', reason: 'it is global' };
  if (requirements.machineId !== null && !isMisplaced(model, unit, host)) {
    return { type: 'stays', reason: `${name} has MachineID=${requirements.machineId}` };
  }
  if (requirements.isSticky && requestedMoveTarget(snapshot, name, host.id) === null) {
    const why = unit.isPinnedForFollowers
      ? 'is followed by a unit whose data are there'
      : 'is stateful, and its data are there';
    return { type: 'stays', reason: `${name} ${why}` };
  }
  const assignments = liveAssignments(model, name);
  const copies = new Set([...(snapshot.states.get(name)?.keys() ?? []), host.id]);
  const [holder, ...others] = assignments;
  const isOnlyHere = holder?.machine === host.id && isHolder(holder) && others.length === 0;
  if (busy.has(name) || !isOnlyHere || copies.size > 1) {
    return { type: 'waits', reason: `${name} is being changed or moved` };
  }
  if (holder.isPaused === true) return { type: 'down' };
  const state = reportedState(model, name, host.id);
  const download = describeDownload(state);
  if (state !== null && download !== null) {
    if (processActivityOf(state) === 'stopped') return { type: 'down' };
    return { type: 'waits', reason: `${name} is ${download}` };
  }
  if (state === null || state.answers < holder.modRevision) {
    return { type: 'waits', reason: `${name} is being changed or moved` };
  }
  const activity = processActivityOf(state);
  if (activity === 'failed' || (state.problem !== null && !isActive(state)))
    return { type: 'down' };
  const check = healthStatusOn(model, name, host.id);
  if (check === 'failing') {
    const isForced = snapshot.maintenance.get(host.id)?.task?.isForced === true;
    return { type: !isForced && servesWhileUnhealthy(model, name, host.id) ? 'up' : 'down' };
  }
  if (check === 'pending') return { type: 'job', reason: `${name} has not passed its check yet` };
  if (hasJobExited(model, name, host.id)) return { type: 'finished' };
  if (isRunning(model, name, host.id)) {
    // If a timer or a person has started the unit, it would not be started on the other machine.
    const isStarted = holder.desiredState === 'loaded' && !isStartedAnew;
    const isJob =
      (specs.get(name)?.endsWhenDone === true || isStarted) && name.endsWith('.service');
    return isJob ? { type: 'job', reason: `${name} runs now` } : { type: 'up' };
  }
  if (activity === 'stopped' || activity === 'restarting') return { type: 'down' };
  // The unit is starting, stopping, or a running oneshot. All of these states end.
  return { type: 'job', reason: `${name} runs now (${state.activeState})` };
}

/** Returns the most lasting reason among the units not to move now, or null if there is none. */
function blockerOf(
  statuses: readonly MoveStatus[],
  isForced: boolean,
): { readonly type: 'waits' | 'stays'; readonly reason: string } | null {
  const first = (type: MoveStatus['type']) => statuses.find((each) => each.type === type);
  const { type, reason } =
    first('stays') ?? first('waits') ?? (isForced ? null : first('job')) ?? {};
  return reason === undefined ? null : { type: type === 'stays' ? type : 'waits', reason };
}

interface Stop extends Required<Pick<MoveOptions, 'isForced' | 'budget'>> {
  readonly order: MoveOrder;
  readonly unpausable: string | null;
}

function stopRefusal(
  group: MoveGroup,
  statuses: readonly MoveStatus[],
  { order, unpausable, isForced, budget }: Stop,
): BudgetRefusal | null {
  if (order === 'successor-first') return null;
  if (unpausable !== null && !isForced) return { reason: unpausable, isFinal: true };
  const running = group.filter((_, i) => statuses[i]?.type === 'up');
  for (const unit of isForced ? [] : running) {
    const refusal = budget.refusal(unit);
    if (refusal !== null) return refusal;
  }
  for (const unit of running) budget.spend(unit);
  return null;
}

/** Returns the best other machine that takes the whole group, or null. */
export function findMoveTarget(
  model: Model,
  group: MoveGroup,
  from: Host,
  isTarget: (machine: string) => boolean = () => true,
): Host | null {
  const [unit] = group;
  const planned = rolloutPlannedMachine(model.snapshot, unit.name);
  return bestHost(
    [candidateHostsFor(model, group)],
    scorerFor(model, { unit, planned, toReboot: machinesToReboot(model) }),
    (host) =>
      host !== from && isTarget(host.id) && groupRejectionReason(model, group, host) === null,
  );
}

function machinesToReboot({ snapshot }: Model): ReadonlySet<string> {
  const { machines, maintenance, updateGroups } = snapshot;
  const ids = new Set<string>();
  for (const { machine, task } of maintenance.values())
    if (task?.state === 'waiting') ids.add(machine);
  for (const machine of updateGroups.size === 0 ? [] : machines.values()) {
    const isNeeded =
      machine.system?.rebootNeed === 'yes' || awaitedInstallation(snapshot, machine.id);
    if (isNeeded && updateGroups.has(updateGroupOf(snapshot, machine))) ids.add(machine.id);
  }
  return ids;
}

/** Whether room may soon appear, because a stopped musterd returns or terminating units stop. */
function mayFindTarget(model: Model, from: Host): boolean {
  return model.hosts.values().some((host) => {
    if (host === from || host.maintenance !== null) return false;
    const isAway = !isSchedulable(host) && host.machine.isShuttingDown !== true;
    return isAway || stoppingUnits(model, host).length > 0;
  });
}

/** How many machines at most are checked to explain why none can take a group. */
const maxReasons = 10;

function noTargetReason(
  model: Model,
  group: MoveGroup,
  from: Host,
  isTarget: (machine: string) => boolean,
): string {
  const others = model.schedulable
    .filter((host) => host !== from && isTarget(host.id))
    .slice(0, maxReasons);
  const refusals = others.flatMap((host) => unitOrGroupRejection(model, group, host) ?? []);
  const why = summarizeRefusals(refusals);
  return why === '' ? 'there is no other machine' : `no machine can take it (${why})`;
}
