import {
  exitText,
  failureText,
  parseRequirements,
  parseUnitFile,
  UnitFileSyntaxError,
} from '@muster/core';
import type { PlacementFailures, Unit, UnitState } from '@muster/core';
import type { FailuresBody } from '@muster/protocol';

/** Returns why muster or systemd refuses the unit on this machine; null: neither does. */
export function refusalOf({ problem, loadState }: UnitState): string | null {
  if (problem !== null) return problem;
  return ['error', 'bad-setting', 'masked'].includes(loadState)
    ? `systemd says of its file: ${loadState}`
    : null;
}

/** Returns how the unit failed, such as `203/EXEC` or `start-limit-hit, 1/FAILURE`, or null. */
export function failureStatus(state: UnitState): string | null {
  const { unit, activeState, subState, result, exit } = state;
  if (activeState === 'failed') return failureText(unit, result ?? subState, exit ?? null);
  if (result !== null && result !== 'success') return failureText(unit, result, exit ?? null);
  return exit === undefined ? null : exitText(exit);
}

/**
 * Returns why a launched unit is down because of a failure. null: the unit is up or starting, it
 * has ended successfully, or its result is not known yet.
 */
export function failureOf(state: UnitState): string | null {
  const refusal = refusalOf(state);
  if (refusal !== null) return refusal;
  const end = failureStatus(state);
  if (state.activeState === 'failed') return `it failed (${end})`;
  return state.activeState === 'inactive' && end !== null ? `it is inactive (${end})` : null;
}

/**
 * Describes everything that is wrong with the unit on this machine, in one phrase; null: nothing
 * is.
 * @param failures - the unit's failures on all machines
 */
export function failurePhrase(state: UnitState, failures: FailuresBody | null): string | null {
  const why = refusalOf(state) ?? failureStatus(state);
  const given =
    why !== null && state.activeState !== 'active' && failures?.isExhausted === true
      ? `given up after ${failures.attempts} further attempts`
      : null;
  const phrases = [why, given, flapsPhrase(state)].filter((each) => each !== null);
  return phrases.length === 0 ? null : phrases.join('; ');
}

export function flapsPhrase({ flapping }: UnitState): string | null {
  return flapping === undefined ? null : `flapping, ${flapping} restarts in 10 min`;
}

/**
 * Returns the failures that are stored for a unit with `Reschedule=`, and the limit from its unit
 * file. null: there are none since the unit was last changed.
 */
export function renderFailures(
  unit: Unit,
  text: string | null,
  failures: PlacementFailures | null,
): FailuresBody | null {
  if (failures === null || failures.unitRevision !== unit.modRevision) return null;
  const { attempts, machines } = failures;
  const limit = limitIn(unit.name, text);
  return {
    attempts,
    limit: limit === Infinity ? null : limit,
    isExhausted: attempts >= limit,
    machines,
  };
}

function limitIn(name: string, text: string | null): number {
  if (text === null) return 0;
  try {
    const { requirements } = parseRequirements(parseUnitFile(text), name);
    return requirements.reschedule?.limit ?? 0;
  } catch (error) {
    if (error instanceof UnitFileSyntaxError) return 0;
    throw error;
  }
}
