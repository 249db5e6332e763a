import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { RestoreHeldError } from '@muster/core/recovery/restore';
import { fallbackOnError } from '@muster/core/runtime/errors';
import type { CheckedUnitRequest } from './decide-unit-write.ts';

/** During the hold after a restore, units can only be stopped or unloaded. @throws {RestoreHeldError} */
export async function assertAllowedDuringHold(
  registry: UnitRegistry,
  requests: readonly CheckedUnitRequest[],
): Promise<void> {
  if (!requests.every(onlyStops)) await registry.restores.assertNotHeld();
}

function onlyStops({ content, replace, restart, stop, desiredState }: CheckedUnitRequest): boolean {
  if (content !== null || replace || restart !== false) return false;
  return desiredState === 'inactive' || (desiredState === 'loaded' && stop);
}

/** Returns `isHeld` for a response if the request takes effect only after a restore's hold. */
export async function restoreHoldField(
  registry: UnitRegistry,
): Promise<{ readonly isHeld?: true }> {
  const ifHeld = fallbackOnError(RestoreHeldError, { isHeld: true } as const);
  return registry.restores.assertNotHeld().then(() => ({}), ifHeld);
}
