import type { UnitRequest } from '@muster/protocol';
import { ApiError } from './api-error.ts';

/**
 * Sends a request for units. If the daemon is too old to know the key `stop`, sends the request
 * again without it. Such a daemon only stops units that muster itself has started. It has no code
 * for an unknown key, but a request that is invalid for another reason is only refused once more.
 */
export async function sendToAnyVersion<T>(
  units: readonly UnitRequest[],
  send: (units: readonly UnitRequest[]) => Promise<T>,
): Promise<T> {
  try {
    return await send(units);
  } catch (error) {
    const isInvalid = error instanceof ApiError && error.code === 'invalid-input';
    const stops = units.filter(({ stop }) => stop !== undefined);
    const areValid = stops.every(({ desiredState }) => desiredState === 'loaded');
    if (!isInvalid || stops.length === 0 || !areValid) throw error;
    return send(units.map(withoutStop));
  }
}

function withoutStop(unit: UnitRequest): UnitRequest {
  const { stop: _, ...known } = unit;
  return known;
}
