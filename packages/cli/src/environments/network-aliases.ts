import { lastOption, parseUnitName, quadletTypeIn, templateOrName, unquote } from '@muster/core';
import type { UnitOption } from '@muster/core';
import { expandNameSpecifiers } from '@muster/core/files';
import type { DirectoryUnit } from '../directory/read-directory.ts';

/** Returns a function that gives the name by which others reach a container or pod in production. */
export function networkAliasFinder(
  units: readonly DirectoryUnit[],
): (unit: DirectoryUnit) => string | null {
  const values = new Set(units.flatMap(({ options }) => options.map(({ value }) => value)));
  const mentions = [...values].filter((value) => value.includes('systemd-'));
  return (unit) => {
    const type = quadletTypeIn(unit);
    // A job needs no alias, because it has no clients, and a changed file would run it again.
    if (type === null || lastOption(unit, 'Service', 'Type') === 'oneshot') return null;
    const section = type === 'pod' ? 'Pod' : 'Container';
    const given = lastOption(unit, section, `${section}Name`);
    if (given !== null) return expandNameSpecifiers(templateOrName(unit.name), unquote(given));
    // podman's default name is kept only if a unit uses it, so that other files stay unchanged.
    const { prefix, instance } = parseUnitName(unit.name);
    const stem = `systemd-${type === 'pod' ? prefix.replace(/-pod$/, '') : prefix}`;
    if (!mentions.some((value) => value.includes(stem))) return null;
    return instance === null ? stem : `${stem}_%i`;
  };
}

/**
 * Adds the alias to a `Network=` that the environment has renamed. `NetworkAlias=` would also hold
 * on a network that is shared with production, whose clients would then reach the environment.
 */
export function withNetworkAlias<T extends UnitOption>(
  written: T,
  renamed: T,
  alias: string | null,
): T {
  const isNetwork = renamed.name === 'Network' && /^(?:Container|Pod)$/.test(renamed.section);
  if (alias === null || !isNetwork || renamed.value === written.value) return renamed;
  const value = unquote(renamed.value);
  const joinsContainer = /^container:|\.container$/.test(value);
  if (joinsContainer || value.split(/[:,]/).includes(`alias=${alias}`)) return renamed;
  return { ...renamed, value: `${value}${value.includes(':') ? ',' : ':'}alias=${alias}` };
}
