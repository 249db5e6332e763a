import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type {
  Canary,
  MachineUndo,
  PackageReport,
  PackageUpdates,
} from '../model/package-updates.ts';

/** A machine without a network waits ten minutes before its undo, and then has to reboot. */
const recoveryMs = 20 * 60_000;

/** Returns the value of `rollback=` that a group has. */
export function rollbackSetting(settings: {
  readonly rollback?: boolean;
  readonly leavesBootLoader?: boolean;
}): 'off' | 'packages' | 'on' {
  if (settings.rollback !== true) return 'off';
  return settings.leavesBootLoader === true ? 'packages' : 'on';
}

export function undoOf({ canary }: PackageUpdates, id: string): MachineUndo | undefined {
  return canary?.undos?.find(({ machine }) => machine === id);
}

export function unfinishedUndos({ canary }: Pick<PackageUpdates, 'canary'>): MachineUndo[] {
  return canary?.undos?.filter(({ stage }) => stage !== 'done' && stage !== 'failed') ?? [];
}

/** Adds or replaces the entry of one machine. */
export function withUndo(canary: Canary, undo: MachineUndo): Canary {
  const others = canary.undos?.filter(({ machine }) => machine !== undo.machine) ?? [];
  return { ...canary, undos: [...others, undo] };
}

/** Whether each machine that has failed is healthy on its old packages, so that none needs a repair. */
export function isRolledBack(canary: Canary | undefined): boolean {
  const undos = canary?.undos ?? [];
  const hasCanary = undos.some(({ machine }) => machine === canary?.machine);
  return hasCanary && undos.every(({ stage }) => stage === 'done');
}

/** Returns when a stopped rollout begins once more by itself, or null if it will not. */
export function retryTimeOf({ machines }: ClusterSnapshot, updates: PackageUpdates): number | null {
  const { canary, install } = updates;
  if (canary?.failure?.retryAt === undefined || canary.isAbandoned || !install) return null;
  // A single machine is not drained if its services fail the check on the old packages too.
  const isAlone = machines.size === 1 && canary.undos?.length === 1;
  const isBack = machines.get(canary.machine)?.system?.packages?.undo?.state === 'rebooted';
  const hasFailed = canary.undos?.some(({ stage }) => stage === 'failed');
  return hasFailed === false || (isAlone && isBack) ? canary.failure.retryAt : null;
}

/** Returns why a machine with this report cannot take its update back, or null if it can. */
export function undoRefusal(canary: Canary, id: string, { undo }: PackageReport): string | null {
  if (canary.machine === id && canary.isRepair === true)
    return 'its old files are those of an update that has failed too';
  if (undo === undefined || undo.state === 'none')
    return undo?.refusal ?? 'it has not kept its old files';
  return undo.refusal ?? null;
}

export function describeUndo({ machine, stage, why }: MachineUndo): string {
  const sentences = {
    wanted: `${machine} has yet to roll the update back. Without the cluster, it tries that by itself after ten minutes.`,
    draining: `${machine} is being drained, and then rolls the update back.`,
    undoing: `${machine} is rolling the update back, which ends with a reboot and a check.`,
    done: `${machine} has rolled the update back, and serves again with its old packages.`,
    failed: `The rollback of ${machine} has stopped, because ${why}.`,
  };
  return sentences[stage];
}

/** Whether an undo is expected to end a machine's troubles, which then need no alerts of their own. */
export function isRecoveringFromUpdate(
  snapshot: ClusterSnapshot,
  id: string,
  now: number,
): boolean {
  return [...snapshot.packageUpdates.values()].some((updates) => {
    const { canary, rollback, begun } = updates;
    const isRecent = (at = -Infinity): boolean => Math.abs(now - at) < recoveryMs;
    if (unfinishedUndos(updates).some(({ machine }) => machine === id))
      return isRecent(canary?.failure?.at);
    if (rollback !== true || !begun.includes(id)) return false;
    // The leader takes a minute to decide that a machine has become unreachable, and half a minute
    // to decide that a service fails only on the new packages.
    const faults = canary?.machine === id ? (canary.soak?.faults ?? []) : [];
    return (
      isRecent(snapshot.maintenance.get(id)?.task?.since) ||
      faults.some(({ cause, since }) => cause === undefined && isRecent(since))
    );
  });
}
