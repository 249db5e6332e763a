import { isServing, movesUnderWay, storedFacts, templateOf } from '@muster/core';
import type { RestartWay } from '@muster/core';
import type { Host } from '../hosts/host.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { presentState, servesWhileFailing } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { renewedGroupOf } from '../moves/departure.ts';
import { orderFor } from '../moves/move-group.ts';
import { groupRejectionReason } from '../selection/group-filter.ts';
import type { Obstacle } from './turn-context.ts';

interface Way extends RestartWay {
  /** No machine can take the unit now, but this one is about to leave a machine. */
  readonly waitsFor?: string;
}

/**
 * Decides how a unit with a check is restarted while no other instance is up. The leader, `plan` and
 * `explain` all go by this. Pure.
 * @param next - the unit with the file that it is to get
 * @param present - the hash of the file with which it runs on `host`
 * @returns null: it has no check, another copy serves meanwhile, or `MaxUnavailable=0` decides
 */
export function restartWay(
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
  const own = reasonToStay(model, next, host) ?? dataReason(model, name, present);
  if (own !== null) return inPlace(`it ${own}`);
  const group = renewedGroupOf(model, next, host);
  // A change of this unit is no reason to interrupt the one that it follows.
  const peer = model.affinity.peersOf(next).find((each) => group.some((u) => u.name === each));
  if (peer !== undefined) return inPlace(`it follows ${peer}`);
  for (const other of group) {
    const why = other.name === name ? null : reasonToStay(model, other, host);
    if (why !== null) return inPlace(`${other.name} would have to come along, and ${why}`);
  }
  const way = { order: 'successor-first', reason: 'it is the only instance that is up' } as const;
  const takes = (other: Host): boolean =>
    other !== host && groupRejectionReason({ model }, group, other) === null;
  if (model.schedulable.some(takes)) return way;
  const waitsFor = unitMakingRoom(model);
  return waitsFor === null ? inPlace('no other machine can take it') : { ...way, waitsFor };
}

/** Why the unit is not restarted on its machine although it may be down; null: it is. */
export function successorObstacle(model: Model, next: UnitSpec, host: Host): Obstacle | null {
  // Thousands of such copies may get their turn in one plan, and `restartWay` looks at all siblings.
  const { isDefault } = next.requirements.availability.maxUnavailable;
  if (isDefault !== true || !serves(model, next.name, host.id)) return null;
  const way = restartWay(model, next, host);
  if (way?.order !== 'successor-first') return null;
  if (way.waitsFor !== undefined)
    return { type: 'busy', reason: `${next.name} needs a machine, and ${way.waitsFor} is moving` };
  return { type: 'move', unit: next.name, reason: `${next.name} starts on another machine first` };
}

function serves(model: Model, name: string, machine: string): boolean {
  return isServing(presentState(model, name, machine)) || servesWhileFailing(model, name, machine);
}

function inPlace(reason: string): Way {
  return { order: 'in-place', reason };
}

/** The copies of any other unit are old ones that are about to end. */
function isAnotherUp(model: Model, { name, requirements }: UnitSpec, host: Host): boolean {
  const { units, assignments } = model.snapshot;
  const isUp = (unit: string, except?: string): boolean =>
    units.get(unit)?.desiredState === 'launched' &&
    [...(assignments.get(unit)?.keys() ?? [])].some(
      (machine) => machine !== except && serves(model, unit, machine),
    );
  if (requirements.isGlobal) return isUp(name, host.id);
  for (const other of model.instances.get(templateOf(name) ?? '') ?? [])
    if (other !== name && isUp(other)) return true;
  return false;
}

/** Why a second copy cannot take over from this one, as a phrase without a subject. */
function reasonToStay(model: Model, unit: UnitSpec, host: Host): string | null {
  const { name, requirements, endsWhenDone, hash } = unit;
  const { snapshot, hosts, unreadableUnits } = model;
  if (orderFor([unit]) === 'stop-first') return 'must not run twice';
  if (requirements.machineId !== null) return `has MachineID=${requirements.machineId}`;
  if (unreadableUnits.has(name)) return 'cannot be read';
  if (endsWhenDone && requirements.check === null) return 'is a job';
  const isLaunched = snapshot.units.get(name)?.desiredState === 'launched';
  if (!isLaunched || !serves(model, name, host.id)) return 'is not up';
  // A move begins only when older copies have ended, and nobody ends this one.
  const stray = [...(snapshot.states.get(name)?.keys() ?? [])].find(
    (machine) => machine !== host.id && (hosts.get(machine)?.rank ?? -1) < 0,
  );
  if (stray !== undefined) return `has an old copy on ${stray}, where musterd was stopped`;
  return dataReason(model, name, hash);
}

function dataReason({ snapshot }: Model, name: string, hash: string): string | null {
  const [data] = storedFacts(snapshot, name, hash).dataToKeep;
  return data === undefined ? null : `has data in ${data}, and no Sticky=no`;
}

/**
 * Looks for a unit that is being replaced like this. Its check limits how long that takes, and then
 * its old machine has room.
 */
function unitMakingRoom({ snapshot, hosts, specs }: Model): string | null {
  const found = movesUnderWay(snapshot.moves)
    .filter(({ asker }) => asker.type === 'rolling')
    .filter(({ from, to }) => [from, to].every((id) => (hosts.get(id)?.rank ?? -1) >= 0))
    .flatMap(({ units }) => units)
    .find((name) => specs.get(name)?.requirements.check != null);
  return found ?? null;
}
