import { currentFactsOf, unitsTiedTo } from '@muster/core/data/directories';
import { latestDataOperationOf } from '@muster/core/data/undo-rules';
import type {
  UnitExplanation,
  PlacementVerdict,
  PendingUnit,
} from '@muster/core/interfaces/explainer';
import type { PlacementChange } from '@muster/core/interfaces/leadership';
import { isHolder, isFailoverHistory } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import { isTriggerUnit } from '@muster/core/options/companions';
import { rescheduleDelayMs } from '@muster/core/options/reschedule';
import { previousDataOwners } from '@muster/core/projects/renamed-units';
import { isDown } from '@muster/core/status/activity';
import { describeHaltedChange } from '@muster/core/status/change-phrases';
import { rollingUpdateOf } from '@muster/core/status/failed-change';
import { healthCheckNote } from '@muster/core/status/failure-phrases';
import { cannotExecuteProgram } from '@muster/core/status/missing-program';
import { shortList } from '@muster/core/text/first-few';
import { formatTimeSpan } from '@muster/core/text/time-span';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import type { DryRun } from './dry-run.ts';
import { describeLoad } from '../hosts/load.ts';
import { conditionOn, isRunning, isWanted, upToDateState } from '../hosts/unit-status.ts';
import { rejectionReason } from '../constraints/filter.ts';
import { describeDataLocation, stickyPinOf } from '../constraints/sticky.ts';
import { chooseRestartStrategy } from '../turns/only-instance.ts';
import type { Model } from '../model/model.ts';
import { failureCause, storedFailuresOf } from '../placement/failures.ts';
import { isSchedulable } from '../hosts/host.ts';

/** Explains where a unit is and why. Null if nothing is stored about the unit. Pure. */
export function explainUnit(outcome: DryRun, name: string): UnitExplanation | null {
  const { snapshot, unreadableUnits } = outcome.model;
  const unit = snapshot.units.get(name);
  const corrupt = outcome.model.kept.has(name) ? undefined : unreadableUnits.get(name);
  const places = assignmentVerdicts(outcome, name);
  const stored = { unit: name, notes: [], machines: byMachine(places) };
  if (corrupt !== undefined) {
    const reason = `${corrupt}; it is left exactly as it is`;
    return { ...stored, status: 'unreadable', reason };
  }
  if (unit === undefined) {
    if (places.length === 0) return null;
    return { ...stored, status: 'inactive', reason: 'it was destroyed and has still to end' };
  }
  if (parseUnitName(name).isTemplate && !isWanted(unit)) {
    return { ...stored, status: 'template', reason: 'a template does not run, its instances do' };
  }
  if (unit.desiredState === 'inactive') {
    const reason = `nobody wants it: ${unit.origin.by} has it inactive`;
    return { ...stored, status: 'inactive', reason };
  }
  return explainWanted(outcome, unit, places);
}

function explainWanted(outcome: DryRun, unit: Unit, places: PlacementVerdict[]): UnitExplanation {
  const { name } = unit;
  const spec = outcome.model.specs.get(name);
  const others = spec === undefined ? [] : otherPlaces(outcome, spec, places);
  const machines = byMachine([...places, ...others]);
  const holders = machines.filter(({ verdict }) => verdict === 'holds');
  const isGlobal = spec?.requirements.isGlobal === true;
  const notes = notesOn(outcome, unit, holders);
  const [holder] = holders;
  if (holder === undefined) {
    const { reason } = pendingReason(outcome, name, places);
    return { unit: name, status: 'pending', reason, notes, machines };
  }
  const reason = isGlobal
    ? `it is global, and on ${holders.length} of ${outcome.model.hosts.size} machines`
    : `it is on ${holder.machine}: ${holder.reason}`;
  return { unit: name, status: 'placed', reason, notes, machines };
}

/**
 * Returns a code and a phrase for why a wanted unit is on no present machine.
 * @param places - see `assignmentVerdicts`
 */
export function pendingReason(
  { held, unplaced, model }: DryRun,
  name: string,
  places: readonly PlacementVerdict[],
): Pick<PendingUnit, 'code' | 'reason'> {
  const { brake, leader } = model.snapshot;
  const absent = places.find(({ verdict }) => verdict === 'absent');
  const taker = places.find(({ verdict }) => verdict === 'takes');
  const spec = model.specs.get(name);
  const pin = spec === undefined ? null : stickyPinOf(model.snapshot, spec);
  if (pin !== null && !model.hosts.has(pin) && taker === undefined)
    return { code: 'data-absent', reason: describeDataLocation(model.snapshot, name, pin) };
  const gone = absent === undefined ? '' : `its machine ${absent.machine} is down`;
  if (absent !== undefined && held.has(absent.machine)) {
    const reason = `${gone} and failover is paused (${brake?.reason ?? ''}): it stays there until it is back or its loss is accepted`;
    return { code: 'brake', reason };
  }
  const { reason: why, namesAbsence = false } = unplaced.get(name) ?? {};
  if (why !== undefined) {
    const reason = gone === '' || namesAbsence ? why : `${gone}; ${why}`;
    // A unit that is still stopping on its old machine is not refused, only being placed.
    const isLeaving = places.some(({ verdict }) => verdict === 'leaves');
    return { code: isLeaving ? 'placing' : 'refused', reason };
  }
  if (leader === null)
    return {
      code: 'no-leader',
      reason: 'there is no leader, and nothing is placed until there is one',
    };
  return { code: 'placing', reason: placingReason(gone, taker?.machine) };
}

