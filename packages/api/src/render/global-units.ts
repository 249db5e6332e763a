import {
  metadataMismatch,
  parseRequirements,
  parseUnitFile,
  UnitFileSyntaxError,
} from '@muster/core';
import type { ClusterSnapshot, Requirements, Unit, UnitFile } from '@muster/core';
import { mergedMetadata } from '@muster/protocol/schemas/metadata';

/**
 * Which machines a global unit runs on, as far as the API needs this; null: the unit is not global.
 */
export type GlobalConstraints = Pick<
  Requirements,
  'machineId' | 'metadata' | 'metadataTests' | 'needsQuadlet'
> | null;

/**
 * Caches which units are global. The key is the content and the name of the unit, so an entry never
 * becomes outdated. Content without `Global=` has one entry for all its instances. At most 50,000
 * entries.
 */
export class GlobalUnits {
  readonly #constraints = new Map<string, GlobalConstraints>();

  /** @param text - normalised text of the unit file; null: missing in etcd, counts as not global */
  constraintsOf({ name, hash }: Unit, text: string | null): GlobalConstraints {
    if (text === null || this.#constraints.has(hash)) return null;
    const key = `${hash} ${name}`;
    const known = this.#constraints.get(key);
    if (known !== undefined) return known;
    if (this.#constraints.size >= 50_000) this.#constraints.clear();
    if (!mayBeGlobal(text)) {
      this.#constraints.set(hash, null);
      return null;
    }
    const constraints = readGlobalConstraints(name, text);
    this.#constraints.set(key, constraints);
    return constraints;
  }
}

/**
 * Reads the constraints of a global unit from its file; null when it is not global.
 * @param file - the parsed text, if the caller has it
 */
export function readGlobalConstraints(
  name: string,
  text: string,
  file?: UnitFile,
): GlobalConstraints {
  // Most units are not global. This check avoids parsing their files.
  if (!mayBeGlobal(text)) return null;
  try {
    const { requirements } = parseRequirements(file ?? parseUnitFile(text), name);
    return requirements.isGlobal ? requirements : null;
  } catch (error) {
    if (error instanceof UnitFileSyntaxError) return null;
    throw error;
  }
}

function mayBeGlobal(text: string): boolean {
  return /^Global=/m.test(text);
}

/**
 * Whether a global unit has a machine that it can run on now: one that is present and not away. A
 * machine is away after an orderly stop of its musterd.
 */
export function hasMatchingMachine(
  constraints: NonNullable<GlobalConstraints>,
  snapshot: ClusterSnapshot,
): boolean {
  for (const machine of snapshot.machines.values()) {
    if (machine.awaySince !== null) continue;
    if (constraints.needsQuadlet && machine.podman === undefined) continue;
    const { machineId } = constraints;
    if (machineId !== null && machineId !== machine.id && machineId !== machine.id.slice(0, 8)) {
      continue;
    }
    const metadata = mergedMetadata(machine, snapshot.settings.get(machine.id));
    if (metadataMismatch(constraints, metadata) === null) return true;
  }
  return false;
}
