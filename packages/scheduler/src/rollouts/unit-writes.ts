import { countRestart, keptRerun, templateOf } from '@muster/core';
import type { DueUnit, ProjectRevision, Unit, UnitCounts, UnitWrite } from '@muster/core';

/** The record that a revision gives a unit. Its author counts as the one who changed the unit. */
export function writeOf(revision: ProjectRevision, due: DueUnit, file: string): UnitWrite {
  const { name, current, hash, desiredState } = due;
  return {
    name,
    expect: current?.modRevision ?? 0,
    set: {
      hash,
      file,
      desiredState,
      ...countsOf(due),
      ...keptRerun(current, due),
      ...rollingOf(due, `${revision.project}/${revision.number}`),
      project: { name: revision.project, revision: revision.number },
      origin: revision.origin,
    },
  };
}

/** `Unit.restarts` says why a stop is counted. */
function countsOf({ current, desiredState }: DueUnit): UnitCounts {
  if (current === null) return { restarts: 0 };
  const { restarts, perMachine, desiredState: before } = current;
  const isStopped = before !== desiredState && before !== 'inactive' && desiredState !== 'launched';
  if (isStopped) return countRestart(current);
  return perMachine === undefined ? { restarts } : { restarts, perMachine };
}

function rollingOf(
  { name, current, hash, desiredState }: DueUnit,
  id: string,
): Pick<Unit, 'rolling'> {
  if (desiredState !== 'launched') return {};
  // A new instance does not wait. But if it fails, the others of its change keep their old file.
  if (current === null) return templateOf(name) === null ? {} : { rolling: { id } };
  if (current.desiredState !== 'launched') return {};
  if (current.hash !== hash) return { rolling: { id } };
  return current.rolling === undefined ? {} : { rolling: current.rolling };
}
