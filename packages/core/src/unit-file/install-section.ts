import { firstFewSentences } from '../text/first-few.ts';
import { closestWord } from '../text/suggestions.ts';
import type { UnitFileFindings } from './findings.ts';
import { optionValues } from './parser.ts';
import type { UnitFile } from './parser.ts';
import { reservedNameProblem } from './reserved-names.ts';
import { checkUnitName, parseUnitName } from './unit-name.ts';

/** A symbolic link that enables a unit, like the ones of `systemctl enable`. */
export interface InstallLink {
  /** The link's path within the unit directory: `multi-user.target.wants/web.service`. */
  readonly path: string;
  /** The path that the link contains: `../web.service`. */
  readonly target: string;
  /** The alias that the link creates. Null for `WantedBy=` and `RequiredBy=`. */
  readonly alias: string | null;
}

interface InstallSection extends UnitFileFindings {
  /** The links, sorted by path, without those that need a machine or instance not yet known. */
  readonly links: readonly InstallLink[];
}

/** The values of the specifiers `%H`, `%l` and `%m`. */
export interface MachineSpecifiers {
  readonly hostname: string;
  readonly machineId: string;
}

/**
 * Reads the `[Install]` section of the unit `name`: `WantedBy=`, `RequiredBy=` and `Alias=`, with
 * the specifiers `%n %N %p %i %j %H %l %m %%`.
 * @param machine - null if the file is only checked and has no machine yet
 * @see systemd.unit(5), "[Install] Section Options"
 */
export function readInstallSection(
  file: UnitFile,
  name: string,
  machine: MachineSpecifiers | null,
): InstallSection {
  const specifiers = specifiersOf(name, machine);
  const links = new Map<string, InstallLink>();
  const problems: string[] = [];
  const unsupported: string[] = [];
  for (const option of ['Alias', 'WantedBy', 'RequiredBy'] as const) {
    const all = words(file, option);
    if (all.length > maxWords) {
      problems.push(
        `${option} in [${section}] names ${all.length} units; the maximum is ${maxWords}`,
      );
    }
    for (const word of all.slice(0, maxWords)) {
      const used: readonly string[] = word.match(specifierPattern) ?? [];
      const unknown = used.find((each) => specifiers[each] === undefined);
      if (unknown !== undefined) {
        unsupported.push(`${option}=${word} has no effect: ${unknown} is not supported`);
      } else if (used.every((each) => specifiers[each] !== null)) {
        const expanded = word.replace(specifierPattern, (each) => specifiers[each] ?? '');
        const link = linkFor(option, expanded, name);
        if (typeof link === 'string') problems.push(`${option}=${expanded}: ${link}`);
        else if (link !== null) links.set(link.path, link);
      }
    }
  }
  const sorted = [...links.values()].sort((a, b) => (a.path < b.path ? -1 : 1));
  return { links: sorted, problems, warnings: [...otherOptions(file), ...unsupported] };
}

const section = 'Install';
/** The list is limited, because each word becomes a symlink on the machine's disk. */
const maxWords = 256;
const known = ['Alias', 'WantedBy', 'RequiredBy', 'Also', 'DefaultInstance'] as const;
type LinkOption = 'Alias' | 'WantedBy' | 'RequiredBy';

function words(file: UnitFile, option: string): string[] {
  return optionValues(file, section, option)
    .flatMap((line) => line.split(/[\s"']+/))
    .filter((word) => word !== '');
}

function otherOptions(file: UnitFile): string[] {
  const names = file.options.filter((option) => option.section === section).map(({ name }) => name);
  const unknown = [...new Set(names)].filter((name) => !known.some((each) => each === name));
  return [
    ...firstFewSentences(
      words(file, 'Also'),
      (unit) => `Also=${unit} has no effect: muster does not enable other units`,
    ),
    ...firstFewSentences(
      unknown,
      (option) =>
        `${option} in [${section}] has no effect; the nearest known option is ${closestWord(option, known)}`,
    ),
  ];
}

const specifierPattern = /%.?/gsu;

/** Returns the values of the supported specifiers. A value is null if it is not known yet. */
function specifiersOf(
  name: string,
  machine: MachineSpecifiers | null,
): Record<string, string | null> {
  const { stem, prefix, instance, isTemplate } = parseUnitName(name);
  return {
    '%n': isTemplate ? null : name,
    '%N': isTemplate ? null : stem,
    '%p': prefix,
    '%i': isTemplate ? null : (instance ?? ''),
    '%j': prefix.slice(prefix.lastIndexOf('-') + 1),
    '%%': '%',
    '%H': machine?.hostname ?? null,
    '%l': machine?.hostname.split('.')[0] ?? null,
    '%m': machine?.machineId ?? null,
  };
}

/** Returns the link to create, an error message as a string, or null if no link is needed. */
function linkFor(option: LinkOption, given: string, name: string): InstallLink | string | null {
  if (option === 'Alias') return aliasLink(given, name);
  const kind = option === 'WantedBy' ? 'wants' : 'requires';
  return checkUnitName(given) ?? directoryLink(`${given}.${kind}`, name);
}

function directoryLink(directory: string, name: string): InstallLink | string {
  if (Buffer.byteLength(directory) > maxFileNameBytes) return 'the name is too long';
  return { path: `${directory}/${name}`, target: `../${name}`, alias: null };
}

const maxFileNameBytes = 255;

function aliasLink(given: string, name: string): InstallLink | string | null {
  const [directory = '', base, ...more] = given.split('/');
  // `Alias=multi-user.target.wants/web.service` is an old form of `WantedBy=multi-user.target`.
  const isOldWay = /\.(?:wants|requires)$/.test(directory) && base === name && more.length === 0;
  if (isOldWay) {
    const unit = directory.slice(0, directory.lastIndexOf('.'));
    return checkUnitName(unit) ?? directoryLink(directory, name);
  }
  const problem = checkUnitName(given);
  if (problem !== null) return problem;
  const own = parseUnitName(name);
  const other = parseUnitName(given);
  if (other.type !== own.type) return `the alias of a .${own.type} unit has to end in .${own.type}`;
  if (!typesWithAliases.includes(own.type)) return `a .${own.type} unit cannot have an alias`;
  // Like in systemd, `Alias=other@.service` in web@1.service means other@1.service.
  const alias =
    other.isTemplate && own.instance !== null
      ? `${other.prefix}@${own.instance}.${other.type}`
      : given;
  const { instance } = parseUnitName(alias);
  if (instance !== own.instance)
    return 'an alias needs the same instance as its unit, or none if the unit has none';
  if (alias === name) return null;
  return reservedNameProblem(alias) ?? { path: alias, target: name, alias };
}

const typesWithAliases = ['device', 'path', 'service', 'socket', 'target', 'timer'];
