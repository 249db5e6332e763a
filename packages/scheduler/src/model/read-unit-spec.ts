import type { ClusterSnapshot, Unit, UnitFile } from '@muster/core';
import {
  compileGlob,
  endsWhenDone,
  lastOption,
  parseRequirements,
  parseUnitFile,
} from '@muster/core';
import { machineKeyOf } from '../constraints/machine.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';

/** Specs by unit name, so that a plan parses only files that have changed. */
export type UnitSpecCache = Map<string, { readonly hash: string; readonly spec: UnitSpec }>;

/**
 * Reads what the unit needs from the file with `unit.hash`.
 * @returns the problem, as a sentence, if the unit cannot be read
 */
export function readUnitSpec(
  unit: Pick<Unit, 'name' | 'hash' | 'createRevision'>,
  { files }: ClusterSnapshot,
  cache: UnitSpecCache,
): UnitSpec | string {
  const text = files.get(unit.hash);
  if (text === undefined) return `its unit file ${unit.hash} is not stored`;
  const known = cache.get(unit.name);
  if (known?.hash === unit.hash && known.spec.createRevision === unit.createRevision) {
    return known.spec;
  }
  try {
    const file = parseUnitFile(text);
    const read = parseRequirements(file, unit.name);
    const { requirements, problems, disregarded } = read;
    const problem = problems.find((each) => !disregarded.includes(each));
    if (problem !== undefined) return problem;
    const machineKey = machineKeyOf(requirements);
    const spec: UnitSpec = {
      name: unit.name,
      hash: unit.hash,
      createRevision: unit.createRevision,
      requirements,
      conflicts: requirements.conflicts.map(compileGlob),
      replaces: requirements.replaces.map(compileGlob),
      machineKey,
      resourceKey:
        requirements.resources === null
          ? null
          : `${machineKey} ${JSON.stringify(requirements.resources)}`,
      endsWhenDone: endsWhenDone(file) || isTransientTimer(file),
      ...(lastOption(file, 'Service', 'Type') === 'oneshot' ? { isOneshot: true } : {}),
    };
    cache.set(unit.name, { hash: unit.hash, spec });
    return spec;
  } catch (error) {
    return `its unit file ${unit.hash} does not parse: ${error instanceof Error ? error.message : String(error)}`;
  }
}

/** Whether the unit is a timer that becomes inactive after it has elapsed for the last time. */
function isTransientTimer(file: UnitFile): boolean {
  const remains = lastOption(file, 'Timer', 'RemainAfterElapse') ?? '';
  return /^(?:0|no|n|false|f|off)$/i.test(remains);
}
