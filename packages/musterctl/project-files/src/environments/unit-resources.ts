import { expandNameSpecifiers, pathBelow, pathExpander } from '@muster/core/files/paths';
import { readFileSources } from '@muster/core/files/sources';
import { parseRequirements } from '@muster/core/options/requirements';
import { splitArguments } from '@muster/core/quadlet/images';
import { dockerRunWritableMounts, writableQuadletMounts } from '@muster/core/quadlet/mounts';
import { isSystemdTrue, lastOption } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { expandSpecifiers } from '@muster/core/unit-file/unit-name';
import type { OptionWithLocation } from '../directory/merge-options.ts';
import type { DirectoryUnit } from '../directory/read-directory.ts';
import { optionKey, unitListOption } from './rename-option.ts';

/** Expands all specifiers that derive from the unit's name. */
export function expandUnitSpecifiers(unit: string, value: string): string {
  return expandSpecifiers(expandNameSpecifiers(unit, value), unit);
}

const singleValued = /^(?:WorkingDirectory|RootDirectory|PIDFile|Standard\w+|BusName|Exec|Check)$/;

/**
 * Returns the lines that no later one clears or overrides, so that a layer can correct a line.
 * Each variable of `Environment=` becomes a line of its own.
 */
export function effectiveOptions({ options }: DirectoryUnit): OptionWithLocation[] {
  const lists = new Map<string, Map<unknown, OptionWithLocation>>();
  for (const option of options) {
    const { section, name } = option;
    const value = option.value.replaceAll('\\\n', ' ');
    const list = lists.get(`${section} ${name}`) ?? new Map<unknown, OptionWithLocation>();
    lists.set(`${section} ${name}`, list);
    const isDependency = section === 'Unit' && unitListOption.test(optionKey(option));
    if ((value === '' && !isDependency) || singleValued.test(name)) list.clear();
    if (name === 'Environment') {
      for (const each of splitArguments(value))
        list.set(each.split('=')[0], { ...option, value: each });
    } else if (value !== '') list.set(option, { ...option, value });
  }
  return [...lists.values()].flatMap((list) => [...list.values()]);
}

export function fixedPortsOf(unit: DirectoryUnit): number[] {
  const { resources } = parseRequirements(unit, unit.name).requirements;
  return resources?.ports.map(({ port }) => port) ?? [];
}

/** These paths hold no data or secret of an application, or muster renames them. */
const systemPath =
  /^\/(?:$|(?:dev(?!\/shm\/|\/(?:disk|mapper|[sv]d|nvme))|proc|sys|usr(?!\/local)|run\/(?:muster|credstore))(?:\/|$)|(?:var\/)?tmp$|etc\/(?:localtime|timezone)$)/;

/**
 * Returns the paths on the machine that a unit writes to, listens on or reads its secrets from,
 * each with its line. Abstract sockets, names on D-Bus and remote file systems count as paths.
 */
export function hostPathsOf(unit: DirectoryUnit): [string, OptionWithLocation][] {
  const expand = pathExpander(unit.name);
  const shipped = readFileSources(unit).sources.flatMap(({ destination }) =>
    destination === null ? [] : expand(destination),
  );
  const isOnHost = (path: string): boolean =>
    !systemPath.test(path) && shipped.every((top) => pathBelow(top, path) === null);
  return effectiveOptions(unit).flatMap((option) => {
    const isAddress = /^(?:Service BusName|Volume Device)$/.test(optionKey(option));
    const isAbstract = option.section === 'Socket' && option.value.startsWith('@');
    const found =
      (isAddress && option.value !== 'tmpfs') || isAbstract
        ? [expand(option.value)]
        : pathsInOption(option, unit)
            .map((path) => expand(path.replace(/^[-+]+/, '')))
            .filter((path) => path.startsWith('/'));
    return found.filter(isOnHost).map((path): [string, OptionWithLocation] => [path, option]);
  });
}

/** Matches a path where data usually lies, unless it is the program or ends in a variable. */
const dataPath =
  /(?<!^[-@:+!]*|[\w.}])(?:\/(?:var|srv|home|data|mnt)|%S)(?:\/[\w.@%-]+)*(?=\/?(?![\w./@%$-]))/g;
const containerCommand = /\b(?:docker|podman)\s/;

function pathsInOption(option: OptionWithLocation, unit: UnitFile): string[] {
  const { name, value } = option;
  if (/^(?:ReadWrite(?:Paths|Directories)|BindPaths|Symlinks|EnvironmentFile)$/.test(name))
    return splitArguments(value).map((each) => each.replace(/:.*/, ''));
  if (/^(?:LoadCredential|Standard)/.test(name)) return [value.replace(/^[^:]*:?/, '')];
  if (name.startsWith('Listen')) return [value];
  if (name === 'PIDFile') return [/^[/%]/.test(value) ? value : `/run/${value}`];
  const isReadOnly =
    isSystemdTrue(lastOption(unit, 'Service', 'DynamicUser')) ||
    lastOption(unit, 'Service', 'ProtectSystem') === 'strict';
  if (name === 'WorkingDirectory' || name === 'RootDirectory') return isReadOnly ? [] : [value];
  // Without a sandbox, a program can write to any path that it is given.
  if (/^Service (?:Exec|Environment$)/.test(optionKey(option)) && !containerCommand.test(value))
    return isReadOnly ? [] : (value.replaceAll('/private/', '/').match(dataPath) ?? []);
  const mounts = name.startsWith('Exec')
    ? dockerRunWritableMounts(value)
    : writableQuadletMounts({ options: [option] });
  return mounts.map(({ source }) => source);
}

/** Returns the containers and named volumes in a line that passes arguments to docker or podman. */
export function containerArguments({
  name,
  value,
}: OptionWithLocation): ['container' | 'volume', string][] {
  const command = name === 'PodmanArgs' ? `podman run ${value}` : value;
  if (!containerCommand.test(command)) return [];
  const containers = [...command.matchAll(/\s--name[=\s]+["']?([\w.%-]+)/g)];
  const volumes = dockerRunWritableMounts(command).filter(({ source }) =>
    /^(?:\w|%[pNij])/.test(source),
  );
  return [
    ...containers.map(([, each = '']): ['container', string] => ['container', each]),
    ...volumes.map(({ source }): ['volume', string] => ['volume', source]),
  ];
}
