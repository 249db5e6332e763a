import {
  groupBy,
  isActive,
  parseUnitName,
  splitEmbedded,
  unitFactsIn,
  unquote,
} from '@muster/core';
import type { ClusterSnapshot, UnitFile } from '@muster/core';
import type { PlannedUnitChangeBody } from '@muster/protocol';

/** Adds the running units that systemd restarts along with a unit, as for `Requires=`. */
export function withRestartedDependents(
  snapshot: ClusterSnapshot,
  changes: readonly PlannedUnitChangeBody[],
): PlannedUnitChangeBody[] {
  if (!changes.some(({ isRestarted }) => isRestarted)) return [...changes];
  const copiesOf = (unit: string) =>
    [...(snapshot.states.get(unit)?.values() ?? [])].filter(isActive);
  const bindings = [...snapshot.states.keys()]
    .flatMap(copiesOf)
    .flatMap(({ unit, hash, machine }) =>
      unitFactsIn(snapshot, unit, hash).restartedBy.map((by) => ({
        unit,
        key: `${machine} ${by}`,
      })),
    );
  const bound = groupBy(bindings, ({ key }) => key);
  const listed = new Set(
    changes.filter(({ isRestarted, to }) => isRestarted || to === null).map(({ unit }) => unit),
  );
  const dependentsOn = (machine: string, first: string): string[] => {
    const reached = new Set([first]);
    for (const name of reached)
      for (const { unit } of bound.get(`${machine} ${name}`) ?? []) reached.add(unit);
    return [...reached].filter((unit) => !listed.has(unit));
  };
  return changes.map((change) => {
    if (!change.isRestarted) return change;
    const all = copiesOf(change.unit).flatMap(({ machine }) => dependentsOn(machine, change.unit));
    return all.length === 0 ? change : { ...change, dependents: [...new Set(all)].sort() };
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
  const own = options.filter(
    ({ section, value }) => /^(?:Network|Volume)$/.test(section) && value !== '',
  );
  const given = own.findLast(({ section, name }) => name === `${section}Name`)?.value;
  return {
    name: unquote(given ?? `systemd-${parseUnitName(fileName).stem}`),
    settings: own
      .map(({ name, value }) => `${name}=${value}`)
      .sort()
      .join('\n'),
  };
}
