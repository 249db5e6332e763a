import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import type { DesiredState, Revision, Unit } from '@muster/core/model/unit';

/** Tracks a unit that a PUT request to this server has set from `launched` to `loaded`. */
export interface TrackedFleetStop {
  /** The unit's revision after that request. */
  readonly revision: Revision;
  /** When a GET request first found the unit stopped, in monotonic ms. Null until then. */
  readonly doneSince: number | null;
}

/** What a GET request for the unit has read from etcd. */
export interface FleetUnitReading {
  readonly modRevision: Revision;
  /** As `fleetCurrentState` returns it. */
  readonly currentState: DesiredState;
  /** Whether the unit's machine has reported that the unit is `loaded` now. */
  readonly isDone: boolean;
  /** The current time in ms of `Clock.monotonic`. */
  readonly now: number;
}

export interface FleetStateToReport {
  /** The state to report, or null to omit the field. */
  readonly currentState: DesiredState | null;
  /** The tracking state for the next GET request. Null if the real state is shown from now on. */
  readonly lowering: TrackedFleetStop | null;
}

/** How long a stopped unit is shown as `launched`. fleetctl polls every 250 ms, so it sees this. */
const stillLaunchedMs = 500;

export function doesWriteStopUnit(before: Unit | null, { set }: UnitWrite): boolean {
  return before?.desiredState === 'launched' && set?.desiredState === 'loaded';
}

/**
 * Works around a bug in `fleetctl restart`, which sets a unit to `loaded`, waits until it is
 * `launched` (it means `loaded`), and then launches it. So a GET request reports `launched` for a
 * short time after the machine has stopped the unit. Reporting it earlier would make fleetctl
 * launch the unit before it has stopped. A client that waits for `loaded`, as `fleetctl stop` does,
 * gets that afterwards. Any other write to the unit ends the workaround.
 */
export function fleetctlRestartWorkaround(
  lowering: TrackedFleetStop,
  found: FleetUnitReading,
): FleetStateToReport {
  const { modRevision, currentState, isDone, now } = found;
  if (modRevision > lowering.revision) return { currentState, lowering: null };
  const isReadBefore = modRevision < lowering.revision;
  if (isReadBefore || currentState === 'inactive') return { currentState, lowering };
  if (!isDone) return { currentState: null, lowering: { ...lowering, doneSince: null } };
  const doneSince = lowering.doneSince ?? now;
  if (now - doneSince >= stillLaunchedMs) return { currentState, lowering: null };
  return { currentState: 'launched', lowering: { ...lowering, doneSince } };
}
