import type { ClockAndLog } from '@muster/core/runtime/log';
import type { BusObserver } from '../dbus/bus.ts';
import type { ManagerContext } from '../files/locations.ts';

export interface SystemdOptions extends ManagerContext, ClockAndLog {
  /** The directory for the lease guard's files and `Once=yes` marks. A reboot has to empty it. */
  readonly guardDirectory: string;
  /** Where confined `Once=yes` jobs record their stages on disk. Defaults to `guardDirectory`. */
  readonly stateDirectory?: string;
  /** Returns the machine's address, whose family decides where a service has to listen. */
  readonly machineAddress?: () => string | null;
  readonly observer?: BusObserver;
}
