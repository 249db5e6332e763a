import type { AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type { LoadedUnit, Systemd } from '@muster/core/interfaces/systemd';
import type { Assignment } from '@muster/core/model/assignment';
import type { JobRunMark } from '@muster/core/model/job-run';
import type { Revision } from '@muster/core/model/unit';
import { markKeptOrAdopted } from '../decide/kept.ts';
import type { UnitFileReader, UnitInput } from '../decide/unit-task.ts';
import type { CheckpointCache } from './checkpoints.ts';
import { isHealthRestartDue, isStartRequested, isRunningOrChanging } from '../decide/predicates.ts';

/** The inputs of a pass. If they are all the same as in the last pass, there is nothing to do. */
export interface PassInputs {
  readonly snapshot: AgentSnapshot;
  readonly listed: readonly LoadedUnit[];
  readonly session: string | null;
  readonly isLeaseValid: boolean;
}

export function isSamePassInputs(a: PassInputs | null, b: PassInputs): boolean {
  return (
    a?.snapshot === b.snapshot &&
    a.listed === b.listed &&
    a.session === b.session &&
    a.isLeaseValid === b.isLeaseValid
  );
}

export function indexUnitsByName(units: readonly LoadedUnit[]): Map<string, LoadedUnit> {
  const named = new Map<string, LoadedUnit>();
  for (const unit of units) named.set(unit.name, unit);
  return named;
}

/** Builds each unit's `UnitInput`. An unchanged input is the same object as in the last call. */
export class UnitInputCollector {
  #marks: ReadonlyMap<string, JobRunMark | null> = new Map();
  #previous = new Map<string, UnitInput>();
  /** Whether the last `read` found a unit that was added, removed or assigned anew. */
  hasNewAssignments = false;

  readonly #excerptOf: (hash: string) => string | undefined;

  /** @param excerptOf - returns `Kept.excerpt` for the hash of a unit file */
  constructor(excerptOf: (hash: string) => string | undefined = () => undefined) {
    this.#excerptOf = excerptOf;
  }

  /** Returns whether the last call of `read` had this unit. */
  has(unit: string): boolean {
    return this.#previous.has(unit);
  }

  /** Reads the marks of jobs with `Once=yes` for `read`. Call it after the units were listed. */
  async readMarks(
    { assignments, keepsUnits }: AgentSnapshot,
    checkpoints: Pick<CheckpointCache, 'all'>,
    systemd: Pick<Systemd, 'runMark'>,
  ): Promise<void> {
    const marks = new Map<string, JobRunMark | null>();
    // A kept job may be assigned during the pass. If it were adopted without its mark, it would
    // rerun.
    const units = keepsUnits === true ? [...assignments, ...checkpoints.all()] : assignments;
    for (const { unit, run } of units)
      if (run !== undefined && !marks.has(unit)) marks.set(unit, await systemd.runMark(unit));
    this.#marks = marks;
  }

  /** Returns the inputs of all units with an assignment, checkpoint or file, sorted by name. */
  read(
    snapshot: AgentSnapshot,
    listed: ReadonlyMap<string, LoadedUnit>,
    checkpoints: Pick<CheckpointCache, 'get' | 'units'>,
    files: ReadonlyMap<string, string>,
  ): UnitInput[] {
    const inputs = new Map<string, UnitInput>();
    let kept = 0;
    const add = (unit: string, assignment: Assignment | null): void => {
      const input = {
        unit,
        assignment,
        checkpoint: checkpoints.get(unit),
        fileHash: files.get(unit) ?? null,
        loaded: listed.get(unit) ?? null,
        mark: this.#marks.get(unit) ?? null,
      };
      const previous = this.#previous.get(unit);
      if (previous?.assignment === assignment) kept += 1;
      inputs.set(unit, previous !== undefined && isSameInput(previous, input) ? previous : input);
    };
    for (const assignment of snapshot.assignments) add(assignment.unit, assignment);
    for (const unit of checkpoints.units()) if (!inputs.has(unit)) add(unit, null);
    for (const unit of files.keys()) if (!inputs.has(unit)) add(unit, null);
    for (const unit of snapshot.unreadable) inputs.delete(unit);
    this.hasNewAssignments = kept < Math.max(inputs.size, this.#previous.size);
    this.#previous = inputs;
    const sorted = [...inputs.values()].sort((a, b) => (a.unit < b.unit ? -1 : 1));
    if (snapshot.keepsUnits !== true) return sorted;
    return sorted.map((input) => markKeptOrAdopted(input, snapshot, this.#excerptOf));
  }
}

function isSameInput(a: UnitInput, b: UnitInput): boolean {
  return (
    a.assignment === b.assignment &&
    a.checkpoint === b.checkpoint &&
    a.mark?.run === b.mark?.run &&
    a.mark?.stage === b.mark?.stage &&
    a.fileHash === b.fileHash &&
    a.loaded?.loadState === b.loaded?.loadState &&
    a.loaded?.activeState === b.loaded?.activeState &&
    a.loaded?.subState === b.loaded?.subState &&
    a.loaded?.job === b.loaded?.job
  );
}

/** With more new files than this, prefetching is skipped, because one round trip hardly matters. */
const maxFiles = 20;

/** Prefetches the files of new assignments from etcd while systemd is listing its units. */
export class UnitFilePrefetcher {
  #newest: Revision = 0;

  /**
   * Starts the prefetch, and returns a reader that uses its result. The reader is for this pass
   * only.
   * @param files - the hash of each unit's file on disk
   */
  begin(
    assignments: readonly Assignment[],
    files: ReadonlyMap<string, string>,
    reader: UnitFileReader,
  ): UnitFileReader {
    const hashes = new Set<string>();
    const since = this.#newest;
    for (const { unit, hash, modRevision } of assignments) {
      if (modRevision <= since) continue;
      this.#newest = Math.max(this.#newest, modRevision);
      if (files.get(unit) !== hash) hashes.add(hash);
    }
    if (hashes.size === 0 || hashes.size > maxFiles) return reader;
    const texts = reader.unitFiles([...hashes]);
    // A failure is reported only if the pass needs the texts.
    texts.catch(() => undefined);
    return {
      unitFiles: (wanted) =>
        wanted.every((hash) => hashes.has(hash)) ? texts : reader.unitFiles(wanted),
    };
  }
}

/**
 * Asks systemd again about units that should be started but seem to be up. The list of all units
 * may be too stale to show that one is stopping, and its start would then be lost. Also reads the
 * current invocation id of units with a pending restart or a restart for being unhealthy, and of
 * loaded units that run and get a new file.
 */
export async function refreshUnitsBeforeStart(
  all: readonly UnitInput[],
  systemd: Pick<Systemd, 'findUnits' | 'runs'>,
): Promise<readonly UnitInput[]> {
  const inputs = await withRuns(all, systemd);
  const doubtful = new Set(inputs.filter(isDoubtful));
  if (doubtful.size === 0) return inputs;
  const found = indexUnitsByName(await systemd.findUnits([...doubtful].map(({ unit }) => unit)));
  return inputs.map((input) =>
    doubtful.has(input) ? { ...input, loaded: found.get(input.unit) ?? null } : input,
  );
}

async function withRuns(
  inputs: readonly UnitInput[],
  systemd: Pick<Systemd, 'runs'>,
): Promise<readonly UnitInput[]> {
  const named = inputs.filter(needsInvocationId).flatMap(({ loaded }) => loaded ?? []);
  if (named.length === 0) return inputs;
  const runs = await systemd.runs(named);
  return inputs.map((input) => {
    const run = runs.get(input.unit);
    return run === undefined ? input : { ...input, invocationId: run.invocationId };
  });
}

function needsInvocationId(input: UnitInput): boolean {
  const { assignment, checkpoint, fileHash, loaded } = input;
  if (isHealthRestartDue(input) || checkpoint?.pending === 'restart') return true;
  const hasNewFile = assignment?.desiredState === 'loaded' && assignment.hash !== fileHash;
  return hasNewFile && isRunningOrChanging(loaded);
}

function isDoubtful({ assignment, checkpoint, loaded }: UnitInput): boolean {
  // A pending start counts as done if the unit has been up since, even if it has ended by now.
  if (checkpoint?.pending === 'start') return false;
  return isStartRequested(assignment, checkpoint) && isRunningOrChanging(loaded);
}
