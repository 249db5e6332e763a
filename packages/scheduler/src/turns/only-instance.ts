import type { LoneInstanceRestart } from '@muster/core/interfaces/explainer';
import { movesUnderWay } from '@muster/core/model/move';
import { isServing } from '@muster/core/status/condition';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { templateOf } from '@muster/core/unit-file/unit-name';
import type { Host } from '../hosts/host.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { isLaunched, reportedState, servesWhileUnhealthy } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { updatedAffinityGroupOf } from '../moves/decide-move.ts';
import { moveOrderFor } from '../moves/move-group.ts';
import { groupRejectionReason } from '../selection/group-filter.ts';
import type { TurnBlocker } from './turn-context.ts';
import { isSchedulable } from '../hosts/host.ts';

interface Way extends LoneInstanceRestart {
  /** Set if no machine has room now, to a moving unit that is about to make room. */
  readonly waitsFor?: string;
}

/**
 * Decides whether the only healthy instance of a unit is restarted in place or started on another
 * machine first. The leader, `plan` and `explain` all use this. Pure.
 * @param next - the spec that the unit is to get
 * @param present - the hash of the file with which it runs on `host`
 * @returns null without a health check, if another copy serves, or with `MaxUnavailable=0`
 */
export function chooseRestartStrategy(
  model: Model,
  next: UnitSpec,
  host: Host,
  present = host.placed.get(next.name)?.hash ?? next.hash,
): Way | null {
  const { name, requirements } = next;
  const { amount, isDefault } = requirements.availability.maxUnavailable;
  if (requirements.check === null || amount === 0 || isAnotherUp(model, next, host)) return null;
  if (requirements.isGlobal) return inPlace('it is global');
  if (isDefault !== true) return inPlace('its MaxUnavailable= lets it be down');
  const own = dataReason(model, name, present) ?? reasonToStay(model, next, host);
  if (own !== null) return inPlace(`it ${own}`);
  const group = updatedAffinityGroupOf(model, next, host);
  // Moving this unit would also move its peer, which the change should not interrupt.
  const peer = model.affinity.peersOf(next).find((each) => group.some((u) => u.name === each));
  if (peer !== undefined) return inPlace(`it follows ${peer}`);
  for (const other of group) {
    const why = other.name === name ? null : reasonToStay(model, other, host);
    if (why !== null) return inPlace(`${other.name} would have to come along, and ${why}`);
  }
  const way = { order: 'successor-first', reason: 'it is the only instance that is up' } as const;
  const takes = (other: Host): boolean =>
    other !== host && groupRejectionReason(model, group, other) === null;
  if (model.schedulable.some(takes)) return way;
  const waitsFor = unitMakingRoom(model);
  return waitsFor === null ? inPlace('no other machine can take it') : { ...way, waitsFor };
}

/** Returns a blocker if the unit has to start on another machine first, as the only instance up. */
export function successorFirstBlocker(
  model: Model,
  next: UnitSpec,
  host: Host,
): TurnBlocker | null {
  // Fast path: choosing a strategy scans all instances, and a plan can update thousands of copies.
  const { isDefault } = next.requirements.availability.maxUnavailable;
  if (isDefault !== true || !serves(model, next.name, host.id)) return null;
  const way = chooseRestartStrategy(model, next, host);
  if (way?.order !== 'successor-first') return null;
  if (way.waitsFor !== undefined)
    return { type: 'busy', reason: `${next.name} needs a machine, and ${way.waitsFor} is moving` };
  return { type: 'move', unit: next.name, reason: `${next.name} starts on another machine first` };
}

function serves(model: Model, name: string, machine: string): boolean {
  return (
    isServing(reportedState(model, name, machine)) || servesWhileUnhealthy(model, name, machine)
  );
}

function inPlace(reason: string): Way {
  return { order: 'in-place', reason };
}

/** Whether another instance serves. Other copies of the same unit count only if it is global. */
function isAnotherUp(model: Model, { name, requirements }: UnitSpec, host: Host): boolean {
  const { units, assignments, addresses } = model.snapshot;
  const standsBy = (unit: string, machine: string): boolean =>
    addresses.get(unit)?.get(machine)?.isStandby === true;
  // A copy on standby would answer the requests with another version.
  const takesOver = (unit: string, machine: string): boolean =>
    serves(model, unit, machine) && (!standsBy(unit, machine) || standsBy(name, host.id));
  const isUp = (unit: string, except?: string): boolean =>
    units.get(unit)?.desiredState === 'launched' &&
    [...(assignments.get(unit)?.keys() ?? [])].some(
      (machine) => machine !== except && takesOver(unit, machine),
    );
  if (requirements.isGlobal) return isUp(name, host.id);
  for (const other of model.instances.get(templateOf(name) ?? '') ?? [])
    if (other !== name && isUp(other)) return true;
  return false;
}

/** Returns why a second copy cannot take over from this one, as a phrase without a subject. */
function reasonToStay(model: Model, unit: UnitSpec, host: Host): string | null {
  const { name, requirements, endsWhenDone, hash } = unit;
  const { snapshot, hosts, unreadableUnits } = model;
  const data = dataReason(model, name, hash);
  if (data !== null) return data;
  if (moveOrderFor([unit]) === 'stop-first') return 'must not run twice';
  if (requirements.machineId !== null) return `has MachineID=${requirements.machineId}`;
  if (unreadableUnits.has(name)) return 'cannot be read';
  if (endsWhenDone && requirements.check === null) return 'is a job';
  if (!isLaunched(model, name) || !serves(model, name, host.id)) return 'is not up';
  // A move waits until older copies have stopped, which never happens where no agent runs.
  const stray = [...(snapshot.states.get(name)?.keys() ?? [])].find(
    (machine) => machine !== host.id && !isSchedulable(hosts.get(machine)),
  );
  return stray === undefined ? null : `has an old copy on ${stray}, where musterd was stopped`;
}

function dataReason({ snapshot }: Model, name: string, hash: string): string | null {
  const [data] = unitFactsIn(snapshot, name, hash).dataToKeep;
  return data === undefined ? null : `has data in ${data}, and no Sticky=no`;
}

/**
 * Finds a unit with a health check in a rolling move. The check bounds how long the move takes, and
 * then the unit's old machine has room.
 */
function unitMakingRoom({ snapshot, hosts, specs }: Model): string | null {
  const found = movesUnderWay(snapshot.moves)
    .filter(({ asker }) => asker.type === 'rolling')
    .filter(({ from, to }) => [from, to].every((id) => isSchedulable(hosts.get(id))))
    .flatMap(({ units }) => units)
    .find((name) => specs.get(name)?.requirements.check != null);
  return found ?? null;
}
