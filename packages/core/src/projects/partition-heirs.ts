import { currentFactsOf, currentFileOf } from '../data/directories.ts';
import type { UnitsWithFiles } from '../data/directories.ts';
import { triggeredUnit } from '../options/companions.ts';
import { fleetSection } from '../options/option-values.ts';
import { podUnitOf } from '../quadlet/stored-text.ts';
import { lastOption } from '../unit-file/parser.ts';
import { parseUnitName } from '../unit-file/unit-name.ts';

/**
 * Returns the units that take `OnPartition=stop` from their socket or pod, which promises nothing
 * while they run on. A timer or path passes nothing on: it has kept its promise when it starts no more
 * runs, and an outage of etcd must not kill a backup that is under way.
 * @param isChanged - a pair of unchanged units stays as it is
 */
export function unitsInheritingStop(
  project: UnitsWithFiles,
  isChanged: (unit: string) => boolean,
): Set<string> {
  if (!project.files.values().some((text) => text.includes('\nOnPartition='))) return new Set();
  const pairs = [...project.units.keys()].map((name) => {
    const file = currentFileOf(project, name);
    return name.endsWith('.socket')
      ? { source: name, heir: triggeredUnit(file, name) ?? '' }
      : { source: podUnitOf(file, name) ?? '', heir: name };
  });
  const inheriting = pairs.filter(
    ({ source, heir }) =>
      [source, heir].every((name) => project.units.has(name) && !parseUnitName(name).isTemplate) &&
      [source, heir].some(isChanged) &&
      currentFactsOf(project, source).requirements.onPartition === 'stop' &&
      lastOption(currentFileOf(project, heir), fleetSection, 'OnPartition') === null,
  );
  return new Set(inheriting.map(({ heir }) => heir));
}
