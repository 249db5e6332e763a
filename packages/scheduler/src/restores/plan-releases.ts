import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isHolder } from '@muster/core/model/assignment';
import { waitsForTurn } from '@muster/core/model/rolling-update';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { assignmentProgress, unitProgress } from '@muster/core/projects/unit-progress';
import type { KeptCopy, KeptCopyRelease } from '@muster/core/recovery/kept';
import { isServing } from '@muster/core/status/condition';
import {
  isKeptCopyReleased,
  keptCopiesOf,
  keptCopyDifference,
} from '@muster/core/status/kept-copies';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { earliestDeadline } from '../placement/up-timer.ts';
import { hasRunningAgent } from '../rolling-updates/members.ts';
import { holderOnOtherMachine, isKeptCopyOverruled } from '../model/kept-units.ts';
import type { Model } from '../model/model.ts';
import type { CopyUptimeTimer } from '../placement/up-timer.ts';

export interface KeptCopyReleasePlan {
  readonly release: readonly KeptCopy[];
  /** The release records that have taken effect, and can be deleted. */
  readonly remove: readonly KeptCopyRelease[];
  /** When to decide again even if no record changes, in boot-clock ms. Null if there is no need. */
  readonly wakeAt: number | null;
}

/**
 * Decides which kept copies are released now, so that their agents follow the assignments again. A
 * release therefore waits until the plan has nothing left to change for the unit. Pure.
 * @param changing - the units that the plan of this snapshot changes
 * @param existed - kept units that this leader has seen with a record
 */
export function planKeptCopyReleases(
  model: Model,
  { changing, existed }: Readonly<Record<'changing' | 'existed', ReadonlySet<string>>>,
  timer: CopyUptimeTimer,
): KeptCopyReleasePlan {
  const { snapshot, kept } = model;
  const due = [...kept]
    .filter((name) => !changing.has(name))
    .flatMap((name) => keptCopiesOf(snapshot, name))
    .filter(
      (copy) => !isKeptCopyReleased(snapshot, copy) && copy.kept.acceptedAt <= snapshot.revision,
    )
    .filter((copy) => {
      const isDestroyed = existed.has(copy.unit) && !snapshot.units.has(copy.unit);
      return isDue(snapshot, copy, isDestroyed || isKeptCopyOverruled(snapshot, copy));
    });
  const remove = [...snapshot.releases.values()]
    .flatMap((byMachine) => [...byMachine.values()])
    .filter(({ unit }) => !mayBeCreated(snapshot, unit))
    .filter(({ unit, machine }) => {
      const state = snapshot.states.get(unit)?.get(machine);
      // If the unit was destroyed during the hold, its machine may not report it as kept yet.
      return state === undefined || (state.kept === undefined && snapshot.units.has(unit));
    });
  const asked = new Set<string>();
  const release = due.filter((copy) => {
    if (!hasSkippedTurn(snapshot, copy)) return true;
    const group = templateOf(copy.unit) ?? copy.unit;
    if (asked.has(group)) return false;
    asked.add(group);
    // Query the timer for every copy, without short-circuiting, so that their times overlap.
    return [...(model.instances.get(group) ?? [group])]
      .map((name) => isUnitSteady(model, name, timer))
      .every(Boolean);
  });
  return { release, remove, wakeAt: earliestDeadline(timer.deadlines) };
}

/** Whether a rollout would recreate a destroyed unit if its release record were deleted. */
function mayBeCreated(snapshot: ClusterSnapshot, unit: string): boolean {
  if (snapshot.units.has(unit)) return false;
  return snapshot.projects.values().some((project) => {
    const since = currentProjectRevision(snapshot, project)?.units.get(unit)?.since ?? 0;
    return since > project.written || project.unwritten.includes(unit);
  });
}

/**
 * Whether a serving kept copy got its new file without a turn, because it had no assignment and
 * looked new to the rolling update. Its release then has to wait instead.
 */
function hasSkippedTurn(snapshot: ClusterSnapshot, copy: KeptCopy): boolean {
  const unit = snapshot.units.get(copy.unit);
  if (unit?.rolling === undefined || unit.desiredState !== 'launched') return false;
  if (unit.hash === copy.hash || !isServing(copy)) return false;
  const { isGlobal } = unitFactsIn(snapshot, unit.name, unit.hash);
  if (!isGlobal && holderOnOtherMachine(snapshot, copy) !== undefined) return false;
  const own = snapshot.assignments.get(copy.unit)?.get(copy.machine);
  return (own?.createRevision ?? Infinity) > copy.kept.acceptedAt;
}

/** Whether each copy either awaits its turn, or has been up for `MinReadySec=` since it. */
function isUnitSteady(model: Model, name: string, timer: CopyUptimeTimer): boolean {
  const { snapshot } = model;
  const unit = snapshot.units.get(name);
  if (unit?.rolling === undefined || unit.desiredState !== 'launched') return true;
  const kept = keptCopiesOf(snapshot, name);
  if (kept.some((copy) => isKeptCopyReleased(snapshot, copy))) return false;
  const copies = [...(snapshot.assignments.get(name)?.values() ?? [])];
  const { state } = unitProgress(snapshot, unit);
  if (kept.length === 0 && state !== 'done') return state === 'waiting' || state === 'skipped';
  const { minReadyMs } = unitFactsIn(snapshot, name, unit.hash).requirements.availability;
  return copies
    .filter(
      ({ machine }) => hasRunningAgent(model, machine) && !kept.some((k) => k.machine === machine),
    )
    .filter((copy) => !waitsForTurn(unit, copy))
    .map(
      (copy) =>
        assignmentProgress(snapshot, copy).state === 'done' &&
        timer.hasLasted(snapshot, copy, minReadyMs),
    )
    .every(Boolean);
}

function isDue(snapshot: ClusterSnapshot, copy: KeptCopy, isChanged: boolean): boolean {
  const unit = snapshot.units.get(copy.unit);
  const own = snapshot.assignments.get(copy.unit)?.get(copy.machine);
  const isSame = keptCopyDifference(snapshot, copy) === null;
  // Without an agent the machine gets no assignment, and would stop the unit on its return.
  if (snapshot.machines.get(copy.machine)?.awaySince !== null) return false;
  if (own === undefined) {
    const isGlobal = unitFactsIn(snapshot, copy.unit, unit?.hash ?? '').isGlobal;
    if (!isGlobal && isLeftOver(snapshot, copy, isChanged)) return true;
    // A copy that matches the cluster's record waits for its assignment, so that it keeps running.
    return isChanged && !isSame;
  }
  if (!isChanged || own.role !== 'holder') return false;
  if (!isHolder(own) || unit === undefined) return true;
  // For a job with `Once=yes`, the agent detects the end itself, and reports the result.
  return !waitsForTurn(unit, own) && (!isSame || own.run === undefined);
}

/** Whether the copy duplicates one on another machine, so that stopping it loses nothing. */
function isLeftOver(snapshot: ClusterSnapshot, copy: KeptCopy, isChanged: boolean): boolean {
  const holder = holderOnOtherMachine(snapshot, copy);
  if (holder === undefined) return false;
  if (isChanged || holder.onPartition === 'stop') return true;
  if (holder.hash !== copy.hash) return false;
  if (copy.kept.desiredState === 'loaded' && holder.desiredState === 'launched') return true;
  const { restore } = snapshot;
  // The machine was still absent when the hold ended, and the unit has failed over since.
  const isLate = restore !== null && restore.late?.includes(copy.machine) === true;
  return isLate && (holder.createRevision ?? 0) > restore.modRevision;
}
