import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Machine } from '@muster/core/model/machine';
import type { RebootTask } from '@muster/core/model/maintenance';
import { osUpdatesRequester } from '@muster/core/model/package-updates';
import type {
  Canary,
  MachineUndo,
  PackageReport,
  PackageUpdates,
} from '@muster/core/model/package-updates';
import { packageReportOf } from '@muster/core/updates/package-rollout';
import {
  isRolledBack,
  undoRefusal,
  unfinishedUndos,
  withUndo,
} from '@muster/core/updates/package-undo';
import { machineRebootInfo } from '@muster/core/updates/reboot-facts';
import { packagesOfPlan } from '../reboots/package-rules.ts';

/** A write of a group's record, which may also replace the task of one machine. */
export interface RecordStep {
  readonly type: 'record';
  readonly next: PackageUpdates;
  /** A machine that has failed. Its reboot task is replaced by a drain. */
  readonly drains?: string;
  /** A machine that takes its update back, and the task that drains, reboots and checks it. */
  readonly reboots?: { readonly id: string; readonly task: RebootTask };
}

interface UndoContext {
  readonly snapshot: ClusterSnapshot;
  /** The current time in ms since the epoch. */
  readonly at: number;
}

/**
 * Decides the next step of the machines that take an update back, or returns null if they all wait.
 * The permission to undo is a step of `reboots`, like the permission to install.
 */
export function nextUndoStep(context: UndoContext, updates: PackageUpdates): RecordStep | null {
  const { canary } = updates;
  if (canary === undefined) return null;
  const steps = unfinishedUndos(updates).map((undo) => {
    const report = packageReportOf(context.snapshot, updates, undo.machine);
    const known = undo.stage === 'wanted' ? withFindings(canary, report) : canary;
    return followUndo(context, updates, known, undo);
  });
  return steps.find((step) => step !== null) ?? null;
}

/** Adds what the leader could not know while the machine was unreachable. */
function withFindings(canary: Canary, report: PackageReport | undefined): Canary {
  const { failure } = canary;
  if (report === undefined || failure === undefined) return canary;
  const { plan, undo: { cause = failure.why } = {} } = report;
  const lacksPackages = Object.keys(canary.packages).length === 0;
  return {
    ...canary,
    ...(lacksPackages && packagesOfPlan(plan)),
    failure: cause === failure.why ? failure : { ...failure, why: `${failure.why} ${cause}` },
  };
}

function followUndo(
  context: UndoContext,
  updates: PackageUpdates,
  canary: Canary,
  { machine: id, stage }: MachineUndo,
): RecordStep | null {
  const { snapshot } = context;
  const machine = snapshot.machines.get(id);
  const task = snapshot.maintenance.get(id)?.task;
  const reboot = stage !== 'wanted' && task?.type === 'reboot' ? task : undefined;
  const write = (undo: Omit<MachineUndo, 'machine'>): RecordStep => ({
    type: 'record',
    next: withCanary(updates, withUndo(canary, { machine: id, ...undo })),
  });
  const contain = (why: string): RecordStep => ({ ...write({ stage: 'failed', why }), drains: id });
  if (reboot?.problem !== undefined) {
    // An absent machine may still take the update back by itself, and return.
    if (machine === undefined) return { ...write({ stage: 'wanted' }), drains: id };
    return contain(`its reboot or check has failed: ${reboot.ailment ?? reboot.problem}`);
  }
  const report = packageReportOf(snapshot, updates, id);
  if (machine === undefined)
    return stage === 'wanted' || reboot !== undefined ? null : write({ stage: 'wanted' });
  if (machine.awaySince !== null) return null;
  if (report === undefined || report.state === 'installing') return null;
  const isUntouched = report.state === 'ready' && report.undo?.state === 'none' && !canary.isRepair;
  const refusal = isUntouched ? null : undoRefusal(canary, id, report);
  if (refusal !== null) return contain(refusal);
  const begin = (state: 'draining' | 'checking'): RecordStep => ({
    ...write({ stage: state === 'draining' ? 'draining' : 'undoing' }),
    reboots: { id, task: { ...undoTask(context, machine, canary, state), group: updates.group } },
  });
  if (isUntouched || report.undo?.state === 'rebooted') {
    if (stage === 'wanted') return begin('checking');
    return reboot === undefined ? write({ stage: 'done' }) : null;
  }
  if (stage === 'draining' && reboot === undefined)
    return write({ stage: 'failed', why: 'it was uncordoned' });
  // A machine that is being checked here has booted before it could undo, as after a power cut.
  return reboot === undefined || reboot.state === 'checking' ? begin('draining') : null;
}

/** Versions that were taken back need a new soak, even if another machine has passed one with them. */
function withCanary(updates: PackageUpdates, canary: Canary): PackageUpdates {
  if (!isRolledBack(canary)) return { ...updates, canary };
  const soaked = Object.entries(updates.soaked).filter(
    ([name, version]) => canary.packages[name] !== version,
  );
  return { ...updates, pending: [], soaked: Object.fromEntries(soaked), canary };
}

/** The task needs no free slot and no window. Its check compares with the time before the update. */
function undoTask(
  { snapshot, at }: UndoContext,
  machine: Machine,
  { excused }: Canary,
  state: RebootTask['state'],
): RebootTask {
  const { wasNeeded: _wasNeeded, ...info } = machineRebootInfo(snapshot, machine);
  return {
    type: 'reboot',
    origin: { by: osUpdatesRequester, at },
    state,
    since: at,
    units: [...snapshot.assignments.values()].filter((copies) => copies.has(machine.id)).length,
    ...info,
    isRepeated: true,
    failedBefore: excused,
  };
}
