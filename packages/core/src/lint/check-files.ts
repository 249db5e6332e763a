import { assetPathsOf, locateAssetPath } from '../files/assets.ts';
import {
  mountLayoutOf,
  optionLineAt,
  enclosingMount,
  serviceBooleanOption,
  serviceOptionWords,
} from '../files/mounts.ts';
import type { MountLayout, UnitMount } from '../files/mounts.ts';
import { hasSpecifier, pathBelow, pathExpander } from '../files/paths.ts';
import { readFileSources } from '../files/sources.ts';
import { isOneshot } from '../options/service-type.ts';
import { quadletTypeIn, unquote } from '../quadlet/stored-text.ts';
import { firstFewSentences } from '../text/first-few.ts';
import { firstWordOnly } from '../text/hide-credentials.ts';
import type { UnitFileFindings } from '../unit-file/findings.ts';
import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { templateOf } from '../unit-file/unit-name.ts';

/** The default directories of musterd, which a `Files=` destination must not hide. */
const ownDirectories = ['/var/lib/muster', '/run/muster', '/etc/muster', '/run/credstore'];

const commandSteps = ['Condition', 'StartPre', 'Start', 'StartPost', 'Reload', 'Stop', 'StopPost'];

/**
 * Checks `Files=` and relative host paths. It does not look at `[X-Files]`, which a text may lack.
 * Each sentence begins with its line.
 */
export function checkFilesOption(file: UnitFile, name: string): UnitFileFindings {
  const { sources, ...read } = readFileSources(file);
  const problems = [...read.problems, ...assetProblems(file)];
  if (sources.length === 0) return { problems: few(problems), warnings: [] };
  const type = quadletTypeIn(file);
  const takesFiles = name.endsWith('.service') && (type === null || type === 'container');
  const misplaced = sources
    .filter(({ destination }) => !takesFiles && destination !== null)
    .map(({ index }) => `${optionLineAt(file, index)} works only in services and containers`);
  const layout = mountLayoutOf(file, pathExpander(null));
  const ofType = type === null ? rootProblems(file, layout) : volumeProblems(file, layout);
  const ofLayout = mountLayoutProblems(file, layout, ownDirectories);
  return {
    problems: few([...problems, ...misplaced, ...ofType, ...ofLayout]),
    // Only the template gets these warnings, so that they are not repeated for each instance.
    warnings: type === null && templateOf(name) === null ? few(serviceWarnings(file, layout)) : [],
  };
}

/**
 * Finds mounts that would hide a needed path or write into the bundle store. The agent repeats this
 * check with its real specifier values and musterd directories.
 */
export function mountLayoutProblems(
  file: UnitFile,
  layout: MountLayout,
  directories: readonly string[],
): string[] {
  return [
    ...layout.mounts.flatMap(
      (mount) =>
        hidingProblem(mount, directories) ??
        collision(mount, layout) ??
        mountPointProblem(mount, layout) ??
        [],
    ),
    ...writeProblems(file, layout),
  ];
}

function assetProblems(file: UnitFile): string[] {
  return assetPathsOf(file).flatMap((path) => {
    if (isOneshot(file)) return `Assets=${path} is only for a service that stays up: remove it`;
    if (locateAssetPath(file, path) !== null) return [];
    return `Assets=${path} is not a folder in a destination of Files=; an example is Assets=/opt/site/static with Files=../dist:/opt/site`;
  });
}

function few(sentences: readonly string[]): string[] {
  return firstFewSentences([...new Set(sentences)], (sentence) => sentence);
}

function hidingProblem(mount: UnitMount, directories: readonly string[]): string | null {
  const { line, target, destination } = mount;
  if (destination === undefined) return null;
  const hidden = ['/etc/hosts', ...directories].find((path) => pathBelow(target, path) !== null);
  if (hidden !== undefined) return `${line} would hide ${hidden}: choose another destination`;
  const own = directories.find((path) => pathBelow(path, target) !== null);
  return own === undefined ? null : `${line} lies in muster's ${own}: choose another destination`;
}

function collision(mount: UnitMount, { mounts }: MountLayout): string | null {
  const other = mounts.find((each) => each.target === mount.target && each.line !== null);
  if (mount.line === null || other === undefined || other === mount) return null;
  if (typeof mount.what !== 'object' && typeof other.what !== 'object') return null;
  return `${mount.line} and ${other.line} are both mounted at ${mount.target}: remove or move one of them`;
}

