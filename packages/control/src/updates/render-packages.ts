import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Machine } from '@muster/core/model/machine';
import { isCordonedOrDraining } from '@muster/core/model/maintenance';
import type { PackageUpdates, ReleaseUpgradeReport } from '@muster/core/model/package-updates';
import {
  awaitedInstallation,
  describeSoakFault,
  unexercisedServices,
} from '@muster/core/updates/package-rollout';
import { retryTimeOf, undoRefusal } from '@muster/core/updates/package-undo';
import { updateGroupOf } from '@muster/core/updates/reboot-facts';
import { rebootWindowState } from '@muster/core/updates/window';
import type { OsUpdatesBody } from '@muster/protocol/bodies';

type Row = OsUpdatesBody['machines'][number];
type Rollout = NonNullable<OsUpdatesBody['packageRollouts']>[number];

export function packageRolloutStage({
  pending,
  isInUse,
  canary,
}: PackageUpdates): Rollout['stage'] {
  if (canary?.failure !== undefined) return canary.isAbandoned === true ? 'abandoned' : 'stopped';
  if (pending === undefined) return 'downloading';
  if (canary?.soak !== undefined) return 'soaking';
  if (pending.length === 0) return 'done';
  return isInUse === true ? 'installing' : 'waiting';
}

export function renderPackageRollout(snapshot: ClusterSnapshot, updates: PackageUpdates): Rollout {
  const { group, install = null, soakMs, frozenAt, pending = [], startedBy, canary } = updates;
  const stage = packageRolloutStage(updates);
  const { release, upgrade, failedUpgrade: failed, rollback, skipped = [] } = updates;
  const choices = {
    ...(release !== undefined && { release }),
    ...(upgrade && { upgrade }),
    ...(failed && {
      failedUpgrade: { ...failed, machines: [...failed.machines], reasons: [...failed.reasons] },
    }),
    ...(rollback && { rollback }),
    ...(updates.leavesBootLoader && { leavesBootLoader: true }),
    skipped: [...skipped],
  };
  const common = { group, install, soakMs, ...choices, frozenAt, stage, pending: [...pending] };
  if (canary === undefined) return { ...common, canary: null };
  const { machine, packages, sources = {}, soak, failure, undos } = canary;
  const soakEndsAt =
    soak?.unexercised === undefined ? null : soak.since + Math.max(soakMs, soak.minMs ?? 0);
  const settings = startedBy === undefined ? snapshot.updateGroups.get(group) : undefined;
  const opensAt = soakEndsAt && settings && rebootWindowState(settings, soakEndsAt).period?.start;
  const retryAt = retryTimeOf(snapshot, updates);
  const isLast = pending.every((id) => id === machine);
  const unexercised =
    soakEndsAt === null ? [] : unexercisedServices(snapshot, group, canary).keys();
  return {
    ...common,
    canary: {
      machine,
      packages,
      sources,
      ...(canary.release !== undefined && { release: canary.release }),
      repeatedFor: [...(soak?.repeatedFor ?? [])],
      ...(soak?.faults && { waitsFor: soak.faults.map(describeSoakFault) }),
      soakEndsAt,
      othersFollowAt: soakEndsAt === null || isLast ? null : Math.max(soakEndsAt, opensAt ?? 0),
      notExercised: [...unexercised].sort(),
      failure: failure?.why ?? null,
      ...(retryAt !== null && { retryAt }),
      ...(undos && { undos: [...undos] }),
    },
  };
}

