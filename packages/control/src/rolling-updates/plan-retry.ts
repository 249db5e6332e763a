import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import type { Assignment } from '@muster/core/model/assignment';
import type { RequestedMove } from '@muster/core/model/move';
import { bumpRestartsOnMachines, hasCurrentCounters } from '@muster/core/model/restart-counters';
import { waitsForTurn } from '@muster/core/model/rolling-update';
import type { ChangeWrite } from '@muster/core/model/rolling-update';
import type { Origin, Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';
import { isRolledOut, currentProjectRevision } from '@muster/core/projects/pending-writes';
import { rolloutScope } from '@muster/core/projects/rollout-scope';
import { reportedUnitProgress } from '@muster/core/projects/unit-progress';
import { NotFoundError } from '@muster/core/runtime/errors';
import { isServing, outcomeOf } from '@muster/core/status/condition';
import { rollingUpdateOf, blockingFailure } from '@muster/core/status/failed-change';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { RequestError } from '../common/errors.ts';
import { isStateUpToDate } from '../render/current-state.ts';

/** The target of a retry. An instance selects the change of its whole template. */
export type ChangeRetryTarget = { readonly project: string } | { readonly unit: string };

/** The remaining steps of a retry, in order. A completed step is missing from the next plan. */
export interface ChangeRetryPlan {
  /** The names of the launched units of the change, sorted. */
  readonly units: readonly string[];
  readonly restarts: readonly UnitWrite[];
  /** The list of moves without the finished ones of these units. Null if it needs no change. */
  readonly moves: readonly RequestedMove[] | null;
  readonly changes: readonly ChangeWrite[];
}

/** @throws {NotFoundError} @throws {RequestError} when the file of a failed unit is missing */
export function planChangeRetry(
  snapshot: ClusterSnapshot,
  target: ChangeRetryTarget,
  origin: Origin,
): ChangeRetryPlan {
  const { members, unfinished } = scopeOf(snapshot, target);
  const units = members.filter(
    (unit) =>
      unit.desiredState === 'launched' &&
      (unfinished.has(unit) || blockingFailure(snapshot, unit) !== null),
  );
  const names = new Set(members.map(({ name }) => name));
  const moves = snapshot.moves?.moves ?? [];
  const kept = moves.filter(
    (move) => move.isOver !== true || !move.units.some((name) => names.has(name)),
  );
  const changes = new Set(members.flatMap(({ name }) => rollingUpdateOf(snapshot, name) ?? []));
  return {
    units: units.map(({ name }) => name).sort(),
    restarts: units.flatMap((unit) => restartOf(snapshot, unit, origin) ?? []),
    moves: kept.length === moves.length ? null : kept,
    changes: [...changes]
      .filter(({ failures }) => failures.length > 0)
      .map(({ name, modRevision, ...change }) => {
        const crashes = units
          .filter((unit) => templateOrName(unit.name) === name)
          .flatMap((unit) => [...(snapshot.states.get(unit.name)?.values() ?? [])])
          .flatMap(({ crash }) => crash?.invocationId ?? []);
        const forgiven = [...new Set([...change.forgiven, ...crashes])];
        const record = { ...change, failures: [], trials: [], forgiven };
        return { name, expect: modRevision, record };
      }),
  };
}

/** Returns the target's units. `unfinished` has those whose change is incomplete, failed or not. */
function scopeOf(
  snapshot: ClusterSnapshot,
  target: ChangeRetryTarget,
): { readonly members: readonly Unit[]; readonly unfinished: ReadonlySet<Unit> } {
  const all = [...snapshot.units.values()];
  if ('unit' in target) {
    const members = all.filter(({ name }) => templateOrName(name) === templateOrName(target.unit));
    const exists = members.some(({ name }) => [name, templateOrName(name)].includes(target.unit));
    if (!exists) throw new NotFoundError(`unit "${target.unit}" does not exist`);
    const isOpen =
      rollingUpdateOf(snapshot, target.unit) !== null ||
      members.some((unit) =>
        holderAssignmentsOf(snapshot, unit.name).some((copy) => waitsForTurn(unit, copy)),
      );
    const unfinished = members.filter(({ rolling }) => isOpen && rolling !== undefined);
    return { members, unfinished: new Set(unfinished) };
  }
  const project = snapshot.projects.get(target.project);
  if (project === undefined) throw new NotFoundError(`project "${target.project}" does not exist`);
  const revision = isRolledOut(project) ? null : currentProjectRevision(snapshot, project);
  const scope = revision === null ? null : rolloutScope(snapshot, project, revision);
  const going = new Set(scope?.toDestroy);
  return {
    members: all.filter((unit) => unit.project?.name === project.name && !going.has(unit)),
    unfinished: new Set(scope?.changed),
  };
}

/** Restarts the failed copies by machine, which needs no turn and leaves `rolling` as is. */
function restartOf(snapshot: ClusterSnapshot, unit: Unit, origin: Origin): UnitWrite | null {
  const { name, hash, modRevision } = unit;
  const holders = holderAssignmentsOf(snapshot, unit.name);
  const machines = holders
    .filter((copy) => hasToRestart(snapshot, unit, copy))
    .map(({ machine }) => machine);
  if (machines.length === 0) return null;
  const file = snapshot.files.get(hash);
  if (file === undefined) {
    const message = `the content of unit "${name}" (${hash}) is missing in etcd: submit it again`;
    throw new RequestError('content-missing', message);
  }
  const kept = new Set(holders.map(({ machine }) => machine));
  const counts = bumpRestartsOnMachines('restarts', unit, { machines, kept });
  const rerun = unitFactsIn(snapshot, name, hash).isOnce ? { rerun: modRevision } : {};
  return { name, expect: modRevision, set: { ...unit, file, ...counts, ...rerun, origin } };
}

function hasToRestart(snapshot: ClusterSnapshot, unit: Unit, copy: Assignment): boolean {
  if (copy.hash !== unit.hash || !hasCurrentCounters(unit, copy)) return false;
  const facts = unitFactsIn(snapshot, unit.name, unit.hash);
  if (facts.isOnce) return reportedUnitProgress(snapshot, unit).state === 'failed';
  const state = snapshot.states.get(unit.name)?.get(copy.machine);
  if (!isStateUpToDate(state, copy)) return false;
  const outcome = outcomeOf(state, copy, facts);
  // Unhealthy copies may still serve, as with a wrong health check. Restart only the first one.
  const failsCheck = outcome === 'failed' && state.check?.status === 'failing';
  if (failsCheck && rollingUpdateOf(snapshot, unit.name) !== null) {
    const failure = blockingFailure(snapshot, unit);
    return failure?.unit === unit.name && (!facts.isGlobal || failure.machine === copy.machine);
  }
  if (outcome === 'failed') return true;
  // Other copies that serve again are not restarted, which could take the whole service down.
  return isServing(state)
    ? isFailedCopy(snapshot, unit, state)
    : outcome === 'open' && state.crash !== undefined;
}

function isFailedCopy(snapshot: ClusterSnapshot, unit: Unit, state: UnitState): boolean {
  const failure = state.crash === undefined ? null : blockingFailure(snapshot, unit);
  return failure?.unit === unit.name && failure.machine === state.machine;
}
