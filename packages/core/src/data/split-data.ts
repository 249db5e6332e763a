import { templateOf } from '../unit-file/unit-name.ts';
import { currentFactsOf, dataDirectoriesOf } from './directories.ts';
import type { UnitsWithFiles } from './directories.ts';

/**
 * Finds instances that serve one route from a state directory or volume of the same name. They
 * share it on one machine, so the application seems to work until they run on two. A directory that
 * is named after its instance is meant to be separate, as that of a replicated database is.
 * @param all - the units that are to run
 * @returns the warnings, by the name of the instance
 */
export function splitDataWarnings(all: UnitsWithFiles): Map<string, string> {
  const uses = [...all.units.keys()].flatMap((unit) => {
    const template = templateOf(unit);
    const facts = currentFactsOf(all, unit);
    if (template === null || facts.dataToKeep.length === 0) return [];

    const { routes = [] } = facts.routing;
    return dataDirectoriesOf(all, unit).flatMap((directory) =>
      routes.map(({ host, path }) => ({
        unit,
        directory,
        key: `${template} ${directory} ${host}${path}`,
      })),
    );
  });

  const split = [...Map.groupBy(uses, ({ key }) => key).values()]
    .filter((group) => new Set(group.map(({ unit }) => placeOf(all, unit))).size > 1)
    .flat();
  return new Map(
    split.map(({ unit, directory }) => [
      unit,
      `on separate machines, each instance has its own ${directory}, so the others do not find a file that was uploaded to one: run only one instance, keep such files in object storage, or put %i into that name if the instances replicate their data`,
    ]),
  );
}

/** Returns a text that is equal for instances that must run on the same machine. */
function placeOf(all: UnitsWithFiles, unit: string): string {
  const { machineId, machineOf } = currentFactsOf(all, unit).requirements;
  const peer = machineOf.find((name) => all.units.has(name) && !currentFactsOf(all, name).isGlobal);
  return machineId ?? peer ?? unit;
}