function placingReason(gone: string, taker: string | undefined): string {
  if (taker === undefined) return gone === '' ? 'the leader has not decided yet' : gone;
  if (gone === '') return `the leader is about to put it on ${taker}`;
  return `${gone}; it goes to ${taker} when the leader has seen that for long enough`;
}

/** Returns a verdict for each machine that has, or is about to get, an assignment of the unit. */
export function assignmentVerdicts(outcome: DryRun, name: string): PlacementVerdict[] {
  const { model, plan, changes, unplaced } = outcome;
  const { snapshot } = model;
  const change = changes.get(name) ?? null;
  // Ignore the successor assignment of a renamed unit, because its pinned machine may still refuse
  // it.
  const isRenamed = previousDataOwners(snapshot, name).length > 0;
  const copies = [...(snapshot.assignments.get(name) ?? [])];
  const current = new Map(copies.filter(([, { role }]) => !isRenamed || role !== 'successor'));
  const places = [...current.values()].map((stored): PlacementVerdict => {
    const { machine, role } = stored;
    const isAbsent = model.absent.has(machine);
    const leaving = isAbsent ? null : leavingReason(stored, change);
    if (leaving !== null) return { machine, verdict: 'leaves', reason: leaving };
    if (role === 'successor') {
      const reason = `${stored.reason}: it gets image and files first`;
      return { machine, verdict: 'takes', reason };
    }
    if (role === 'released') {
      const reason = `${stored.reason}: a copy runs on until it is up elsewhere`;
      return { machine, verdict: 'released', reason };
    }
    return { machine, verdict: isAbsent ? 'absent' : 'holds', reason: stored.reason };
  });
  for (const { machine, role, reason, isLeaving } of change?.assign ?? []) {
    const held = current.get(machine);
    const isNew = role === 'holder' && isLeaving !== true;
    if (isNew && held?.role !== 'successor' && (held === undefined || !isHolder(held))) {
      places.push({ machine, verdict: 'takes', reason });
    }
  }
  const to = plan.relocations.get(name)?.to ?? null;
  if (to !== null && !places.some(({ machine }) => machine === to)) {
    const reason = unplaced.get(name)?.reason ?? 'it waits for others to end there';
    places.push({ machine: to, verdict: 'takes', reason });
  }
  return places;
}

/** Returns why the unit has to stop on a machine, or null if it stays. */
function leavingReason(stored: Assignment, change: PlacementChange | null): string | null {
  if (stored.isLeaving === true) return stored.reason;
  const withdrawn = change?.withdraw.find(({ machine }) => machine === stored.machine);
  if (withdrawn !== undefined) return withdrawn.reason;
  const next = change?.assign.find(({ machine }) => machine === stored.machine);
  return next?.isLeaving === true ? next.reason : null;
}

/** Returns a verdict for each remaining machine: whether it could run the unit, or why not. */
function otherPlaces(
  { model, unplaced }: DryRun,
  unit: UnitSpec,
  places: readonly PlacementVerdict[],
): PlacementVerdict[] {
  const known = new Set(places.map(({ machine }) => machine));
  const knownReasons = new Map(
    (unplaced.get(unit.name)?.machines ?? []).map((each) => [each.machine, each]),
  );
  const others: PlacementVerdict[] = [...model.unreadableMachines]
    .filter((machine) => !known.has(machine))
    .map((machine) => ({ machine, verdict: 'unreadable', reason: 'its record does not parse' }));
  for (const host of model.hosts.values()) {
    if (known.has(host.id)) continue;
    if (!isSchedulable(host)) {
      others.push({ machine: host.id, verdict: 'away', reason: 'musterd was stopped there' });
      continue;
    }
    const refusal = knownReasons.get(host.id) ?? rejectionReason(model, unit, host);
    others.push(
      refusal === null
        ? { machine: host.id, verdict: 'able', reason: ableReason(host) }
        : { machine: host.id, verdict: 'refuses', ...refusal },
    );
  }
  return others;
}

function ableReason(host: Host): string {
  const load = describeLoad(host);
  return `it could run there as well${load === null ? '' : ` (${load})`}`;
}

