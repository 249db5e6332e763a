import type { CompanionUnit } from '@muster/core/options/companions';
import {
  hasPlacementOption,
  impliedMachineOf,
  togetherTargetName,
} from '@muster/core/options/implied-placement';
import { isNamedByMachineOf } from '@muster/core/options/machine-of';
import { readUnitListOption } from '@muster/core/options/option-values';
import { parseRequirements } from '@muster/core/options/requirements';
import { serializeUnitFile } from '@muster/core/unit-file/parser';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { compareByCodeUnit } from './file-names.ts';
import { mergeDropInOptions } from './merge-options.ts';
import type { DirectoryUnit } from './read-directory.ts';

/**
 * Implements `together: yes`. The units follow a target instead of each other, so that adding or
 * removing one changes no other file. The directory may have that target, to choose the machine.
 * @param path - the muster.yaml with the key
 */
export function keepUnitsTogether(
  units: readonly DirectoryUnit[],
  project: string,
  path: string,
): DirectoryUnit[] {
  const name = togetherTargetName(project);
  const others = units.filter((unit) => unit.name !== name);
  const find = unitFinder(others);
  const services = impliedMachineOf(
    others.map((unit) => unit.name),
    find,
    (file, unit) => !parseRequirements(file, unit).requirements.isGlobal,
  );
  const members = new Set(
    others.filter((unit) => !hasPlacementOption(unit, unit.name)).map((unit) => unit.name),
  );

  const peersOf = (unit: DirectoryUnit): string[] => {
    if (!members.has(unit.name)) return [];
    const owner = nameOfText(unit);
    const service = services.get(owner);
    const file = find(service ?? '')?.file ?? { options: [] };
    const { machineOf } = parseRequirements(file, service ?? owner).requirements;
    if (service !== undefined && !isNamedByMachineOf(machineOf, owner)) return [service];

    // systemd fails a unit whose required units have not reached the machine yet.
    const required = readUnitListOption(unit, owner, 'Unit', ['Requires', 'BindsTo']).filter(
      (each) => members.has(each) && find(each)?.isWanted && templateOrName(each) !== owner,
    );
    return [name, ...required];
  };
  const tied = others.map((unit) => withFleetOption(unit, 'MachineOf', peersOf(unit)));

  // The leader pins the target in any case. Stored targets have this line, and must not change.
  const hasData = tied.some((unit) => {
    const { stickyOption, machineOf } = parseRequirements(unit, unit.name).requirements;
    return stickyOption === true && machineOf.length > 0;
  });
  const target = units.find((unit) => unit.name === name) ?? defaultTarget(name, path);
  return [...tied, withFleetOption(target, 'Sticky', hasData ? ['yes'] : [])].sort((a, b) =>
    compareByCodeUnit(a.name, b.name),
  );
}

/** Returns a function that adds the `MachineOf=` which musterd gives to a timer, socket or path. */
export function impliedMachineOfAdder(
  units: readonly DirectoryUnit[],
): (unit: DirectoryUnit) => DirectoryUnit {
  const names = units.map(({ name }) => name);
  const peers = impliedMachineOf(names, unitFinder(units));
  return (unit) => withFleetOption(unit, 'MachineOf', [peers.get(nameOfText(unit)) ?? []].flat());
}

/** An instance without a text of its own has to get the same lines as its template. */
function nameOfText({ name, text }: DirectoryUnit): string {
  return text === null ? templateOrName(name) : name;
}

function unitFinder(units: readonly DirectoryUnit[]): (name: string) => CompanionUnit | null {
  const byName = new Map(
    units.map((file) => [file.name, { file, isWanted: file.desiredState !== 'inactive' }]),
  );
  return (name) => byName.get(name) ?? null;
}

function defaultTarget(name: string, path: string): DirectoryUnit {
  const value = 'Keeps the units of a project on one machine';
  const options = [{ section: 'Unit', name: 'Description', value, path, line: 1 }];
  const text = serializeUnitFile({ options });
  return { name, path, options, text, desiredState: 'launched', isCounted: false };
}

function withFleetOption(unit: DirectoryUnit, name: string, values: string[]): DirectoryUnit {
  if (values.length === 0) return unit;
  const added = values.map((value) => ({
    section: 'X-Fleet',
    name,
    value,
    path: unit.path,
    line: 1,
  }));
  const options = mergeDropInOptions([unit.options, added]);
  return { ...unit, options, text: unit.text === null ? null : serializeUnitFile({ options }) };
}
