import type { LoadedUnit } from '@muster/core';

/** Returns whether the unit runs, starts or stops. */
export function isUp(loaded: LoadedUnit | null): boolean {
  if (loaded === null) return false;
  return loaded.activeState !== 'inactive' && loaded.activeState !== 'failed';
}

/**
 * Returns whether the unit is stopping and will stay down. During a restart the unit is
 * `deactivating` as well, but systemd starts it again. To stop it, the agent has to request a stop,
 * which replaces the restart.
 */
export function isUnitStopping({ activeState, job }: LoadedUnit): boolean {
  return job === 'stop' || (activeState === 'deactivating' && job === null);
}
