import { mayHaveTrees } from '@muster/core/files';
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

/**
 * Sends a request that stores unit files. An older daemon would store one with `[X-Files]` unchecked,
 * so the request then gets a key that such a daemon refuses.
 * @param assertKnowsFiles - throws the better sentence if that was the reason for a refusal
 */
export async function sendGuarded<T>(
  units: readonly { readonly file?: string }[],
  send: (guard: { readonly bringsFiles?: true }) => Promise<T>,
  assertKnowsFiles: () => Promise<unknown>,
): Promise<T> {
  if (!units.some(({ file }) => file !== undefined && mayHaveTrees(file))) return send({});
  try {
    return await send({ bringsFiles: true });
  } catch (error) {
    if (error instanceof ApiError && error.code === 'invalid-input') await assertKnowsFiles();
    throw error;
  }
}

function withoutStop(unit: UnitRequest): UnitRequest {
  const { stop: _, ...known } = unit;
  return known;
}
