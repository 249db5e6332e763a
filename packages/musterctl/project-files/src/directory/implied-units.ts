import { unusedJobWarning } from '@muster/core/projects/start-advice';
import { startWarnings } from '@muster/core/projects/start-warnings';
import {
  impliedDependencyLines,
  missingStartedInstances,
  projectDependencyWarnings,
} from '@muster/core/projects/unit-dependencies';
import { serializeUnitFile } from '@muster/core/unit-file/parser';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { impliedMachineOfAdder } from './keep-together.ts';
import { mergeDropInOptions } from './merge-options.ts';
import type { DirectoryUnit } from './read-directory.ts';

/** Returns the units as musterd would store them in a new project, so that `lint` can check them. */
export function withImpliedUnits(given: readonly DirectoryUnit[]): DirectoryUnit[] {
  const byName = new Map(
    given.map((unit): [string, DirectoryUnit] => [
      unit.name,
      unit.startHint === 'on-demand' ? { ...unit, desiredState: 'loaded' } : unit,
    ]),
  );
  for (const { instance: name } of missingStartedInstances(contentOf([...byName.values()]))) {
    const template = byName.get(templateOrName(name));
    if (template === undefined) continue;
    byName.set(name, { ...template, name, text: null, desiredState: 'loaded', isCounted: false });
  }

  const all = [...byName.values()];
  const tied = all.map(impliedMachineOfAdder(all));
  const lines = impliedDependencyLines(contentOf(tied), () => true);
  return tied.map((unit) => {
    const added = lines.get(unit.name)?.map((line) => ({ ...line, path: unit.path, line: 1 }));
    if (added === undefined) return unit;
    const options = mergeDropInOptions([unit.options, added]);
    return { ...unit, options, text: serializeUnitFile({ options }) };
  });
}

/** Returns the warnings of a plan that need no cluster, by unit. */
export function directoryWarnings(units: readonly DirectoryUnit[]): Map<string, string[]> {
  const warnings = new Map(
    units.map(({ name, startHint }) => {
      const isJob = startHint === 'unused-job' || startHint === 'manual-job';
      return [name, isJob ? [unusedJobWarning(name)] : []];
    }),
  );
  const content = contentOf(units);
  for (const { unit, message } of [
    ...projectDependencyWarnings(content),
    ...startWarnings(content),
  ])
    warnings.get(unit)?.push(message);
  return warnings;
}

/** The name of the unit that has a text stands in for the hash of that text. */
function contentOf(all: readonly DirectoryUnit[]) {
  const files = new Map(all.flatMap(({ name, text }) => (text === null ? [] : [[name, text]])));
  const units = new Map(
    all.map(({ name, text, desiredState }) => {
      return [name, { hash: text === null ? templateOrName(name) : name, desiredState }];
    }),
  );
  return { units, files };
}
