import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Assignment } from '../model/assignment.ts';
import { execFailed, failureText } from '../model/exit-status.ts';
import { hasCountersOf } from '../model/restart-counters.ts';
import { waitsForTurn } from '../model/rolling.ts';
import type { Unit } from '../model/unit.ts';
import { waitsForRestart } from '../model/unit-state.ts';
import type { UnitState } from '../model/unit-state.ts';
import { storedFacts } from '../unit-facts/unit-facts.ts';

/** How far the machines have carried out the record of a unit. */
export interface UnitProgress {
  /**
   * `skipped`: no agent is there to act. `waiting`: its turn in a rolling change has not come.
   * `unplaced`: no machine has it.
   */
  readonly state: 'done' | 'skipped' | 'changing' | 'waiting' | 'failed' | 'unplaced';
  readonly machines: readonly string[];
  /** One phrase for people. */
  readonly reason: string | null;
}

/** Results with which a unit that is down has not failed: its conditions are not met, say. */
const harmlessResults = new Set(['skipped', 'condition', 'exec-condition', 'unknown']);

export function unitProgress(snapshot: ClusterSnapshot, unit: Unit): UnitProgress {
  if (unit.desiredState === 'inactive') return removalProgress(snapshot, unit.name);
  const stored = [...(snapshot.assignments.get(unit.name)?.values() ?? [])];
  const copies = stored.filter(({ machine }) => hasAgent(snapshot, machine));
  if (copies.length === 0) {
    // A failure does not go away because musterd was stopped there.
    const failed = stored
      .map((copy) => copyProgress(snapshot, unit, copy))
      .find(({ state }) => state === 'failed');
    if (failed !== undefined) return failed;
    const absent = stored.map(({ machine }) => machine).sort();
    if (absent.length > 0) return progress('skipped', absent, 'its machine is absent or away');
    if (storedFacts(snapshot, unit.name, unit.hash).isGlobal)
      return progress('skipped', [], 'no machine has it');
    return progress('unplaced', []);
  }
  const each = copies.map((copy) => copyProgress(snapshot, unit, copy));
  for (const state of ['failed', 'changing', 'waiting']) {
    const found = each.find((copy) => copy.state === state);
    if (found !== undefined) return found;
  }
  return progress('done', copies.map(({ machine }) => machine).sort());
}

/** For a unit that has to leave all machines. */
export function removalProgress(snapshot: ClusterSnapshot, name: string): UnitProgress {
  const all = [snapshot.assignments, snapshot.states].flatMap((records) => [
    ...(records.get(name)?.keys() ?? []),
  ]);
  const machines = [...new Set(all)].filter((id) => hasAgent(snapshot, id)).sort();
  if (machines.length === 0) return progress('done', []);
  return progress('changing', machines, 'it has not ended yet');
}

function hasAgent({ machines }: ClusterSnapshot, id: string): boolean {
  return machines.get(id)?.awaySince === null;
}

function copyProgress(snapshot: ClusterSnapshot, unit: Unit, copy: Assignment): UnitProgress {
  const here = [copy.machine];
  if (copy.role !== 'holder' || copy.isLeaving === true) {
    return progress('changing', here, 'it moves to another machine');
  }
  if (waitsForTurn(unit, copy)) return progress('waiting', here, 'it waits for its turn');
  const state = snapshot.states.get(unit.name)?.get(copy.machine);
  const isAssigned =
    copy.incarnation === unit.createRevision &&
    copy.hash === unit.hash &&
    copy.desiredState === unit.desiredState &&
    hasCountersOf(unit, copy);
  const isAnswered =
    state !== undefined &&
    state.answers >= copy.modRevision &&
    state.bootId === snapshot.machines.get(copy.machine)?.bootId;
  if (state?.pulling !== undefined) return progress('changing', here, `pulling ${state.pulling}`);
  if (!isAssigned || !isAnswered) return progress('changing', here, 'its machine is at work');
  if (state.problem !== null) return progress('failed', here, state.problem);
  if (['error', 'bad-setting', 'masked'].includes(state.loadState)) {
    return progress('failed', here, `systemd says of its file: ${state.loadState}`);
  }
  if (unit.desiredState === 'launched') return runProgress(snapshot, unit, state);
  return progress(state.activeState === 'deactivating' ? 'changing' : 'done', here);
}

function runProgress(snapshot: ClusterSnapshot, unit: Unit, state: UnitState): UnitProgress {
  const { activeState, subState, result, exit = null, flapping } = state;
  const here = [state.machine];
  if (flapping !== undefined) {
    const how = exit === null ? '' : `${failureText(unit.name, 'exit-code', exit)}, `;
    return progress('failed', here, `${how}restarted ${flapping} times in 10 min`);
  }
  if (['active', 'reloading', 'refreshing'].includes(activeState)) return progress('done', here);
  const hasEnded = activeState === 'inactive' && result !== null;
  if (hasEnded && harmlessResults.has(result)) return progress('done', here);
  if (hasEnded && result === 'success') {
    if (storedFacts(snapshot, unit.name, unit.hash).endsWhenDone) return progress('done', here);
    return progress('failed', here, 'it has ended, which only Type=oneshot should');
  }
  if (waitsForRestart(subState) && exit?.status === execFailed) {
    return progress('failed', here, failureText(unit.name, 'exit-code', exit));
  }
  if (hasEnded || activeState === 'failed') {
    return progress('failed', here, failureText(unit.name, result ?? subState, exit));
  }
  return progress('changing', here, `it is ${activeState} (${subState})`);
}

function progress(
  state: UnitProgress['state'],
  machines: readonly string[],
  reason: string | null = null,
): UnitProgress {
  return { state, machines, reason };
}
