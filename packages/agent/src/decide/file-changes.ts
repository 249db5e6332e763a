/*
 * How a unit that runs gets a new file.
 *
 * `plan.ts` plans the same steps for all units: write, reload, restart. That is right for an
 * ordinary service. This file replaces them where they would do harm:
 *
 * - A job finishes its run first, because a reload makes systemd skip its remaining commands.
 * - A unit that the new file would stop differently is stopped before that file is written.
 * - A socket cannot start while its service runs, so that service is stopped first.
 * - A slice or a target is only started, because a restart would reach all its members.
 *
 * A stop that comes first splits a restart in two. The unit and all that go down with it get a
 * checkpoint with a pending restart, so `plan.ts` plans their restart in each pass, also after a
 * crash. Those tasks wait here until the stop has ended.
 */

import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import { isHolder } from '@muster/core/model/assignment';
import { isAutoRestartSubState } from '@muster/core/model/unit-state';
import { isTriggerUnit } from '@muster/core/options/companions';
import { isJobUnit } from '@muster/core/unit-facts/is-job';
import { readStopLinks, StopGraph } from '@muster/core/unit-facts/stop-graph';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { UnitFacts } from '@muster/core/unit-facts/unit-facts';
import { isChangedInPlace, needsRestart } from '@muster/core/unit-file/compare';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { onlyStop } from './hold-back.ts';
import type { TasksByReadiness } from './hold-back.ts';
import { isRunningOrChanging, isUnitStopping } from './predicates.ts';
import { mustStopByOldFile } from './stop-options.ts';
import { readDependencies } from './unit-options.ts';
import { noOpTask } from './unit-task.ts';
import type { UnitInput, UnitTask } from './unit-task.ts';

/** The units of a machine by name, and the texts of their files by hash. */
export interface MachineUnits {
  readonly inputs: ReadonlyMap<string, UnitInput>;
  readonly files: ReadonlyMap<string, string>;
  /** muster never starts a unit of the host, so the stop of these units must not reach one. */
  readonly neededByHost?: ReadonlyMap<string, 'required' | 'bound'>;
}

interface Decision {
  /** The task to carry out instead, or null if the unit waits. */
  readonly task: UnitTask | null;
  /** The units that have to be down until this one can go on. */
  readonly down?: readonly string[];
  /** The triggers that have to be down for as long, without the units that depend on them. */
  readonly paused?: readonly string[];
}

/** A unit that something has started again after this many stops gets a plain restart. */
const maxStops = 3;

/** Whether a task may need other steps. Only the files of such tasks have to be read. */
export function mayNeedOtherSteps({ unit, write, job, isHealing }: UnitTask, input: UnitInput) {
  if (isHealing) return false;
  if (unit.endsWith('.socket') && (job === 'start' || job === 'restart')) return true;
  return write !== null && mayRun(input.loaded);
}

/** A queued start can take effect, with the old file, at any time before the reload. */
function mayRun(loaded: LoadedUnit | null): boolean {
  return isRunningOrChanging(loaded) || loaded?.job === 'start' || loaded?.job === 'restart';
}

/** Whether the steps of such a task depend on the files of the machine's other units. */
export function dependsOnOtherUnits(input: UnitInput, machine: MachineUnits): boolean {
  if (input.unit.endsWith('.socket') || input.checkpoint?.desiredState === 'loaded') return true;
  const change = changeOf(input, machine);
  return change !== null && mustStopByOldFile(...change);
}

/** Replaces or holds back the ready tasks whose usual steps would do harm. Pure. */
export function adaptFileChanges(
  sorted: TasksByReadiness,
  machine: MachineUnits,
): TasksByReadiness {
  const decisions = sorted.ready.map((task): Decision => {
    const input = machine.inputs.get(task.unit);
    return input && mayNeedOtherSteps(task, input) ? decide(task, input, machine) : { task };
  });
  const down = new Set(decisions.flatMap((decision) => decision.down ?? []));
  const paused = new Set(decisions.flatMap((decision) => decision.paused ?? []));
  const ready = decisions
    .flatMap(({ task }) => task ?? [])
    .filter((task) => task.job === 'stop' || !paused.has(task.unit))
    .filter((task) => !wouldCancelStop(task, down, machine));
  const hasOwnStop = new Set(ready.filter(({ job }) => job === 'stop').map(({ unit }) => unit));
  const stops = [...paused.union(down).difference(hasOwnStop)].flatMap((unit) => {
    const input = machine.inputs.get(unit);
    if (!input?.loaded || !canComeBack(input)) return [];
    if (!mayRun(input.loaded) || isUnitStopping(input.loaded)) return [];
    return firstHalfOfRestart(input, !down.has(unit) || machine.neededByHost?.has(unit) === true);
  });
  const going = new Set(ready.map(({ unit }) => unit));
  const held = sorted.ready.filter(({ unit }) => !going.has(unit));
  return { ...sorted, ready: [...stops, ...ready], waiting: [...sorted.waiting, ...held] };
}

