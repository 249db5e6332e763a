import { readUnitListOption } from '@muster/core/options/option-values';
import { quotedSettingsLine } from '@muster/core/projects/start-advice';
import { parseUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import type { DependencyLink, DirectoryLayer } from './list-layer.ts';
import { mergeDropInOptions } from './merge-options.ts';
import type { OptionWithLocation } from './merge-options.ts';
import type { ProblemCallback } from './problems.ts';

interface UnitWithOptions {
  readonly name: string;
  readonly options: readonly OptionWithLocation[];
}

const installOptions = { Wants: 'WantedBy', Requires: 'RequiredBy' } as const;

/**
 * Turns the links in `NAME.wants` and `NAME.requires` into options, because only unit files reach
 * the machines. A link does not say whether its unit is to be launched, so muster.yaml has to.
 * @param isStated - whether muster.yaml names the unit, or asks for this instance
 */
export function withDependencyLinks<Unit extends UnitWithOptions>(
  units: readonly Unit[],
  layers: readonly DirectoryLayer[],
  isStated: (name: string) => boolean,
  report: ProblemCallback,
): Unit[] {
  const files = new Map(layers.flatMap((layer) => [...layer.units]));
  const fileOf = (name: string) => files.get(name) ?? files.get(templateOrName(name));
  const whyUnused = ({ owner, option, unit }: DependencyLink): string | null => {
    if (parseUnitName(unit).isTemplate)
      return `a link needs the name of an instance: rename it, or name the unit in ${option}= of ${owner}`;
    if (fileOf(unit) === undefined && fileOf(owner) === undefined)
      return `there is no unit file for ${unit}: remove the link if that unit is the host's`;
    if (fileOf(unit) === undefined || isStated(unit)) return null;
    return `muster.yaml has to name a linked unit: add ${quotedSettingsLine(unit, 'launched')} or ${quotedSettingsLine(unit, 'loaded')} under "units:", or let "musterctl new" write the file`;
  };

  const links = [...new Map(layers.flatMap((layer) => [...layer.links])).values()].filter(
    (link) => {
      const types = [link.unit, link.owner].map((name) => fileOf(name)?.type);
      if (link.isMasked || types.includes('masked')) return false;
      const message = whyUnused(link);
      if (message !== null) report({ kind: 'unused', path: link.path, line: null, message });
      return message === null;
    },
  );

  /** An owner in the directory gets `Wants=`. For one of the host, the unit gets `WantedBy=`. */
  const optionFor = (name: string, { owner, option, unit }: DependencyLink) => {
    if (fileOf(owner) === undefined)
      return name === unit
        ? { section: 'Install', name: installOptions[option], value: owner }
        : null;
    const isOwner = owner === name || owner === templateOrName(name);
    return isOwner ? { section: 'Unit', name: option, value: unit } : null;
  };
  return units.map((unit) => {
    const added = links.flatMap((link) => {
      const option = optionFor(unit.name, link);
      if (option === null) return [];
      const present = readUnitListOption(unit, unit.name, option.section, [option.name]);
      return present.includes(option.value) ? [] : [{ ...option, path: link.path, line: 1 }];
    });
    if (added.length === 0) return unit;
    return { ...unit, options: mergeDropInOptions([unit.options, added]) };
  });
}