/** Returns the fields of a machine's row that its packages decide. */
export function renderMachinePackages(snapshot: ClusterSnapshot, machine: Machine): Partial<Row> {
  const report = machine.system?.packages;
  const updates = snapshot.packageUpdates.get(updateGroupOf(snapshot, machine));
  if (report === undefined) {
    const isLeftOut = updates?.install !== undefined && machine.system?.rebootNeed === 'no';
    const hasMissed = updates?.machines.includes(machine.id) === false;
    const why = hasMissed
      ? 'it has missed the last download, and joins the next, usually within 6 hours'
      : reasons.unavailable;
    return isLeftOut ? { state: 'unknown', why } : {};
  }
  const { state, plan, keptBack, error = null, sourceError, grubNeedsDisk, undo } = report;
  const changes = plan.map(({ name, source = name, from = null, to, isSecurity = false }) => {
    return { name, source, from, to, isSecurity };
  });
  const refusal =
    undo?.state === 'kept' && updates?.canary && undoRefusal(updates.canary, machine.id, report);
  const packages = {
    state,
    changes,
    keptBack: [...keptBack],
    error,
    ...(sourceError !== undefined && { sourceError }),
    ...(grubNeedsDisk && { grubNeedsDisk }),
    ...(report.bootShortage !== undefined && { bootShortage: report.bootShortage }),
    ...(report.upgrade && { upgrade: renderUpgrade(report.upgrade) }),
    ...(undo && {
      undo: {
        ...undo,
        ...(refusal && { refusal }),
        stickyUnits: stickyUnitsOn(snapshot, machine.id),
      },
    }),
  };
  // The machine reports its undo until the next freeze, even if the update was given up.
  const isStopped = updates !== undefined && packageRolloutStage(updates) === 'stopped';
  if (undo?.state === 'rebooted' && !isStopped)
    return { packages, state: 'waiting', why: reasons.ready };
  if (undo?.state === 'rebooted')
    return { packages, state: 'waiting', why: 'it has rolled its update back' };
  if (report.lacksRoomForUndo)
    return { packages, state: 'waiting', why: 'its disk has no room for the old files' };
  const isAwaited = awaitedInstallation(snapshot, machine.id) !== undefined;
  const isCurrent = state === 'booted' || (state === 'ready' && plan.length === 0 && !isAwaited);
  const awaitsSoak = updates?.canary?.machine === machine.id && updates.begun.includes(machine.id);
  if (isCurrent && awaitsSoak && isCordonedOrDraining(snapshot.maintenance.get(machine.id)))
    return { packages, state: 'waiting', why: 'its soak begins after `musterctl uncordon`' };
  const failure = updates?.canary?.machine === machine.id ? updates.canary.failure : undefined;
  if (isCurrent && failure !== undefined) return { packages, state: 'waiting', why: failure.why };
  if (isCurrent && sourceError !== undefined && machine.system?.rebootNeed !== 'yes')
    return { packages, state: 'unknown', why: 'it could not read all of its sources' };
  if (isCurrent) return { packages };
  const isKnown = state !== 'downloading' && state !== 'unavailable';
  const mayBeCurrent = !isKnown && machine.system?.rebootNeed !== 'yes';
  const why = `${reasons[state]}${error === null ? '' : `: ${error}`}`;
  return { packages, state: mayBeCurrent ? 'unknown' : 'waiting', why };
}

function renderUpgrade({
  removals,
  vendorSources,
  stickyUnits = [],
  ...rest
}: ReleaseUpgradeReport) {
  const lists = { removals: [...removals], vendorSources: [...vendorSources] };
  return { ...rest, ...lists, stickyUnits: [...stickyUnits] };
}

/** A target, such as that of a project with `together`, has no program that could convert data. */
function stickyUnitsOn({ pins, units }: ClusterSnapshot, id: string): string[] {
  return [...pins.values()]
    .flatMap(({ unit, machine }) => (machine === id && units.has(unit) ? unit : []))
    .filter((unit) => !unit.endsWith('.target'))
    .sort();
}

/** The leader's reason replaces these for a machine that it is going to update. */
const reasons = {
  downloading: 'it downloads its updates',
  unavailable: 'it has not downloaded its updates',
  ready: 'its packages wait for the rollout',
  installing: 'it installs its packages',
  failed: 'its installation has failed',
  installed: 'it has not rebooted since its installation',
};