function decide(task: UnitTask, input: UnitInput, machine: MachineUnits): Decision {
  const change = task.write === null ? null : changeOf(input, machine);
  const isOrdered = isRestartOrdered(input);
  if (change !== null && !isOrdered && isChangedInPlace(task.unit, ...change))
    return { task: task.job === 'restart' ? { ...task, job: 'start' } : task };
  if (change !== null && !isOrdered && isUnfinishedRun(task, input, machine))
    return needsRestart(...change) ? awaitRun(task, input, machine) : { task };
  const byOldFile = change !== null && mustStopByOldFile(...change);
  if (byOldFile && task.job === 'stop') return { task: onlyStop(task, input) };
  const isStopping = input.loaded !== null && isUnitStopping(input.loaded);
  if (byOldFile && isStopping && task.job === null) return { task: null };
  const isFirst = byOldFile && (task.job === 'restart' || isStopping);
  const service = serviceInTheWay(task, input, machine);
  const causes = [...(isFirst ? [input] : []), ...(service === null ? [] : [service])];
  if (causes.length === 0 || !causes.every(mayStopFirst)) return { task };
  const names = [task.unit, ...causes.map(({ unit }) => unit)];
  const graph = stopGraphOf(machine);
  const down = names.flatMap((unit) => [...graph.stoppedWith(unit, false)]);
  // Only a plain restart brings back a unit of the host that is bound to one of these.
  if (down.some((unit) => machine.neededByHost?.get(unit) === 'bound')) return { task };
  // Sockets go on accepting connections, unless the first stop shows that they restart the unit.
  const endedStops = (input.checkpoint?.begins?.stops ?? 0) - (isStopping ? 1 : 0);
  const pauses = service !== null || endedStops > 0;
  return { task: null, down, paused: pauses ? triggersOf(down, machine) : [] };
}

/** Returns the file on disk and the assigned one, or null if either is not known. */
function changeOf(
  { fileHash, assignment }: UnitInput,
  { files }: MachineUnits,
): [UnitFile, UnitFile] | null {
  const [before, after] = [fileHash, assignment?.hash].map((hash) => files.get(hash ?? ''));
  const [old, next] = before && after ? [tryParseUnitFile(before), tryParseUnitFile(after)] : [];
  return old && next ? [old, next] : null;
}

function factsOf({ unit, fileHash }: UnitInput, machine: MachineUnits): UnitFacts {
  return unitFactsIn(machine, unit, fileHash ?? '');
}

/** Whether a user has restarted, stopped or destroyed the unit since the agent last changed it. */
function isRestartOrdered({ assignment, checkpoint }: UnitInput): boolean {
  if (assignment === null || checkpoint?.incarnation !== assignment.incarnation) return true;
  return checkpoint.restarts < assignment.restarts;
}

function isUnfinishedRun(task: UnitTask, input: UnitInput, machine: MachineUnits): boolean {
  const { unit, loaded, checkpoint, assignment } = input;
  // The leader decides when a run with `Once=yes` makes way for another one.
  const isNewRun = assignment?.run !== undefined && (task.job !== null || task.mark !== undefined);
  if (task.job === 'stop' || isNewRun || loaded === null || !isAtWork(loaded)) return false;
  // A setup that hangs must not hold back its fix, whose restart sets all of it up again.
  if (task.job === 'restart' && factsOf(input, machine).isSetup) return false;
  const isLaunched = checkpoint?.desiredState === 'launched';
  const others = machine.inputs.values().map((each) => {
    return { name: each.unit, facts: factsOf(each, machine) };
  });
  return isJobUnit({ name: unit, facts: factsOf(input, machine), isLaunched }, others);
}

