import type { UnitRegistry } from '@muster/core';
import { RestoreHeldError } from '@muster/core/recovery';
import type { CheckedRequest } from './decide-unit-write.ts';

/** During the hold after a restore, units can only be stopped or unloaded. @throws {RestoreHeldError} */
export async function assertPassesHold(
  registry: UnitRegistry,
  requests: readonly CheckedRequest[],
): Promise<void> {
  if (!requests.every(onlyStops)) await registry.assertNotHeld();
}

function onlyStops({ content, replace, restart, stop, desiredState }: CheckedRequest): boolean {
  if (content !== null || replace || restart !== false) return false;
  return desiredState === 'inactive' || (desiredState === 'loaded' && stop);
}

/** Returns `isHeld` for a response if the request takes effect only after a restore's hold. */
export async function holdMark(registry: UnitRegistry): Promise<{ readonly isHeld?: true }> {
  try {
    await registry.assertNotHeld();
    return {};
  } catch (error) {
    if (error instanceof RestoreHeldError) return { isHeld: true };
    throw error;
  }
}
