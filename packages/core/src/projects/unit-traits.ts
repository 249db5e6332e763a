import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Unit } from '../model/unit.ts';
import { isPeer, readPeer } from '../options/machine-of.ts';
import { parseRequirements } from '../options/requirements.ts';
import { endsWhenDone, isOneshot } from '../options/service-type.ts';
import { UnitFileSyntaxError } from '../runtime/errors.ts';
import { optionValues, parseUnitFile } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers } from '../unit-file/unit-name.ts';

/** The properties of a unit's file that matter to a rollout. */
export interface UnitTraits {
  readonly isGlobal: boolean;
  readonly isOneshot: boolean;
  /** It is no failure if the unit has ended with success. */
  readonly mayEnd: boolean;
  readonly minReadyMs: number;
  /** The units of `After=`. */
  readonly after: readonly string[];
  /** The units of `Before=`. */
  readonly before: readonly string[];
  /** Whether `MachineOf=` names this unit. */
  readonly follows: (unit: string) => boolean;
}

/** By name and hash, for the files of one view. A rollout asks about each unit in every pass. */
const caches = new WeakMap<ClusterSnapshot['files'], Map<string, UnitTraits>>();
const maxCached = 25_000;

export function traitsOf(
  { files }: Pick<ClusterSnapshot, 'files'>,
  { name, hash }: Pick<Unit, 'name' | 'hash'>,
): UnitTraits {
  const cache = caches.get(files) ?? new Map<string, UnitTraits>();
  const key = `${name} ${hash}`;
  const known = cache.get(key);
  if (known !== undefined) return known;
  const traits = readTraits(name, parseOrEmpty(files.get(hash) ?? ''));
  if (cache.size >= maxCached) cache.clear();
  if (files.has(hash)) caches.set(files, cache.set(key, traits));
  return traits;
}

/** Frees the memory of `traitsOf` when a rollout is over. */
export function forgetTraits({ files }: Pick<ClusterSnapshot, 'files'>): void {
  caches.delete(files);
}

function readTraits(name: string, file: UnitFile): UnitTraits {
  const { isGlobal, availability, machineOf } = parseRequirements(file, name).requirements;
  const peers = machineOf.map(readPeer);
  return {
    isGlobal,
    isOneshot: name.endsWith('.service') && isOneshot(file),
    mayEnd: endsWhenDone(file) || name.endsWith('.timer'),
    minReadyMs: availability.minReadyMs,
    after: unitsIn(file, name, 'After'),
    before: unitsIn(file, name, 'Before'),
    follows: (unit) => peers.some((peer) => isPeer(peer, unit)),
  };
}

function unitsIn(file: UnitFile, name: string, option: string): string[] {
  return optionValues(file, 'Unit', option).flatMap((value) =>
    expandSpecifiers(value, name).split(/\s+/),
  );
}

/** The scheduler does not place a unit whose file does not parse, and says why. */
function parseOrEmpty(text: string): UnitFile {
  try {
    return parseUnitFile(text);
  } catch (error) {
    if (error instanceof UnitFileSyntaxError) return { options: [] };
    throw error;
  }
}
