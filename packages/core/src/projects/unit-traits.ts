import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Unit } from '../model/unit.ts';
import { defaultAvailability } from '../options/availability.ts';
import { parseRequirements } from '../options/requirements.ts';
import { endsWhenDone } from '../options/service-type.ts';
import { UnitFileSyntaxError } from '../runtime/errors.ts';
import { parseUnitFile } from '../unit-file/parser.ts';

/** What a rollout has to know of a unit's file. */
interface UnitTraits {
  readonly isGlobal: boolean;
  /** It is no failure if the unit has ended with success. */
  readonly mayEnd: boolean;
  readonly minReadyMs: number;
}

/** A record is another object after each change, so that an entry is never out of date. */
const known = new WeakMap<Unit, UnitTraits>();

export function traitsOf({ files }: Pick<ClusterSnapshot, 'files'>, unit: Unit): UnitTraits {
  const traits = known.get(unit) ?? readTraits(unit.name, files.get(unit.hash) ?? '');
  known.set(unit, traits);
  return traits;
}

function readTraits(name: string, text: string): UnitTraits {
  try {
    const file = parseUnitFile(text);
    const { isGlobal, availability } = parseRequirements(file, name).requirements;
    const mayEnd = endsWhenDone(file) || name.endsWith('.timer');
    return { isGlobal, mayEnd, minReadyMs: availability.minReadyMs };
  } catch (error) {
    if (!(error instanceof UnitFileSyntaxError)) throw error;
    // The scheduler does not place such a unit, and says why.
    return { isGlobal: false, mayEnd: false, minReadyMs: defaultAvailability.minReadyMs };
  }
}
