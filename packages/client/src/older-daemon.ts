import type { UnitRequest } from '@muster/protocol';
import { ApiError } from './api-error.ts';

/**
 * Sends a request for units. If the daemon is too old to know the key `stop`, sends the request
 * again without it. Such a daemon only stops units that muster itself has started.
 */
export async function sendToAnyVersion<T>(
  units: readonly UnitRequest[],
  send: (units: readonly UnitRequest[]) => Promise<T>,
): Promise<T> {
  try {
    return await send(units);
  } catch (error) {
    const isTooOld = error instanceof ApiError && error.message.includes('unknown key "stop"');
    if (!isTooOld) throw error;
    return send(units.map(withoutStop));
  }
}

function withoutStop(unit: UnitRequest): UnitRequest {
  const { stop: _, ...known } = unit;
  return known;
}
