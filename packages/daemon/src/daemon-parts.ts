import type { InheritedSocket } from '@muster/api';
import type { Clock } from '@muster/core';
import type { Config, Environment, FileLeaseStore, StoreIdentityFile } from '@muster/host';
import type { RootLog } from '@muster/telemetry';
import type { Notifier } from './service-manager/notify.ts';
import type { StopDeadline } from './service-manager/stop-deadline.ts';
import type { ReloadRequests } from './reload/reload-requests.ts';

export interface DaemonParts {
  readonly config: Config;
  /** true if this musterd runs units, or still has to remove units from the machine. */
  readonly hasAgent: boolean;
  readonly clock: Clock;
  readonly log: RootLog;
  readonly env: Environment;
  readonly notifier: Notifier;
  readonly stopDeadline: Pick<StopDeadline, 'extend'>;
  readonly knownStore: StoreIdentityFile;
  readonly leaseStore: FileLeaseStore;
  /** true with `--accept-store`: the operator confirms that this etcd is the right one. */
  readonly acceptStore: boolean;
  /** The sockets that systemd passed on by socket activation. */
  readonly inherited: readonly InheritedSocket[];
  /** Stops musterd gracefully, so that systemd starts the next one. */
  readonly restart: () => void;
  /** The requests to reload the configuration. */
  readonly reloads: ReloadRequests;
  /** Reads the configuration again. @throws {ConfigError} */
  readonly loadConfig: () => Promise<Config>;
}