function isAtWork(loaded: LoadedUnit): boolean {
  const { subState, job } = loaded;
  const isEnded = job === 'stop' || job === 'restart' || !isRunningOrChanging(loaded);
  return !isEnded && subState !== 'exited' && !isAutoRestartSubState(subState);
}

/** A loaded job answers its assignment at once, so that no rollout waits for its run. */
function awaitRun(task: UnitTask, input: UnitInput, machine: MachineUnits): Decision {
  const { unit, assignment, checkpoint, invocationId } = input;
  if (assignment?.desiredState !== 'loaded' || checkpoint?.desiredState !== 'loaded')
    return { task: null };
  const awaitedRun = checkpoint.awaitedRun ?? invocationId ?? '';
  // A job whose runs follow each other without a gap would never get its file.
  const paused = awaitedRun === (invocationId ?? '') ? [] : triggersOf([unit], machine);
  if (checkpoint.answers === task.revision) return { task: null, paused };
  const answer = noOpTask(unit, assignment, 'it gets its new file when its run has ended');
  const answered = { ...checkpoint, answers: task.revision, awaitedRun };
  return { task: { ...answer, checkpoint: answered }, paused };
}

/** Returns the service that would make systemd refuse this start or restart of its socket. */
function serviceInTheWay(task: UnitTask, socket: UnitInput, machine: MachineUnits) {
  const isUp = isRunningOrChanging(socket.loaded);
  const starts = task.job === 'restart' || (task.job === 'start' && !isUp);
  if (!task.unit.endsWith('.socket') || !starts) return null;
  const { triggered } = unitFactsIn(machine, task.unit, socket.assignment?.hash ?? '');
  const service = machine.inputs.get(triggered ?? '');
  if (service === undefined || !isRunningOrChanging(service.loaded)) return null;
  const isTakenAlong =
    service.checkpoint?.begins?.stops === undefined &&
    factsOf(service, machine).restartedBy.includes(task.unit);
  return isUp && isTakenAlong ? null : service;
}

function mayStopFirst(input: UnitInput): boolean {
  const { loaded, checkpoint } = input;
  if (loaded !== null && isUnitStopping(loaded)) return true;
  return canComeBack(input) && (checkpoint?.begins?.stops ?? 0) < maxStops;
}

function canComeBack({ assignment, checkpoint, kept }: UnitInput): boolean {
  if (assignment === null || checkpoint === null || kept !== undefined) return false;
  return isHolder(assignment) && assignment.run === undefined;
}

function triggersOf(units: readonly string[], machine: MachineUnits): string[] {
  return [...machine.inputs.values()]
    .filter((each) => isTriggerUnit(each.unit))
    .filter((each) => units.includes(factsOf(each, machine).triggered ?? ''))
    .map(({ unit }) => unit);
}

/** Many units can change in one pass, and all of them need the same graph. */
const stopGraphs = new WeakMap<MachineUnits, StopGraph>();

function stopGraphOf(machine: MachineUnits): StopGraph {
  return stopGraphs.getOrInsertComputed(machine, ({ inputs, files }) => {
    const links = inputs
      .values()
      .map(
        ({ unit, fileHash }) =>
          [unit, readStopLinks(unit, files.get(fileHash ?? '') ?? '')] as const,
      );
    return new StopGraph(new Map(links));
  });
}

/** Whether the task would start a unit that has to be down, by itself or through a dependency. */
function wouldCancelStop(task: UnitTask, down: ReadonlySet<string>, machine: MachineUnits) {
  if (down.size === 0 || task.job === 'stop' || task.remove) return false;
  if (down.has(task.unit)) return true;
  const text = machine.files.get(task.checkpoint?.hash ?? '');
  if (task.job === null || text === undefined) return false;
  const { needed, wanted } = readDependencies(text, task.unit);
  return [...needed, ...wanted].some((unit) => down.has(unit));
}

function firstHalfOfRestart({ unit, assignment }: UnitInput, isAlone: boolean): UnitTask {
  const reason = 'it has to be down while a unit gets its new file';
  const task = noOpTask(unit, assignment ?? { modRevision: 0 }, reason);
  return { ...task, job: 'stop', restartsLater: true, ...(isAlone && { stopsAlone: true }) };
}
