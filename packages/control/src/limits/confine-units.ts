import { confineUnit } from '@muster/core/confinement/confine-unit';
import type { ConfinementRefusal } from '@muster/core/confinement/refusal';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ProjectLimits } from '@muster/core/model/limits';
import { diskMaxBytes } from '@muster/core/options/disk-max';
import { stateDirectoriesOf } from '@muster/core/options/sticky';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { lastOption, parseUnitFile, tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOf } from '@muster/core/unit-file/unit-name';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { assertNoUnitRefusals, RequestError, unitRefusal } from '../common/errors.ts';
import type { UnitRefusal } from '../common/errors.ts';
import { overQuotaPhrase, projectQuotaUsage } from './quota.ts';

type RequestedUnits = NonNullable<ProjectApplyRequest['units']>;

/** A request this far over the quota is refused at once, because checking each unit is costly. */
const maxExcessUnits = 100;
const maxProblems = 200;
/** With this size, an application, its PostgreSQL and its Redis fit into a quota of 1G. */
const previewDiskMax = '256M';

/**
 * Adds the project's sandbox options to each unit file. A unit without a file is left as is.
 * @throws {UnitsRefusedError} with line numbers of the original files
 */
export function addSandboxOptions(
  snapshot: ClusterSnapshot,
  limits: ProjectLimits,
  units: RequestedUnits,
): RequestedUnits {
  const { project } = limits;
  const { length } = units.filter(({ name }) => !parseUnitName(name).isTemplate);
  if (
    length > limits.units + maxExcessUnits &&
    length > projectQuotaUsage(snapshot, project).units
  ) {
    const excess = overQuotaPhrase(limits, 'units', length);
    throw new RequestError('refused', `${project} would have ${excess}`);
  }
  const asked = new Map(units.map(({ name, file }) => [name, file]));
  const hasDefaultSize = limits.pool !== undefined && limits.diskBytes !== undefined;
  const texts = hasDefaultSize ? withDefaultDiskMax(asked) : asked;
  const problems: UnitRefusal[] = [];
  const confined = units.flatMap((unit) => {
    const given = texts.get(unit.name) ?? texts.get(templateOf(unit.name) ?? '');
    if (given === undefined) return unit;
    if (problems.length >= maxProblems) return [];
    const wanted = limits.pool === undefined ? given : withoutBackups(given);
    const { text, refusals } = confineUnit(unit.name, wanted, limits, texts);
    problems.push(...refusals.map(problemOf));
    if (text !== null && limits.diskBytes !== undefined)
      problems.push(...missingDiskMax(unit.name, { given, text }, texts));
    return text === null ? [] : { ...unit, file: text };
  });
  assertNoUnitRefusals(problems);
  return confined;
}

/** Previews must not fill the backup storage. The other lines keep their numbers, for messages. */
function withoutBackups(text: string): string {
  const backupLine = /^[ \t]*(?:Backup\w*|RestoreCommand)[ \t]*=(?:.*\\\n)*.*/gm;
  return text.replace(backupLine, (lines) => lines.replace(/.+/g, ''));
}

/** Gives each state directory of a preview a size, so that production's files need no `DiskMax=`. */
function withDefaultDiskMax(
  texts: ReadonlyMap<string, string | undefined>,
): Map<string, string | undefined> {
  const sized = new Map(texts);
  for (const [name, text = ''] of texts) {
    const file = tryParseUnitFile(text);
    if (file === null || lastOption(file, 'X-Fleet', 'DiskMax') !== null) continue;
    const [directory, ...others] = stateDirectoriesOf(file, name);
    if (directory === undefined || others.length > 0) continue;
    if (!directoriesOfPeers(name, text, texts).includes(directory))
      sized.set(name, `${text}\n\n[X-Fleet]\nDiskMax=${previewDiskMax}\n`);
  }
  return sized;
}

/** Returns the state directories of the units whose machine, and so whose images, this one shares. */
function directoriesOfPeers(
  name: string,
  text: string,
  texts: ReadonlyMap<string, string | undefined>,
  counts: (peer: UnitFile) => boolean = () => true,
): string[] {
  return unitFactsOf(name, text).machineOf.flatMap((peer) => {
    const file = tryParseUnitFile(texts.get(peer));
    return file !== null && counts(file) ? stateDirectoriesOf(file, peer) : [];
  });
}

/** @param text - the given text with its sandbox */
function missingDiskMax(
  name: string,
  { given, text }: { readonly given: string; readonly text: string },
  texts: ReadonlyMap<string, string | undefined>,
): UnitRefusal[] {
  const file = parseUnitFile(text);
  if (diskMaxBytes(file) !== null) return [];

  // If only the sandbox has added the directory, the unit that declares it is the one to refuse.
  const isAdded = stateDirectoriesOf(parseUnitFile(given), name).length === 0;
  const counts = (peer: UnitFile): boolean => isAdded || diskMaxBytes(peer) !== null;
  const sized = directoriesOfPeers(name, text, texts, counts);
  if (stateDirectoriesOf(file, name).every((path) => sized.includes(path))) return [];
  const reason =
    'StateDirectory= needs a size, because the project has a disk quota: add a line such as DiskMax=1G to [X-Fleet]';
  return [unitRefusal(name, 'unit-file', reason)];
}

function problemOf({ code: rule, unit, line, message }: ConfinementRefusal): UnitRefusal {
  return { ...unitRefusal(unit, 'unit-file', message, line), rule };
}
