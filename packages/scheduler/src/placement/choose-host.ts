import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import type { Assignment } from '@muster/core/model/assignment';
import { isDown } from '@muster/core/status/activity';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import { terminatingUnitsMatching } from '../constraints/conflicts.ts';
import { refusalFromReason } from '../constraints/constraint.ts';
import { isLoadedOrLaunched } from '../hosts/unit-status.ts';
import {
  candidateHostsFor,
  canTakeAllGroups,
  fittingUnits,
  hostsWithCopyOf,
  unitOrGroupRejection,
} from '../selection/group-filter.ts';
import { bestHost, compareScores, rolloutPlannedMachine, scorerFor } from '../selection/score.ts';
import type { HostScore, HostScorer } from '../selection/score.ts';
import { unplacedFollowerGroups, unplacedMachineOfCycle } from './affinity-groups.ts';
import { failuresToStore, maxReasonsFor } from './plan-state.ts';
import type { DesiredPlacements, PlanState } from './plan-state.ts';
import type { UnplacedUnit } from './plan.ts';
import { checkPreemption } from './preempt.ts';
import type { PreemptionOutlook } from './preempt.ts';
import { isSchedulable } from '../hosts/host.ts';

/** A unit without a machine, or whose machine is absent. */
export interface UnitToPlace {
  readonly unit: UnitSpec;
  /** The unit's desired placements so far. `placeUnit` adds the new one. */
  readonly wanted: DesiredPlacements;
  /** The unit's holder assignment on an absent machine, if it has one. */
  readonly absentHolder: Assignment | null;
}

/** The result of `chooseHost`. If `best` is null, `refusals` says why no machine takes the unit. */
interface Choice {
  readonly best: { readonly host: Host; readonly availability: PreemptionOutlook } | null;
  /** Other units that were chosen for the same machine. */
  readonly alsoPlaced?: readonly UnitSpec[];
  readonly refusals: UnplacedUnit['machines'];
}

/**
 * Chooses the best machine for a unit.
 * @param endingOn - machines on which the unit still has to stop
 * @param reservedHost - the machine that was reserved for the unit when its peers were placed
 */
export function chooseHost(
  plan: PlanState,
  toPlace: UnitToPlace,
  endingOn: readonly string[],
  reservedHost: Host | undefined,
): Choice {
  const { unit, wanted } = toPlace;
  const refusals = endingOn.length === 0 ? commonRefusals(plan, unit) : null;
  if (refusals !== null) return { best: null, refusals };
  const together = [unit, ...unplacedMachineOfCycle(plan, unit)] as const;
  const failedOn = failuresToStore(plan, unit.name)?.machines ?? [];
  // The unit may return to these machines, but only after it has ended there.
  const justFailedOn = endingOn.filter((machine) => failedOn.includes(machine));
  const move = plan.activeMoves.get(unit.name);
  const isLeft = (host: Host): boolean =>
    endingOn.includes(host.id) && (host.id === move?.from || wasOnlyPrepared(plan, unit, host));
  const blockReason: Refuse = (host) =>
    refusalFromReason(endingElsewhereReason(plan, endingOn, host)) ??
    (isLeft(host) ? { reason: 'it ends there to go elsewhere' } : null) ??
    (justFailedOn.includes(host.id) ? { reason: 'it failed there and has still to end' } : null);
  const refuse: Refuse = (host) =>
    blockReason(host) ?? unitOrGroupRejection(plan.model, together, host);
  const planned = rolloutPlannedMachine(plan.model.snapshot, unit.name);
  const clearing = planned === undefined ? null : whileClearing(plan, planned, refuse);
  if (clearing !== null && toPlace.absentHolder === null) return clearing;
  const copyScoring = { existingCopyOn: existingCopyScorer(plan, toPlace) };
  if (unit.replaces.length > 0) {
    const scorer = scorerFor(plan.model, { unit, failedOn, planned, ...copyScoring });
    return chooseWithPreemption(plan, unit, scorer, refuse);
  }
  if (reservedHost !== undefined && refuse(reservedHost) === null)
    return freeChoice(reservedHost, []);
  const releasedOn = [...wanted.keys()].filter((id) => wanted.get(id)?.role === 'released');
  const released = [...schedulableHosts(plan, releasedOn)];
  const forCopies = released.length === 0 ? {} : copyScoring;
  const scorer = scorerFor(plan.model, { unit, failedOn, planned, ...forCopies });
  const candidates = (): Iterable<Host>[] => [
    released,
    endingOn.length === 0
      ? candidateHostsFor(plan.model, together)
      : schedulableHosts(plan, endingOn),
  ];
  const groups = [together, ...unplacedFollowerGroups(plan, together)];
  const best =
    groups.length === 1
      ? bestHost(candidates(), scorer, (host) => refuse(host) === null)
      : bestForMost(plan, groups, { candidates, scorer, blockReason });
  if (best === null) return { best, refusals: collectRefusals(plan, unit.name, refuse) };
  const taken = groups.flat().length === 1 ? [] : fittingUnits(plan.model, groups, best);
  const alsoPlaced = taken.filter((other) => other !== unit);
  return freeChoice(best, alsoPlaced);
}

/** Whether the host only prepared the unit for a rename. Such a copy must not attract the unit. */
function wasOnlyPrepared({ model }: PlanState, { name }: UnitSpec, { id }: Host): boolean {
  const state = model.snapshot.states.get(name)?.get(id);
  const isAssigned = model.snapshot.assignments.get(name)?.get(id)?.role === 'holder';
  return !isAssigned && state?.loadState === 'not-found' && isDown(state);
}

