import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { splitEmbedded, unquote } from '@muster/core/quadlet/stored-text';
import { isActive } from '@muster/core/status/activity';
import { shortList } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { PlannedUnitChangeBody } from '@muster/protocol/bodies';

/** Warns of the running units that systemd restarts along with a unit, as for `Requires=`. */
export function withRestartedDependents(
  snapshot: ClusterSnapshot,
  changes: PlannedUnitChangeBody[],
): PlannedUnitChangeBody[] {
  if (!changes.some(({ isRestarted }) => isRestarted)) return changes;
  const copiesOf = (unit: string) =>
    [...(snapshot.states.get(unit)?.values() ?? [])].filter(isActive);
  const bindings = [...snapshot.states.keys()]
    .flatMap(copiesOf)
    .flatMap((copy) =>
      unitFactsIn(snapshot, copy.unit, copy.hash).restartedBy.map((by) => ({ ...copy, by })),
    );
  const bound = Map.groupBy(bindings, ({ machine, by }) => `${machine} ${by}`);
  const listed = new Set(
    changes.filter(({ isRestarted, to }) => isRestarted || to === null).map(({ unit }) => unit),
  );
  return changes.map((change) => {
    const all = (change.isRestarted ? copiesOf(change.unit) : []).flatMap(({ machine }) => {
      const reached = new Set([change.unit]);
      for (const name of reached)
        for (const { unit } of bound.get(`${machine} ${name}`) ?? []) reached.add(unit);
      return [...reached.difference(listed)];
    });
    if (all.length === 0) return change;
    const warning = `systemd also restarts ${shortList([...new Set(all)].sort(), 20)}, because of Requires= or a similar option`;
    return { ...change, warnings: [...change.warnings, warning] };
  });
}

/** Warns of changed `.network` and `.volume` files, which podman reads only to create the object. */
export function unappliedQuadletWarnings(before: UnitFile, after: UnitFile): string[] {
  const old = splitEmbedded(before).embedded;
  return [...splitEmbedded(after).embedded].flatMap(([name, file]) => {
    const earlier = old.get(name);
    const kind = /\.(network|volume)$/.exec(name)?.[1];
    if (earlier === undefined || kind === undefined) return [];
    const [was, is] = [podmanObject(name, earlier), podmanObject(name, file)];
    if (was.name !== is.name || was.settings === is.settings) return [];
    const loss = kind === 'volume' ? ', which deletes its data' : '';
    return `the change of ${name} has no effect where the ${kind} exists already: stop the units that use it, and run \`podman ${kind} rm ${is.name}\` on their machines${loss}`;
  });
}

function podmanObject(fileName: string, { options }: UnitFile) {
  const own = options.filter(({ section, value }) => /^(?:Network|Volume)$/.test(section) && value);
  const given = own.findLast(({ section, name }) => name === `${section}Name`)?.value;
  const name = unquote(given ?? `systemd-${parseUnitName(fileName).stem}`);
  const lines = own.map((option) => `${option.name}=${option.value}`);
  return { name, settings: lines.sort().join('\n') };
}
