import { isAutoRestartSubState } from '../model/unit-state.ts';
import type { UnitState } from '../model/unit-state.ts';

/**
 * Says whether a unit has processes, whatever muster has asked of it. Use it where only that
 * matters: whether a port is free, or whether another machine may start the unit. Whether the unit
 * is well is its `Condition`.
 * - `running`: it is active, or reloads its configuration.
 * - `exited`: it is active although its processes have ended, as with `RemainAfterExit=yes`.
 * - `starting`: it starts, or it is a oneshot at work.
 * - `restarting`: it has ended, and waits for systemd to start it again.
 * - `stopping`: its processes are ending, or systemd cleans up after them.
 * - `stopped`, `failed`: it has no processes.
 */
type Activity =
  'running' | 'exited' | 'starting' | 'restarting' | 'stopping' | 'stopped' | 'failed';

export type ActiveAndSubState = Pick<UnitState, 'activeState' | 'subState'>;

/** Maps systemd's `ActiveState` (see org.freedesktop.systemd1(5)) to an `Activity`. */
export function processActivityOf({ activeState, subState }: ActiveAndSubState): Activity {
  switch (activeState) {
    case 'active':
      return subState === 'exited' ? 'exited' : 'running';
    case 'reloading':
    case 'refreshing':
      return 'running';
    case 'activating':
      return isAutoRestartSubState(subState) ? 'restarting' : 'starting';
    case 'inactive':
      return 'stopped';
    case 'failed':
      return 'failed';
    default:
      return 'stopping';
  }
}

/** Whether `systemctl is-active` would succeed for the unit. False if there is no state. */
export function isActive(state: ActiveAndSubState | null | undefined): boolean {
  const activity = state && processActivityOf(state);
  return activity === 'running' || activity === 'exited';
}

/** Whether the unit has no processes and will not restart by itself. False without a state. */
export function isDown(state: ActiveAndSubState | null | undefined): boolean {
  const activity = state && processActivityOf(state);
  return activity === 'stopped' || activity === 'failed';
}
