import {
  assignmentProgress,
  rollingChangeOf,
  changeFailureOfFile,
  blockingFailure,
  isServing,
  lastGoodFile,
  templateOf,
} from '@muster/core';
import type { ChangeFailure, ClusterSnapshot, ProjectRevision, Unit } from '@muster/core';
import type { RolloutBody } from '@muster/protocol';
import { holderAssignmentsOf } from '../render/current-state.ts';

type Row = RolloutBody['units'][number] & { readonly isUnderWay: boolean };
type Rollback = NonNullable<NonNullable<Row['failure']>['rollback']>;

/** Adds to a rollout's row which invocation of the unit failed, and the state of its rollback. */
export function withFailureDetails(
  snapshot: ClusterSnapshot,
  revision: ProjectRevision,
  row: Row,
): Row {
  if (row.state !== 'failed' && row.state !== 'waiting') return row;
  const unit = snapshot.units.get(row.unit);
  const stored = storedFailure(snapshot, revision, row.unit);
  const isGood = stored !== null && unit !== undefined && runsLastGoodFile(snapshot, unit);
  const marked = isGood ? { ...row, hasLastGoodFile: true as const } : row;
  const [machine] = row.machines;
  if (row.state !== 'failed' || machine === undefined) return marked;
  const isNamed = stored?.unit === row.unit;
  const rollback = stored && unit && rollbackOf(snapshot, unit, stored);
  const state = rollback ? undefined : snapshot.states.get(row.unit)?.get(machine);
  const { invocationId } = (isNamed ? stored : row.failure) ?? state?.crash ?? state ?? {};
  const failure = {
    machine,
    invocationId: invocationId ?? null,
    ...(isNamed ? { code: stored.code } : {}),
    ...(stored === null ? {} : { isStored: true as const }),
    ...(rollback ? { rollback } : {}),
  };
  const goesOn = rollback
    ? rollback.state === 'changing'
    : isNamed && isRecovering(snapshot, stored);
  return { ...marked, failure, isUnderWay: row.isUnderWay || goesOn };
}

/** Whether the failed unit is on its way up with the new file, which will lift the failure. */
function isRecovering(snapshot: ClusterSnapshot, failure: ChangeFailure): boolean {
  const { unit, machine, hash, code } = failure;
  const holders = holderAssignmentsOf(snapshot, unit);
  const copy = holders.length === 1 ? holders[0] : holders.find((each) => each.machine === machine);
  if (copy?.hash !== hash || copy.desiredState !== 'launched') return false;
  if (code !== 'failed' && code !== 'unhealthy') return false;
  const state = snapshot.states.get(unit)?.get(copy.machine);
  if (state === undefined || snapshot.machines.get(copy.machine)?.awaySince !== null) return false;
  const now = assignmentProgress(snapshot, copy).state;
  return now === 'done' || (now === 'changing' && state.crash === undefined);
}

function storedFailure(
  snapshot: ClusterSnapshot,
  { units }: ProjectRevision,
  name: string,
): ChangeFailure | null {
  const change = rollingChangeOf(snapshot, name);
  if (change === null) return null;
  const unit = snapshot.units.get(name);
  const wanted = units.get(name) ?? units.get(templateOf(name) ?? '');
  return (
    (unit && blockingFailure(snapshot, unit)) ?? changeFailureOfFile(change, wanted?.hash ?? '')
  );
}

/** Returns the progress of a unit's rollback, or null. Its slowest copy decides. */
function rollbackOf(
  snapshot: ClusterSnapshot,
  unit: Unit,
  failure: ChangeFailure,
): Rollback | null {
  const isBack = failure.rolledBack.some((each) => each.unit === unit.name);
  if (!isBack || unit.desiredState !== 'launched') return null;
  const all = holderAssignmentsOf(snapshot, unit.name);
  const there = all.filter(({ machine }) =>
    failure.rolledBack.some((each) => each.unit === unit.name && each.machine === machine),
  );
  const each = (there.length > 0 ? there : all)
    .filter(({ machine }) => snapshot.machines.get(machine)?.awaySince === null)
    .map((copy) =>
      copy.hash === failure.hash
        ? { state: 'changing', reason: 'it gets its last good file' }
        : assignmentProgress(snapshot, copy),
    );
  for (const state of ['changing', 'failed', 'done'] as const) {
    const found = each.find((copy) => copy.state === state);
    if (found !== undefined) return { state, reason: found.reason };
  }
  return null;
}

function runsLastGoodFile(snapshot: ClusterSnapshot, unit: Unit): boolean {
  const good = lastGoodFile(snapshot, unit);
  const states = [...(snapshot.states.get(unit.name)?.values() ?? [])];
  return states.length > 0 && states.every((state) => state.hash === good && isServing(state));
}