/** Makes a unit wait for its planned machine while a destroyed unit there still blocks it. */
function whileClearing({ model }: PlanState, machine: string, refuse: Refuse): Choice | null {
  const host = model.hosts.get(machine);
  if (!isSchedulable(host) || host.terminating.size === 0) return null;
  const refusal = refuse(host);
  const other = refusal?.blockedBy;
  if (refusal === null || other === undefined || model.snapshot.units.has(other)) return null;
  return { best: null, refusals: [{ machine, ...refusal }] };
}

interface Search {
  /** Returns the same hosts each time. */
  readonly candidates: () => Iterable<Host>[];
  readonly scorer: HostScorer;
  readonly blockReason: Refuse;
}

/** Chooses the best machine that fits all groups, or else the best that fits the most units. */
function bestForMost(
  plan: PlanState,
  groups: readonly (readonly UnitSpec[])[],
  { candidates, scorer, blockReason }: Search,
): Host | null {
  const best = bestHost(
    candidates(),
    scorer,
    (host) => blockReason(host) === null && canTakeAllGroups(plan.model, groups, host),
  );
  if (best !== null) return best;
  const counts = new Map<Host, number>();
  for (const host of candidates().flatMap((hosts) => [...hosts])) {
    const count = blockReason(host) === null ? fittingUnits(plan.model, groups, host).length : 0;
    if (count > 0) counts.set(host, count);
  }
  const max = Math.max(...counts.values());
  return bestHost(candidates(), scorer, (host) => counts.get(host) === max);
}

/**
 * Returns cached refusals if `HostIndex` knows that no machine takes the unit, or else null. This
 * makes many pending units with the same needs as cheap as one.
 */
function commonRefusals(plan: PlanState, unit: UnitSpec): UnplacedUnit['machines'] | null {
  const { model } = plan;
  const { machineOf, machineId, isSticky } = unit.requirements;
  if (machineOf.length > 0 || machineId !== null || isSticky) return null;
  const max = maxReasonsFor(plan, unit.name);
  const mismatches = model.index.machineMismatches(unit, max);
  if (mismatches !== null || hostsWithCopyOf(model, unit.name).size > 0) return mismatches;
  return model.index.resourceShortages(unit, max);
}

type Refuse = (host: Host) => PlacementRefusal | null;

/** Computes `HostScore.existingCopy`. */
function existingCopyScorer(
  plan: PlanState,
  { unit, wanted }: UnitToPlace,
): (host: Host) => HostScore['existingCopy'] {
  const replaces = unit.replaces.length > 0;
  return (host) => {
    if (wanted.get(host.id)?.role === 'released') return 0;
    return replaces && isFreedFor(plan, unit, host) ? 1 : 2;
  };
}

/** Collects the machines' refusals, by id. A limit keeps this from costing units × machines. */
export function collectRefusals(
  plan: PlanState,
  name: string,
  refuse: Refuse,
): UnplacedUnit['machines'] {
  const max = maxReasonsFor(plan, name);
  const refusals: UnplacedUnit['machines'][number][] = [];
  for (const host of plan.model.schedulable) {
    if (refusals.length === max) break;
    const refusal = refuse(host);
    if (refusal !== null) refusals.push({ machine: host.id, ...refusal });
  }
  return refusals;
}

/** Returns the schedulable hosts among these machines, sorted by load. */
function schedulableHosts({ model }: PlanState, machines: readonly string[]): Iterable<Host> {
  const found = machines.flatMap((machine) => model.hosts.get(machine) ?? []);
  return model.index.inOrder(found.filter(isSchedulable));
}

function endingElsewhereReason(
  plan: PlanState,
  endingOn: readonly string[],
  host: Host,
): string | null {
  const elsewhere = endingOn.find((machine) => machine !== host.id);
  if (elsewhere === undefined) return null;
  return plan.model.hosts.has(elsewhere)
    ? `it is still being stopped on ${elsewhere}`
    : `it may still run on ${elsewhere}, which is unreachable`;
}

function freeChoice(host: Host, alsoPlaced: readonly UnitSpec[]): Choice {
  return { best: { host, availability: { type: 'free' } }, alsoPlaced, refusals: [] };
}

/**
 * Whether other units are being evicted from this machine for the unit, or just were. If another
 * machine were chosen now, they would have moved for nothing.
 */
function isFreedFor({ model, relocations }: PlanState, unit: UnitSpec, host: Host): boolean {
  if (relocations.get(unit.name)?.to === host.id) return true;
  return unit.replaces
    .flatMap((glob) => terminatingUnitsMatching(host, glob))
    .some(
      (name) =>
        isLoadedOrLaunched(model, name) && model.replacements.patternFor(unit, name) !== null,
    );
}

/** Chooses the best machine from which all units that this one replaces can be evicted. */
function chooseWithPreemption(
  plan: PlanState,
  unit: UnitSpec,
  scorer: HostScorer,
  refuse: Refuse,
): Choice {
  const hosts = plan.model.schedulable.filter((host) => refuse(host) === null);
  const preemptionRefusals = new Map<Host, PlacementRefusal>();
  for (const { host } of hosts.map(scorer.of).sort(compareScores)) {
    const availability = checkPreemption(plan, unit, host);
    if (availability.type !== 'refused') return { best: { host, availability }, refusals: [] };
    preemptionRefusals.set(host, availability.refusal);
  }
  const refusalOf: Refuse = (host) => preemptionRefusals.get(host) ?? refuse(host);
  return { best: null, refusals: collectRefusals(plan, unit.name, refusalOf) };
}
