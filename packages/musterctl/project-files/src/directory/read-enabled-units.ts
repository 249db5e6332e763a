import { nameOfTriggeredUnit } from '@muster/core/options/companions';
import { unitsPulledIn } from '@muster/core/options/dependencies';
import { readUnitListOption } from '@muster/core/options/option-values';
import { lastOption } from '@muster/core/unit-file/parser';
import { checkUnitName, parseUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import { diskFileReader } from './disk-tree.ts';
import { musterYamlFileName } from './file-names.ts';
import type { FileSystemReader } from './file-tree.ts';
import { listDirectoryLayer } from './list-layer.ts';
import type { DirectoryProblem } from './problems.ts';
import { inspectUnitDirectories } from './read-directory.ts';
import type { DirectoryUnit } from './read-directory.ts';
import { hasSection } from './who-starts.ts';

export interface EnabledUnits {
  readonly units: readonly DirectoryUnit[];
  /** The units that muster.yaml has to name: those with a link, and instances without a file. */
  readonly named: ReadonlySet<string>;
  /** The problems that remain once it does. */
  readonly problems: readonly DirectoryProblem[];
}

/** Ends the search if instances name ever more instances, as with `Wants=a@%i-x.service`. */
const maxRounds = 8;

/**
 * Reads the current directory, which has no muster.yaml, with the instances that systemd would make
 * from its templates once all units are enabled. Returns null if it has no unit file.
 */
export function readEnabledUnits(): EnabledUnits | null {
  const disk = diskFileReader(['.']);
  const layer = listDirectoryLayer('.', { tree: disk, report: () => {}, followsAllLinks: true });
  if (layer.units.size === 0) return null;

  const isOwn = (name: string): boolean =>
    checkUnitName(name) === null &&
    !parseUnitName(name).isTemplate &&
    (layer.units.has(name) || layer.units.has(templateOrName(name)));
  const links = [...layer.links.values()].filter(({ isMasked }) => !isMasked);
  const named = new Set(links.map(({ unit }) => unit).filter(isOwn));
  for (let round = 1; ; round += 1) {
    const tree = withSettings(disk, named);
    const { units, problems } = inspectUnitDirectories(['.'], { tree, followsAllLinks: true });
    const byName = new Map(units.map((unit) => [unit.name, unit]));
    const missing = units.flatMap(unitsNamedBy).filter((name) => {
      const template = byName.get(templateOrName(name));
      return isOwn(name) && !byName.has(name) && template && !hasSection(template, 'X-Fleet');
    });
    if (missing.every((name) => named.has(name)) || round === maxRounds)
      return { units, named, problems };
    for (const name of missing) named.add(name);
  }
}

/** The instances in `OnFailure=` are left out, because musterd adds them. */
function unitsNamedBy(unit: DirectoryUnit): string[] {
  const { name } = unit;
  const { isTemplate, prefix, type } = parseUnitName(name);
  if (isTemplate) {
    const instance = lastOption(unit, 'Install', 'DefaultInstance');
    return instance ? [`${prefix}@${instance}.${type}`] : [];
  }
  return [
    ...unitsPulledIn(unit, name),
    ...readUnitListOption(unit, name, 'Install', ['Also']),
    nameOfTriggeredUnit(unit, name) ?? [],
  ].flat();
}

/** Adds a muster.yaml that names these units. */
function withSettings(disk: FileSystemReader, named: ReadonlySet<string>): FileSystemReader {
  const units = Object.fromEntries([...named].map((name) => [name, 'loaded']));
  const settings = { name: musterYamlFileName, type: 'file' } as const;
  return {
    ...disk,
    list: (directory) => [...disk.list(directory), ...(directory === '.' ? [settings] : [])],
    read: (file, maxBytes) =>
      file === settings.name ? Buffer.from(JSON.stringify({ units })) : disk.read(file, maxBytes),
  };
}
