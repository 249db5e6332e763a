import type { RescheduleHistory } from '@muster/core/model/assignment';
import { canTake } from './can-take.ts';
import type { ClusterView, Difference, Machine } from './can-take.ts';
import { isRollingHeld, movesUnderWay } from './settled-moves.ts';
import type { Spec } from '../specs.ts';
import type { Assignment, World } from '../world.ts';

/** Returns everything that is not yet as requested. Empty: the cluster has settled. */
export async function differences(view: ClusterView): Promise<Difference[]> {
  const found: Difference[] = [];
  for (const [unit, spec] of desiredContents(view)) found.push(...ofUnit(view, unit, spec));
  for (const machine of view.machines) found.push(...(await ofMachine(view, machine)));
  found.push(...leftovers(view), ...movesUnderWay(view));
  return found;
}

function desiredContents({ world }: ClusterView): [string, Spec][] {
  return [...world.units.keys()].flatMap((unit): [string, Spec][] => {
    const spec = world.contentOf(unit);
    return spec === null ? [] : [[unit, spec]];
  });
}

function ofUnit(view: ClusterView, unit: string, spec: Spec): Difference[] {
  const { world, machines } = view;
  const desired = world.units.get(unit);
  if (desired === undefined) return [];
  const places = world.assignmentsOf(unit);
  const differs = (seen: string): Difference[] => [{ invariant: 'I6', seen, about: [unit] }];
  if (desired.desiredState === 'inactive') {
    return places.length === 0 ? [] : differs(`${unit} has to be inactive and is still assigned`);
  }
  const holder = places.find(({ assignment }) => assignment.role === 'holder');
  const other = places.find(({ assignment }) => assignment.role !== 'holder');
  // If the new copy has failed, it is not ready, and the other machine keeps its released copy.
  const isReady = holder !== undefined && view.checker.isReady(holder.machine, unit);
  if (other !== undefined && isReady) {
    return differs(`${unit} is still ${other.assignment.role} on ${other.machine}`);
  }
  const stale = places.find(
    ({ assignment }) => assignment.role === 'holder' && assignment.hash !== desired.hash,
  );
  if (stale !== undefined && !isRollingHeld(view, spec))
    return differs(`${unit} on ${stale.machine} still has an old unit file`);
  const able = machines.filter((machine) => canTake(view, machine, spec));
  if (spec.isGlobal) {
    const missing = able.filter(({ id }) => places.every(({ machine }) => machine !== id));
    return missing.length === 0
      ? []
      : differs(`${unit} is not on ${missing.map(({ id }) => id).join(', ')}`);
  }
  const holders = places.filter(
    ({ assignment }) => assignment.role === 'holder' && !assignment.isLeaving,
  );
  if (holders.length > 1) {
    return differs(`${unit} is on ${holders.map(({ machine }) => machine).join(' and ')}`);
  }
  if (places.length === 0 && able.length > 0) {
    return differs(
      `${unit} is on no machine, although ${able.map(({ id }) => id).join(', ')} could take it`,
    );
  }
  return [];
}

/** Compares what a machine runs and reports with its assignments. */
async function ofMachine(view: ClusterView, machine: Machine): Promise<Difference[]> {
  const { world, checker } = view;
  const found: Difference[] = [];
  const add = (invariant: Difference['invariant'], unit: string, seen: string): void => {
    found.push({ invariant, seen: `${machine.id}: ${unit} ${seen}`, about: [unit] });
  };
  const loaded = new Map((await machine.systemd.listUnits()).map((u) => [u.name, u.activeState]));
  const files = await machine.systemd.files();
  const known = new Set([
    ...loaded.keys(),
    ...files.keys(),
    ...(await machine.checkpointedUnits()),
  ]);
  for (const unit of [...known].sort()) {
    if (world.assignments.has(`${machine.id}/${unit}`)) continue;
    const isGone = !world.units.has(unit);
    add(
      isGone ? 'I10' : 'I6',
      unit,
      `is not assigned there; systemd says ${loaded.get(unit) ?? 'nothing'}, ${files.has(unit) ? 'its file is there' : 'it has no file'}`,
    );
  }
  for (const [key, assignment] of world.assignments) {
    if (!key.startsWith(`${machine.id}/`)) continue;
    const unit = key.slice(machine.id.length + 1);
    const activeState = loaded.get(unit) ?? 'inactive';
    if (assignment.role !== 'holder') continue;
    const wanted = correctStates(view, { machine: machine.id, unit, assignment });
    if (!wanted.includes(activeState)) {
      add('I6', unit, `is ${activeState}, not ${wanted.join(' or ')}`);
    }
    const since = checker.upSince(machine.id, unit);
    if (since !== null && assignment.desiredState === 'launched') {
      const begunWith = assignment.contents.findLast((content) => content.since <= since)?.hash;
      const isOld = begunWith !== undefined && world.needsRestart(unit, begunWith, assignment.hash);
      if (since < assignment.restartedAt) add('I6', unit, 'was not restarted on request');
      if (isOld) add('I6', unit, 'still runs with an old unit file');
    }
    if (files.get(unit) !== assignment.hash)
      add('I6', unit, 'has another unit file than its assignment');
    const spec = world.specOf(unit, assignment.hash);
    if (spec !== null && assignment.desiredState === 'launched' && !canStay(view, machine, spec)) {
      add('I4', unit, `must not be there: ${JSON.stringify({ ...spec, text: '' })}`);
    }
    const state = world.states.get(key);
    const isUndecided = state?.['result'] == null && state?.['problem'] == null;
    if (spec?.isOnce === true && assignment.desiredState === 'launched' && isUndecided)
      add('I6', unit, 'has Once=yes, and is neither finished nor failed');
    if (state === undefined) add('S1', unit, 'has no state in the store');
    else if (state['activeState'] !== activeState) {
      add('S1', unit, `is ${activeState}, and the store says ${String(state['activeState'])}`);
    } else if (Number(state['answers']) < assignment.revision) {
      add('S1', unit, `has not confirmed its assignment ${assignment.revision}`);
    }
  }
  for (const unit of checker.up.get(machine.id)?.keys() ?? []) {
    if (!loaded.has(unit))
      add('I6', unit, 'is up for the checker but not loaded: the checker is wrong');
  }
  return found;
}