function mountPointProblem(mount: UnitMount, layout: MountLayout): string | null {
  const around = enclosingMount(layout, mount);
  if (typeof around?.what !== 'object') return null;
  if (mount.what === 'link')
    return `${mount.line} would make a link in the read-only ${around.what.place}: put the link into its source`;
  const rest = pathBelow(around.target, mount.target) ?? '';
  if (!hasSpecifier(rest) && !hasSpecifier(around.what.inside)) return null;
  return `${mount.line} needs a mount point in the read-only ${around.what.place}, which cannot depend on a specifier: write the path without one, or mount a temporary file system above it`;
}

function writeProblems(file: UnitFile, layout: MountLayout): string[] {
  const opened = ['ReadWritePaths', 'ReadWriteDirectories']
    .flatMap((option) => serviceOptionWords(file, option))
    .flatMap(({ line, word }) => {
      const target = layout.expand(word.replace(/^[-+]+/, ''));
      const { what } =
        layout.mounts.find((each) => each.target === target) ??
        enclosingMount(layout, { line, target, what: 'folder' }) ??
        {};
      // Without `+`, systemd does not look for the path in the unit's root.
      if (typeof what !== 'object' || (what === layout.root && !/^-?\+/.test(word))) return [];
      return `${line} would make ${what.place} writable, which units share: keep data in StateDirectory=, or mount a folder there with BindPaths=`;
    });
  const bound = ['BindPaths', 'BindReadOnlyPaths']
    .flatMap((option) => serviceOptionWords(file, option))
    .flatMap(({ line, word }) => {
      const from = layout.locate(word.replace(/^-|:.*/g, ''));
      if (from === null) return [];
      return `${line} takes a path of the host, where ${from.place} is empty: mount a folder from elsewhere, or add a line Files=`;
    });
  return [...opened, ...bound];
}

function rootProblems(file: UnitFile, { root }: MountLayout): string[] {
  if (root === null || serviceBooleanOption(file, 'MountAPIVFS') !== false) return [];
  const line = optionLineAt(file, root.index);
  return [`${line} is read-only, so it needs a /run of its own: remove MountAPIVFS=no`];
}

function volumeProblems(file: UnitFile, { paths }: MountLayout): string[] {
  return paths.flatMap(({ index, option }) => {
    if (option !== 'Volume' && option !== 'Mount') return [];
    const value = unquote(file.options[index]?.value ?? '');
    const words = (option === 'Mount' ? value : (value.split(':')[2] ?? '')).split(',');
    const has = (names: string): boolean =>
      words.some((word) => new RegExp(`^(?:${names})(?:=true)?$`).test(word));
    const line = optionLineAt(file, index);
    if (has('U|chown')) return `${line} would change the owner of files that units share: remove U`;
    if (has('ro|readonly') && !has('rw')) return [];
    return `${line} has to be read-only, because its files travel with the unit: add ro, or keep data in a named volume or at a full path`;
  });
}

function serviceWarnings(file: UnitFile, { mounts, root }: MountLayout): string[] {
  const destinations = mounts.filter(({ destination }) => destination !== undefined);
  const mounting = optionValues(file, 'Service', 'ExecStartPre').filter(
    (command) =>
      destinations.length > 0 && /(?:^[-@:+!]*|[\s/;&"'])mount(?:\.\w+)?\s/.test(command),
  );
  const protectsPin = serviceBooleanOption(file, 'ProtectHome') === true;
  const hidden = destinations.filter(
    ({ target }) => protectsPin && /^\/(?:home|root|run\/user)\//.test(target),
  );
  const commands = (root?.option === 'RootDirectory' ? commandSteps : []).flatMap((step) =>
    optionValues(file, 'Service', `Exec${step}`).map(
      (command) => `Exec${step}=${firstWordOnly(command)}`,
    ),
  );
  return [
    ...mounting.map(
      (each) =>
        `ExecStartPre=${firstWordOnly(each)} mounts something that ExecStart= will not see, because Files= gives each command its own mounts: use a mount unit`,
    ),
    ...hidden.map(({ line }) => `${line} is hidden by ProtectHome=yes: write ProtectHome=tmpfs`),
    ...commands
      .filter((line) => /^\w+=[-@:]*\+/.test(line))
      .map((line) => `${line} can write into ${root?.place}, which units share: remove the "+"`),
  ];
}
