import { quadletTypeIn } from '@muster/core/quadlet/stored-text';
import { isSystemdTrue, lastOption } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import type { DirectoryUnit } from '../directory/read-directory.ts';
import type { Production } from './environment.ts';
import { qualifiedName, renameOption } from './rename-option.ts';
import type { NameKind } from './rename-option.ts';
import {
  containerArguments,
  expandUnitSpecifiers,
  fixedPortsOf,
  hostPathsOf,
} from './unit-resources.ts';

/** The name of such a unit is the path that it mounts, so it cannot get a prefix. */
export function isNamedAfterPath(unit: string): boolean {
  return /\.(?:mount|automount|swap)$/.test(unit);
}

/**
 * Collects the resources that an environment must not touch.
 * @param own - the units of production's layers
 * @param all - the units as they are after each layer
 */
export function readProduction(
  project: string | null,
  own: readonly DirectoryUnit[],
  all: readonly DirectoryUnit[],
): Production {
  const hosts = own.flatMap(claimedNames).filter(([kind]) => kind === 'host');
  const others = all.flatMap(claimedNames).filter(([kind]) => kind !== 'host');
  return {
    project,
    names: new Set(others.map(([kind, name]) => qualifiedName(kind, name))),
    hosts: new Set(hosts.map(([, host]) => host)),
    ports: new Set(own.flatMap(fixedPortsOf)),
    paths: new Set(own.flatMap(hostPathsOf).map(([path]) => path)),
  };
}

/** Returns the names that a unit creates or occupies, with their specifiers expanded. */
function claimedNames(unit: DirectoryUnit): [NameKind, string][] {
  const found: [NameKind, string][] = [];
  const claim = (kind: NameKind, name: string): string => {
    // Lines are renamed with `%i` in them, and checked with the instance in its place.
    for (const each of [templateOrName(unit.name), unit.name])
      found.push([kind, expandUnitSpecifiers(each, name)]);
    if (name.endsWith('.volume')) found.push([kind, `systemd-${parseUnitName(name).stem}`]);
    return name;
  };
  if (!isNamedAfterPath(unit.name)) claim('unit', `%N.${parseUnitName(unit.name).type}`);
  for (const option of unit.options) {
    renameOption(option, { claim, reference: (_, name) => name });
    for (const [kind, name] of containerArguments(option)) claim(kind, name);
  }
  const { prefix, instance } = parseUnitName(unit.name);
  if (quadletTypeIn(unit) === 'container')
    claim('container', `systemd-${prefix}${instance === null ? '' : '_%i'}`);
  if (isSystemdTrue(lastOption(unit, 'Service', 'DynamicUser'))) {
    const user = lastOption(unit, 'Service', 'User') ?? prefix;
    if (!/^\d+$/.test(user)) claim('user', user);
  }
  return found;
}
