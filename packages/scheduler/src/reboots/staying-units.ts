import { activityOf, movesUnderWay } from '@muster/core';
import type { Host } from '../hosts/host.ts';
import { presentState } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { depart, groupsOn } from '../moves/departure.ts';
import { DownBudget } from '../moves/down-budget.ts';
import type { Reboot } from './context.ts';

/** Says which unit keeps a machine from rebooting. null: nothing can move, and the rest may go down. */
export function unitObstacle(model: Model, reboot: Reboot): string | null {
  const { snapshot, hosts, index } = model;
  const host = hosts.get(reboot.id);
  if (host === undefined) return 'it is absent';
  const moves = [...movesUnderWay(snapshot.moves), ...(snapshot.rebalance?.moves ?? [])];
  const move = moves.find(({ from, to }) => from === host.id || to === host.id);
  if (move !== undefined) return `${move.units.join(', ')}: on the way to ${move.to}`;
  const [ending] = host.terminating.keys();
  if (ending !== undefined && reboot.task.isForced !== true)
    return `${ending}: it has not ended there yet`;
  const stopping = new Set(
    moves.flatMap(({ order, units }) => (order === 'stop-first' ? units : [])),
  );
  index.beginTrial();
  try {
    return stayingObstacle(model, host, reboot, stopping);
  } finally {
    index.rollBack();
  }
}

function stayingObstacle(
  model: Model,
  host: Host,
  { task }: Reboot,
  stopping: ReadonlySet<string>,
): string | null {
  const isForced = task.isForced === true;
  const budget = new DownBudget(model, stopping);
  const failed = new Map(Object.entries(task.failed ?? {}));
  for (const group of groupsOn(model, host)) {
    const failure = group.map(({ name }) => failed.get(name)).find((why) => why !== undefined);
    // The other machines may have the update already, which would then break the unit here too.
    if (failure !== undefined && !isForced)
      return `${group[0].name}: it does not run elsewhere (${failure})`;
    if (failure !== undefined) continue;
    const departure = depart(model, group, host, {
      isForced,
      budget,
      busy: stopping,
      isTarget: () => true,
    });
    if (departure.type === 'goes') return `${group[0].name}: it has to move`;
    if (departure.type !== 'stays') return `${group[0].name}: ${departure.reason}`;
    for (const unit of isForced ? [] : group) {
      const state = presentState(model, unit.name, host.id);
      if (state !== null && activityOf(state) === 'starting') return `${unit.name}: it runs now`;
      const refusal = budget.rebootRefusal(unit, host.id);
      if (refusal !== null) return `${unit.name}: ${refusal}, and ${departure.reason}`;
    }
  }
  return null;
}
