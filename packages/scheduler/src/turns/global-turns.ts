import { unitsThatMayBeDown, waitsForTurn } from '@muster/core';
import type { Assignment } from '@muster/core';
import { machineMismatch } from '../constraints/machine.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { restartsCopy } from './content-change.ts';
import { isDownOn, isUpOn } from '../moves/down-budget.ts';
import { awayObstacle, hasFailedOn, holdersOf, isStartingOn } from './turn-context.ts';
import type { Obstacle, TurnContext } from './turn-context.ts';

/**
 * Gives copies of a global unit their turn. They count as its group for `MaxUnavailable=`.
 * @returns why the other copies wait; null: none does
 */
export function decideCopies(context: TurnContext, next: UnitSpec): Obstacle | null {
  const { model, turns } = context;
  const { name } = next;
  const unit = model.snapshot.units.get(name);
  if (unit === undefined) return null;
  const all = holdersOf(model, name);
  if (all.length === 0) turns.add(name);
  const copies = all.filter(({ machine }) => (model.hosts.get(machine)?.rank ?? -1) >= 0);
  const updated = copies.filter((copy) => !waitsForTurn(unit, copy));
  const waiting = copies.filter((copy) => waitsForTurn(unit, copy));
  if (waiting.length === 0) {
    const away = all.find((copy) => waitsForTurn(unit, copy));
    return away === undefined ? null : awayObstacle(model, away.machine);
  }
  // A mistake in `MachineMetadata=` would stop all copies at once.
  if ([...model.hosts.values()].every((host) => machineMismatch(next, host) !== null)) {
    return { type: 'held', reason: 'no machine matches its new content' };
  }
  const withoutRestart = waiting.filter((copy) => !restartsCopy(model, next, copy));
  for (const { machine } of withoutRestart) turns.add(`${name} on ${machine}`);
  // The others are decided by the next plan, in which these count as having the new content.
  if (withoutRestart.length > 0) return machineByMachine;
  const failed = updated.find(({ machine }) => hasFailedOn(model, name, machine));
  if (failed === undefined) return restartCopies(context, next, { updated, waiting });
  return { type: 'held', reason: `${name} has failed on ${failed.machine}` };
}

const machineByMachine: Obstacle = { type: 'busy', reason: 'it is changed machine by machine' };

function restartCopies(
  { model, turns, isProven }: TurnContext,
  { name, requirements }: UnitSpec,
  { updated, waiting }: Readonly<Record<'updated' | 'waiting', readonly Assignment[]>>,
): Obstacle {
  const { maxUnavailable } = requirements.availability;
  const most = unitsThatMayBeDown(maxUnavailable, updated.length + waiting.length);
  const settling = updated.filter(({ machine }) => !isProven(name, machine));
  const notUp = waiting.filter(({ machine }) => !isUpOn(model, name, machine));
  // A copy that hangs in its start must not hold up the change that corrects it.
  const starting = notUp.find(({ machine }) => isStartingOn(model, name, machine));
  if (starting !== undefined && settling.length === 0) turns.add(`${name} on ${starting.machine}`);
  let down = settling.length + notUp.length;
  for (const { machine } of waiting) {
    if (!isDownOn(model, name, machine)) {
      if (!isUpOn(model, name, machine) || down >= most) continue;
      down += 1;
    }
    turns.add(`${name} on ${machine}`);
  }
  if (down > 0) return machineByMachine;
  return { type: 'held', reason: 'MaxUnavailable=0 does not let it be down, and it is global' };
}