/** Returns whether a unit may stay. It may if the unit of its `MachineOf=` is on no machine. */
function canStay(view: ClusterView, machine: Machine, spec: Spec): boolean {
  const { machineOf } = spec;
  const isPeerSomewhere = machineOf !== null && view.world.assignmentsOf(machineOf).length > 0;
  return canTake(view, machine, isPeerSomewhere ? spec : { ...spec, machineOf: null });
}

/** Returns the correct values of systemd's ActiveState. */
function correctStates(
  { world, checker }: ClusterView,
  { machine, unit, assignment }: { machine: string; unit: string; assignment: Assignment },
): string[] {
  const kind = world.specOf(unit, assignment.hash)?.kind;
  if (assignment.desiredState === 'loaded') {
    const startedAt = checker.startedByHost.get(`${machine}/${unit}`) ?? Infinity;
    const isOurs = (checker.upSince(machine, unit) ?? -Infinity) < startedAt;
    return isOurs ? ['inactive', 'failed'] : ['active', 'inactive', 'failed'];
  }
  if (kind === 'failing' || kind === 'rescheduled') return ['failed'];
  // It need not have run on this machine. O1 counts its runs.
  if (world.specOf(unit, assignment.hash)?.isOnce === true) return ['inactive', 'failed'];
  const hasEnded = checker.isDownByItself(machine, unit);
  if (kind === 'oneshot') return hasEnded ? ['inactive', 'failed'] : [];
  // A unit that could not leave a machine without its program stays failed there.
  if (!hasEnded && checker.lackedProgram.has(`${machine}/${unit}`)) return ['active', 'failed'];
  // The agent starts such a unit again if it finds it inactive, but not if it has failed.
  if (kind === 'always') return hasEnded ? ['active', 'failed'] : ['active'];
  return hasEnded ? ['inactive', 'failed'] : ['active'];
}

/** Returns records that were left behind by a destroyed unit or a removed assignment. */
function leftovers({ world }: ClusterView): Difference[] {
  const found: Difference[] = [];
  const add = (unit: string, seen: string): void => {
    found.push({ invariant: 'I10', seen, about: [unit] });
  };
  for (const key of world.assignments.keys()) {
    const unit = key.slice(key.indexOf('/') + 1);
    if (!world.units.has(unit)) add(unit, `assignment/${key} is left`);
  }
  for (const key of world.states.keys()) {
    const unit = key.slice(key.indexOf('/') + 1);
    if (!world.assignments.has(key)) add(unit, `state/${key} is left`);
  }
  for (const [unit, value] of world.placements) {
    // A unit keeps the list of its earlier machines as long as it exists.
    if (world.units.has(unit) && JSON.stringify(value).startsWith('{"machines":[],"left":'))
      continue;
    // The placement says that the unit has had its turn in a rolling update.
    if (world.units.get(unit)?.isRolling === true) continue;
    if (isCurrentFailoverHistory(value['failures'], world.units.get(unit)?.revision)) continue;
    if (world.assignmentsOf(unit).length === 0) add(unit, `placement/${unit} is left`);
  }
  return found;
}

/**
 * A unit that has lost its machine keeps this history until it has run on another one, even if none
 * can take it for now. It has to go when the unit is changed or destroyed.
 */
function isCurrentFailoverHistory(stored: unknown, unitRevision: number | undefined): boolean {
  const failures = stored as RescheduleHistory | undefined;
  return failures?.attempts === 0 && failures.unitRevision === unitRevision;
}

/** Records what is written to the store while the cluster is settled. */
export class SettledWrites {
  readonly #world: World;
  /** One entry for each transaction: its keys, separated by spaces. */
  #written: string[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** Called for each transaction. A lease renewal is not a transaction. */
  committed(keys: readonly string[]): void {
    const counted = this.#world.unexpectedWrites(keys);
    if (counted.length > 0) this.#written.push(counted.join(' '));
  }

  /** Called when the cluster has settled. */
  begin(): void {
    this.#written = [];
  }

  /** R1: returns the writes since `begin`; null: there were none. @param ms - time since then */
  difference(ms: number): Difference | null {
    const [first] = this.#written;
    if (first === undefined) return null;
    const count = `${this.#written.length} transactions within ${ms / 1000} s after the cluster had settled`;
    return { invariant: 'R1', about: [], seen: `${count}, the first one changed ${first}` };
  }
}
