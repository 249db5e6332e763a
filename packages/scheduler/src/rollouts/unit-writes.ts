import {
  rollingChangeOf,
  bumpRestartCounter,
  changeFailureOfFile,
  blockingFailure,
  isServing,
  carryOverRerun,
  templateOf,
} from '@muster/core';
import type {
  ClusterSnapshot,
  DueUnitWrite,
  ProjectRevision,
  Unit,
  RestartCounters,
  UnitWrite,
} from '@muster/core';
import { wasStoppedDuringHold, keptCopiesOf, revisionRequestedAt } from '@muster/core/recovery';

/** Builds the write of a unit for a project revision, whose author becomes the unit's origin. */
export function rolloutUnitWrite(
  snapshot: ClusterSnapshot,
  revision: ProjectRevision,
  wanted: DueUnitWrite,
): UnitWrite {
  // A stop during the hold after a restore takes precedence over a revision from the backup.
  const isNewer = (wanted.current?.modRevision ?? 0) > revisionRequestedAt(snapshot, revision);
  const veto = isNewer && wasStoppedDuringHold(snapshot, wanted.name) ? wanted.current : null;
  const due = veto === null ? wanted : { ...wanted, desiredState: veto.desiredState };
  const { name, current, hash, desiredState } = due;
  return {
    name,
    expect: current?.modRevision ?? 0,
    set: {
      hash,
      file: snapshot.files.get(hash) ?? '',
      desiredState,
      ...countsOf(due),
      ...carryOverRerun(current, due),
      ...(heldBack(snapshot, due) ??
        rollingOf(snapshot, due, `${revision.project}/${revision.number}`)),
      project: { name: revision.project, revision: revision.number },
      origin: (veto ?? revision).origin,
    },
  };
}

/** Returns the unit's counters. A stop increments `Unit.restarts`, whose comment says why. */
function countsOf({ current, desiredState }: DueUnitWrite): RestartCounters {
  if (current === null) return { restarts: 0 };
  const { restarts, perMachine, desiredState: before } = current;
  const isStopped = before !== desiredState && before !== 'inactive' && desiredState !== 'launched';
  if (isStopped) return bumpRestartCounter(current);
  return perMachine === undefined ? { restarts } : { restarts, perMachine };
}

/** Keeps a file that has failed a rolling change from a unit that is added, started or stopped. */
function heldBack(
  snapshot: ClusterSnapshot,
  { name, current, hash, desiredState }: DueUnitWrite,
): Pick<Unit, 'rolling'> | null {
  const change = rollingChangeOf(snapshot, name);
  if (change === null || desiredState === 'inactive') return null;
  if (desiredState === 'launched' && current?.desiredState === 'launched') return null;
  const own = current?.hash === hash ? blockingFailure(snapshot, current) : null;
  const failure = own ?? changeFailureOfFile(change, hash);
  return failure && { rolling: { id: failure.id, isFileOnly: true } };
}

function rollingOf(
  snapshot: ClusterSnapshot,
  { name, current, hash, desiredState }: DueUnitWrite,
  id: string,
): Pick<Unit, 'rolling'> {
  if (desiredState !== 'launched') return {};
  // A kept copy may be serving whatever the record says, so its update has to be a rolling one.
  if (keptCopiesOf(snapshot, name).some((copy) => copy.hash !== hash && isServing(copy)))
    return { rolling: { id } };
  // A new instance joins the change without waiting, so that its failure halts the others.
  if (current === null) return templateOf(name) === null ? {} : { rolling: { id } };
  if (current.desiredState !== 'launched') return {};
  if (current.hash !== hash) return { rolling: { id } };
  return current.rolling === undefined ? {} : { rolling: current.rolling };
}
