import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isActive, processActivityOf } from '@muster/core/status/activity';
import type { ActiveAndSubState } from '@muster/core/status/activity';
import { shortList } from '@muster/core/text/first-few';
import { readStopLinks, StopGraph } from '@muster/core/unit-facts/stop-graph';
import type { PlannedUnitChangeBody } from '@muster/protocol/bodies';

/** Names the running units that go down with a unit which is restarted or stopped. */
export function withStoppedDependents(
  snapshot: ClusterSnapshot,
  changes: PlannedUnitChangeBody[],
): PlannedUnitChangeBody[] {
  const listed = new Set(changes.filter(endsRun).map(({ unit }) => unit));
  if (listed.size === 0) return changes;
  const running = [...snapshot.states.values()].flatMap((all) => [...all.values()].filter(isUp));
  const graphs = new Map(
    [...Map.groupBy(running, ({ machine }) => machine)].map(([machine, states]) => {
      const links = states.map(
        ({ unit, hash }) => [unit, readStopLinks(unit, snapshot.files.get(hash) ?? '')] as const,
      );
      return [machine, new StopGraph(new Map(links))];
    }),
  );
  return changes.map((change) => {
    const { unit, isRestarted, warnings } = change;
    if (!listed.has(unit)) return change;
    const copies = [...(snapshot.states.get(unit)?.values() ?? [])].filter(isUp);
    const all = copies.flatMap(({ machine }) =>
      [...(graphs.get(machine)?.stoppedWith(unit, isRestarted) ?? [])].filter(
        (other) => !listed.has(other) && isUp(snapshot.states.get(other)?.get(machine)),
      ),
    );
    if (all.length === 0) return change;
    const names = shortList([...new Set(all)].sort(), 20);
    const warning = `systemd also ${isRestarted ? 'restarts' : 'stops'} ${names}, because of Requires= or a similar option`;
    return { ...change, warnings: [...warnings, warning] };
  });
}

function endsRun({ from, to, isRestarted }: PlannedUnitChangeBody): boolean {
  return isRestarted || (from !== null && from !== to && to !== 'launched');
}

/** A oneshot is still starting while it does its work. */
function isUp(state: ActiveAndSubState | undefined): boolean {
  return state !== undefined && (isActive(state) || processActivityOf(state) === 'starting');
}
