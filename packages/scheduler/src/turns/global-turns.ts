import { isWatched } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import { waitsForTurn } from '@muster/core/model/rolling-update';
import { rollingUpdateOf } from '@muster/core/status/failed-change';
import { machineMismatch } from '../constraints/machine.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { turnRestartsCopy } from '../model/rolling-units.ts';
import { DisruptionBudget, formatMaxUnavailable } from '../moves/disruption-budget.ts';
import { isUpOn } from '../model/is-up.ts';
import { proxyStopBlocker, routedCopyStopBlocker } from '../moves/ingress-machines.ts';
import { decideUnhealthyUpdate } from './unhealthy-turns.ts';
import {
  changeFailureBlocker,
  holdersOf,
  isStartingOn,
  machineAwayBlocker,
} from './turn-context.ts';
import type { TurnBlocker, TurnDecisionInput } from './turn-context.ts';
import { hasFailedOn } from '../hosts/unit-status.ts';
import { copyKey } from '../hosts/copy-key.ts';
import { isSchedulable } from '../hosts/host.ts';

/**
 * Gives copies of a global unit their turn in a rolling update, within `MaxUnavailable=`.
 * @returns why the other copies wait, or null if none does
 */
export function decideGlobalUnitTurns(
  context: TurnDecisionInput,
  next: UnitSpec,
): TurnBlocker | null {
  const { model, turns } = context;
  const { name } = next;
  const unit = model.snapshot.units.get(name);
  if (unit === undefined) return null;
  const stored = changeFailureBlocker(model, name);
  if (stored !== null) return stored;
  const all = holdersOf(model, name);
  if (all.length === 0) turns.add(copyKey(name, null));
  const copies = all.filter(({ machine }) => isSchedulable(model.hosts.get(machine)));
  const updated = copies.filter((copy) => !waitsForTurn(unit, copy));
  const waiting = copies.filter((copy) => waitsForTurn(unit, copy));
  if (waiting.length === 0) {
    const away = all.find((copy) => waitsForTurn(unit, copy));
    return away === undefined ? null : machineAwayBlocker(model, away.machine);
  }
  // Hold the change if no machine matches: a typo in `MachineMetadata=` would stop all copies.
  if (model.hosts.values().every((host) => machineMismatch(next, host) !== null)) {
    return { type: 'held', reason: 'no machine matches its new content' };
  }
  const withoutRestart = waiting.filter((copy) => !turnRestartsCopy(model, next, copy));
  for (const { machine } of withoutRestart) turns.add(copyKey(name, machine));
  // The next plan decides the remaining copies, when these count as updated.
  if (withoutRestart.length > 0) return machineByMachine;
  // Wait for an updated machine that has vanished, because the new file may be the cause.
  const unseen = rollingUpdateOf(model.snapshot, name)?.trials.find((id) => {
    return all.some(
      (copy) => copy.machine === id && !copies.includes(copy) && !waitsForTurn(unit, copy),
    );
  });
  if (unseen !== undefined) return { type: 'busy', reason: `it has to be up on ${unseen} first` };
  const failed = updated.filter(isWatched).find(({ machine }) => hasFailedOn(model, name, machine));
  if (failed === undefined) return restartCopies(context, next, { updated, waiting });
  return { type: 'held', reason: `${name} has failed on ${failed.machine}` };
}

const machineByMachine: TurnBlocker = { type: 'busy', reason: 'it is changed machine by machine' };

function restartCopies(
  { model, turns, isAvailable, canaries, disrupted }: TurnDecisionInput,
  next: UnitSpec,
  { updated, waiting }: Readonly<Record<'updated' | 'waiting', readonly Assignment[]>>,
): TurnBlocker {
  const { name } = next;
  const notYetAvailable = updated.filter(({ machine }) => !isAvailable(name, machine));
  const stopping = notYetAvailable.map(({ machine }) => copyKey(name, machine));
  const budget = new DisruptionBudget(model, 'global-update', new Set([...disrupted, ...stopping]));
  // A copy that hangs while starting must not block the change that fixes it.
  const starting = waiting.find(({ machine }) => isStartingOn(model, name, machine));
  if (starting !== undefined && notYetAvailable.length === 0)
    turns.add(copyKey(name, starting.machine));
  const size = updated.length + waiting.length;
  const others = waiting.filter(({ machine }) => !turns.has(copyKey(name, machine)));
  let given = waiting.length - others.length;
  const isStopping = (id: string): boolean =>
    turns.has(copyKey(name, id)) || notYetAvailable.some(({ machine }) => machine === id);
  let forRoutes: string | null = null;
  for (const { machine } of others) {
    const refusal =
      routedCopyStopBlocker(model, name, machine) ??
      proxyStopBlocker(model, next, machine, isStopping);
    forRoutes ??= refusal;
    if (refusal !== null) continue;
    const hasCanary = canaries?.has(name) === true && updated.length + given > 0;
    if (hasCanary && isUpOn(model, name, machine)) continue;
    const isNext =
      decideUnhealthyUpdate(model, next, machine, {
        size,
        busy: notYetAvailable.length + given,
      }) === 'goes';
    if (!isNext && !budget.spendCopy(next, machine)) continue;
    turns.add(copyKey(name, machine));
    given += 1;
  }
  if (forRoutes !== null) return { type: 'busy', reason: forRoutes };
  const areUp = waiting.every(({ machine }) => isUpOn(model, name, machine));
  const limit = formatMaxUnavailable(next.requirements);
  if (!areUp || budget.hasCopyDown(name))
    return { type: 'busy', reason: `${machineByMachine.reason} (${limit})` };
  return { type: 'held', reason: 'MaxUnavailable=0 does not let it be down, and it is global' };
}