function notesOn({ model, plan }: DryRun, unit: Unit, holders: PlacementVerdict[]): string[] {
  const { snapshot } = model;
  const spec = model.specs.get(unit.name) ?? null;
  const notes: string[] = [];
  for (const { machine } of holders) {
    const failure = spec && failureNote(model, spec, machine);
    if (failure !== null) notes.push(failure);
    const check = healthCheckNote(snapshot.states.get(unit.name)?.get(machine) ?? {});
    if (check !== null) notes.push(`on ${machine}: ${check}`);
    const copy = snapshot.assignments.get(unit.name)?.get(machine);
    const heldBack = copy && describeHaltedChange(rollingUpdateOf(snapshot, unit.name), unit, copy);
    // The copies of a global unit share one note for each file.
    if (heldBack != null && !notes.includes(heldBack)) notes.push(heldBack);
    if (isTriggerUnit(unit.name) && copy?.isPaused === true)
      notes.push(`it is stopped on ${machine}, so that no job runs during a move or a reboot`);
    if (snapshot.machines.get(machine)?.awaySince != null) {
      notes.push(`musterd was stopped on ${machine}: nobody watches it there`);
    }
  }
  if (spec !== null) notes.push(...wayNotes(model, spec, holders));
  const pin = spec && stickyPinOf(snapshot, spec);
  const { kind, phase = 'over' } = latestDataOperationOf(snapshot, unit.name) ?? {};
  if (pin !== null && !model.hosts.has(pin) && phase !== 'over')
    notes.push(`a ${kind} of its data is unfinished: see musterctl status`);
  else if (pin !== null && !model.hosts.has(pin)) {
    // Forgetting a machine removes a pin, but not another machine's note of it.
    const witness = [...snapshot.machines.values()].find((machine) =>
      machine.notes?.homes.some((note) => note.unit === unit.name && note.machine === pin),
    );
    const hasBackup = unitsTiedTo(snapshot, unit.name).some(
      (each) => currentFactsOf(snapshot, each).backup,
    );
    const remedy = hasBackup
      ? `data restore ${unit.name} restores its backup`
      : `data restore --empty ${unit.name} lets it begin empty`;
    notes.push(
      `if you have copied the data, musterctl move --without-data ${unit.name} MACHINE starts it there`,
      witness === undefined || snapshot.pins.has(unit.name)
        ? `if the data are lost for good, musterctl ${remedy} elsewhere`
        : `only ${witness.hostname} remembers these data; if they do not matter, the same command starts it without them`,
    );
  }
  if (model.credentials.outdated.has(unit.name)) {
    notes.push('it has still to be restarted for a new value of a secret');
  }
  for (const cycle of plan.cycles) {
    if (!cycle.includes(unit.name)) continue;
    const others = cycle.filter((other) => other !== unit.name).join(', ');
    notes.push(`Replaces= has no effect between it and ${others}: they replace each other`);
  }
  if (snapshot.leader === null && holders.length > 0) {
    notes.push('there is no leader: nothing is moved until there is one');
  }
  return notes;
}

/** Says how a rolling update would restart a copy that is up. */
function wayNotes(model: Model, spec: UnitSpec, [holder]: readonly PlacementVerdict[]): string[] {
  const host = holder && model.hosts.get(holder.machine);
  if (host === undefined || !isRunning(model, spec.name, host.id)) return [];
  const next = model.pending.get(spec.name) ?? spec;
  if (next.requirements.isBlueGreen)
    return ['a new file runs in a temporary instance first (Strategy=)'];
  const way = chooseRestartStrategy(model, next, host);
  if (way === null) return [];
  const how =
    way.order === 'in-place' ? 'restarts it in place' : 'starts it on another machine first';
  return [`a rolling change ${how}, because ${way.reason}`];
}

function byMachine(verdicts: readonly PlacementVerdict[]): PlacementVerdict[] {
  return [...verdicts].sort((a, b) => (a.machine < b.machine ? -1 : 1));
}

/** Says in one sentence what happens to a unit that has failed on its machine, or returns null. */
function failureNote(model: Model, spec: UnitSpec, machine: string): string | null {
  const { name, requirements } = spec;
  const state = upToDateState(model, name, machine);
  // systemd is still trying, or `Reschedule=` does not apply because there was no error.
  if (state === null || (state.problem === null && !isDown(state))) return null;
  if (!['failed', 'unknown'].includes(conditionOn(model, name, machine))) return null;
  const failed = `it has failed on ${machine} (${failureCause(state)})`;
  const { reschedule } = requirements;
  const history = storedFailuresOf(model, name);
  if (reschedule === null && isFailoverHistory(history) && cannotExecuteProgram(state)) {
    const tried = shortList([...new Set([...(history?.machines ?? []), machine])]);
    return `${failed}: since its failover, its program could not be executed on ${tried}`;
  }
  if (reschedule === null) return `${failed} and stays there: it has no Reschedule=on-failure`;
  const attempts = history?.attempts ?? 0;
  if (attempts >= reschedule.limit) {
    const times = attempts === 1 ? 'once' : `${attempts} times`;
    return `${failed} and was tried elsewhere ${times}, which is all that RescheduleLimit= allows`;
  }
  const of = reschedule.limit === Infinity ? '' : ` of ${reschedule.limit}`;
  const delay = formatTimeSpan(rescheduleDelayMs(reschedule, attempts));
  return `${failed}: attempt ${attempts + 1}${of} elsewhere comes ${delay} after the leader has seen it`;
}
