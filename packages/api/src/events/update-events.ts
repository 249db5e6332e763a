import { packageRolloutStage } from '@muster/control/updates/render-packages';
import type { PackageUpdates } from '@muster/core/model/package-updates';
import { formatTimeSpan } from '@muster/core/text/time-span';
import { describePackages, describeSoakFault } from '@muster/core/updates/package-rollout';
import {
  describeUndo,
  isRolledBack,
  rollbackSetting,
  undoOf,
} from '@muster/core/updates/package-undo';
import type { EventContent } from '@muster/protocol/schemas/event';
import { recordTransition, shortMachineId } from '@muster/protocol/schemas/transition';
import type { RecordChangeOf } from './event-parts.ts';

/** Returns null when the settings of the group are as before. */
export function osUpdateGroupEvent(change: RecordChangeOf<'updates'>): EventContent | null {
  const { group, before, after } = change;
  const details = recordTransition(
    change,
    ({ name, slots, zone = null, window = null, settleMs, paused }) => {
      return { name, slots, zone, window, settleMs, isPaused: paused !== undefined };
    },
  );
  const common = { type: 'updates-changed', details } as const;
  const updates = `the updates of the group ${group}`;
  if (after === null) return { ...common, text: `${updates} are off` };
  if (before !== null && details.changed.length === 0) return null;
  const { slots, zone = '', window = '', settleMs, paused } = after;
  const { by, at: time = null } = after.origin;
  const text = details.changed.includes('isPaused')
    ? `${by} has ${paused === undefined ? 'resumed' : 'paused'} ${updates}`
    : `${by} has set ${updates}: slots=${slots} zone=${zone} window="${window}" settle=${formatTimeSpan(settleMs)}`;
  return { ...common, time, by, text };
}

/** Returns null for a change that only the leader cares about, and for a freeze without updates. */
export function packageUpdatesEvent(change: RecordChangeOf<'packages'>): EventContent | null {
  const { group, before, after } = change;
  const details = recordTransition(change, (updates) => {
    const { install = null, soakMs, begun } = updates;
    return { group, install, soakMs, begun, stage: packageRolloutStage(updates) };
  });
  const settings =
    after?.install === undefined
      ? 'install=off'
      : `install=${after.install} soak=${formatTimeSpan(after.soakMs)} rollback=${rollbackSetting(after)}`;
  const isSetting = details.changed.some((name) => name === 'install' || name === 'soakMs');
  const what =
    before === null || after === null || isSetting ? settings : describeProgress(before, after);
  if (what === null) return null;
  const reason =
    after?.canary?.failure?.why ?? newUpgradeFailure(change)?.reasons.join(' ') ?? null;
  const text = `packages of the group ${group}: ${what}`;
  return {
    type: 'packages-changed',
    details,
    reason,
    machine: after?.canary?.machine ?? null,
    text,
  };
}

function newUpgradeFailure({
  before,
  after,
}: Pick<RecordChangeOf<'packages'>, 'before' | 'after'>) {
  return after?.failedUpgrade?.at === before?.failedUpgrade?.at ? undefined : after?.failedUpgrade;
}

function describeProgress(before: PackageUpdates, after: PackageUpdates): string | null {
  const { canary, begun, pending = [], startedBy } = after;
  const [was, stage] = [packageRolloutStage(before), packageRolloutStage(after)];
  const list = describePackages(canary ?? { packages: {} });
  const machine = shortMachineId(canary?.machine ?? '');
  const failed = newUpgradeFailure({ before, after });
  if (failed !== undefined)
    return `the upgrade to ${failed.release} ${failed.isRefused ? 'was refused' : 'has failed'}`;
  if (after.upgrade !== undefined && before.upgrade === undefined)
    return `the machines upgrade to ${after.release}`;
  if (after.release !== before.release) return `release=${after.release ?? ''}`;
  if (rollbackSetting(after) !== rollbackSetting(before))
    return `rollback=${rollbackSetting(after)}`;
  const skipped = (after.skipped ?? []).map(({ source, version }) => `${source} ${version}`);
  if (skipped.length !== (before.skipped?.length ?? 0))
    return `the skipped versions are now: ${skipped.join(', ') || 'none'}`;
  const installer = begun.find((id) => !before.begun.includes(id));
  if (installer !== undefined)
    return `${shortMachineId(installer)} installs ${canary ? list : 'them'}`;
  if (startedBy !== undefined && startedBy.at !== before.startedBy?.at)
    return `${startedBy.by} has started the rollout`;
  const undo = canary?.undos?.find((each) => each.stage !== undoOf(before, each.machine)?.stage);
  if (undo !== undefined && stage === was)
    return describeUndo({ ...undo, machine: shortMachineId(undo.machine) });
  if (
    before.canary?.failure?.retryAt !== undefined &&
    !canary &&
    after.frozenAt !== before.frozenAt
  )
    return `${describePackages(before.canary)} is tried once more`;
  if (isRolledBack(before.canary) && canary === undefined)
    return 'the rollout continues, because a package that was rolled back has a later version';
  if (before.canary !== undefined && canary === undefined)
    return `${describePackages(before.canary)} may go to the other machines`;
  const repeatedFor = canary?.soak?.repeatedFor?.[before.canary?.soak?.repeatedFor?.length ?? 0];
  if (repeatedFor !== undefined) return `the soak begins again, because ${repeatedFor} has crashed`;
  const known = before.canary?.soak?.faults?.filter(({ cause }) => cause) ?? [];
  const fault = canary?.soak?.faults?.find(
    ({ unit, cause }) => cause && !known.some((each) => each.unit === unit),
  );
  if (fault !== undefined) return `the soak waits, because ${describeSoakFault(fault)}`;
  if (stage === was) return null;
  if (stage === 'waiting')
    return `${pending.length} of ${after.machines.length} machines have updates`;
  if (stage === 'soaking') return `${machine} soaks ${list}`;
  if (stage === 'stopped') return `stopped at ${machine}, with ${list}. ${canary?.failure?.why}`;
  if (stage === 'abandoned') return `the rollout of ${list} is abandoned`;
  return stage === 'done' && after.isInUse === true ? 'the rollout is complete' : null;
}
