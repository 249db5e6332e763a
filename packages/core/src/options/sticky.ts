import { directorySpecifiers } from '../files/paths.ts';
import { splitArguments } from '../quadlet/images.ts';
import { dockerRunWritableMounts, writableQuadletMounts } from '../quadlet/mounts.ts';
import type { WritableMount } from '../quadlet/mounts.ts';
import type { UnitFileFindings } from '../unit-file/findings.ts';
import { optionValues, parseSystemdBoolean } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers } from '../unit-file/unit-name.ts';
import { fleetSection } from './option-values.ts';

/**
 * Reads `Sticky=`, whose default is whether the unit keeps data on its machine. A misspelt value is
 * refused, because taking it for "no" could lose data.
 */
export function readStickyOption(
  value: string | null,
  { file, name, isGlobal }: { file: UnitFile; name: string; isGlobal: boolean },
): UnitFileFindings & { isSticky: boolean; stickyOption: boolean | null } {
  const stickyOption = parseSystemdBoolean(value);
  const isValid = value === null || stickyOption !== null;
  return {
    isSticky: !isGlobal && (stickyOption ?? localDataMounts(file, name).length > 0),
    stickyOption,
    problems: isValid ? [] : [`Sticky=${value} is neither yes nor no`],
    warnings: stickyOption && isGlobal ? [`Sticky=${value} has no effect on a global unit`] : [],
  };
}

/** Returns the directories and volumes that `LeaveData=` allows a change to leave behind. */
export function dataToLeave(file: UnitFile, name: string): string[] {
  return pathsInOption(file, name, 'LeaveData');
}

/** Returns the directories and volumes that `ShareData=` allows other units to use too. */
export function dataToShare(file: UnitFile, name: string): string[] {
  return pathsInOption(file, name, 'ShareData');
}

function pathsInOption(file: UnitFile, name: string, option: string): string[] {
  return optionValues(file, fleetSection, option)
    .flatMap(splitArguments)
    .map((path) => normalised(path, name));
}

/** Paths that hold no unit data: they belong to the system, or their content is disposable. */
const withoutData = [
  /^\/$/,
  /^\/(?:boot|dev|lib|lib64|proc|run|sys|tmp|usr\/(?:bin|lib|lib64|sbin|share))(?:\/|$)/,
  /^\/var\/(?:cache|lock|log|run|tmp)(?:\/|$)/,
  /^\/etc\/(?:group|hostname|hosts|localtime|machine-id|passwd|resolv\.conf|ssl\/certs|timezone)$/,
  /\.sock(?:et)?$/,
];

/**
 * Returns the directories and volumes in which a unit keeps data on its machine, as far as its file
 * tells. Equal paths and names of volumes are spelled alike.
 */
export function localDataMounts(file: UnitFile, name: string): WritableMount[] {
  const commands = ['ExecStartPre', 'ExecStart'].flatMap((option) =>
    optionValues(file, 'Service', option),
  );
  return [
    ...serviceDirectories(file),
    ...commands.flatMap(dockerRunWritableMounts),
    ...writableQuadletMounts(file),
  ]
    .map(({ option, source }) => ({ option, source: normalised(source, name) }))
    .filter(({ source }) => !withoutData.some((pattern) => pattern.test(source)));
}

/** Whether systemd or podman keeps the data on the local disk. Another path may be shared storage. */
export function isManagedDataMount({ option, source }: WritableMount): boolean {
  return option.startsWith('StateDirectory=') || /^\w[\w.-]*$/.test(source);
}

/** A quick test of a file's text, which is true whenever `localDataMounts` would find something. */
export function mayHaveLocalData(text: string): boolean {
  return /Director|Paths|docker|podman|\[(?:Container|Pod)\]/.test(text);
}

function serviceDirectories(file: UnitFile): WritableMount[] {
  return ['StateDirectory', 'BindPaths', 'ReadWritePaths', 'ReadWriteDirectories'].flatMap((key) =>
    optionValues(file, 'Service', key)
      .flatMap(splitArguments)
      .flatMap((word) => {
        const [path = '', , flags] = word.split(':');
        if (path === '' || flags === 'ro') return [];
        const source = key === 'StateDirectory' ? `%S/${path}` : path.replace(/^[-+]+/, '');
        return [{ option: `${key}=${path}`, source }];
      }),
  );
}

/** Returns the paths of `StateDirectory=`. Specifiers that only systemd can expand stay in them. */
export function stateDirectoriesOf(file: UnitFile, name: string): string[] {
  // `%I` differs from `%i` only if the instance has escapes.
  const hasEscapes = /@.*[-\\]/.test(name);
  return optionValues(file, 'Service', 'StateDirectory')
    .flatMap(splitArguments)
    .map((word) => `%S/${word.replace(/:.*/s, '')}`)
    .map((path) =>
      path.includes('\\') || (hasEscapes && path.includes('%I')) ? path : normalised(path, name),
    );
}

function normalised(source: string, name: string): string {
  const expanded = source.replace(/%./g, (each) => {
    return directorySpecifiers[each] ?? expandSpecifiers(each === '%I' ? '%i' : each, name);
  });
  const parts = expanded.split('/').filter((part) => part !== '' && part !== '.');
  return `${expanded.startsWith('/') ? '/' : ''}${parts.join('/')}`;
}
