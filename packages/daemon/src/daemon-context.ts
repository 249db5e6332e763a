import type { InheritedSocket } from '@muster/api/listen/listener';
import type { Config } from '@muster/host/config/config-model';
import type { ComponentContext } from '@muster/host/config/running-config';
import type { MachineLeaseFile } from '@muster/host/state-files/lease-file';
import type { EtcdIdentityFile } from '@muster/host/state-files/store-identity-file';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { Registry } from '@muster/registry/registry';
import type { MachineAcceptance } from '@muster/servers/notices/machine-acceptance';
import type { RootLog } from '@muster/telemetry/log';
import type { Metrics } from '@muster/telemetry/metrics';
import type { WatchedClock } from './presence/clock-trust.ts';
import type { ConfigReloadQueue } from './reload/reload-requests.ts';
import type { SdNotifier } from './service-manager/sd-notify.ts';
import type { StopDeadline } from './service-manager/stop-deadline.ts';

/** What `main.ts` sets up for `runDaemon`. */
export interface DaemonOptions extends Omit<ComponentContext, 'running'> {
  readonly clock: WatchedClock;
  readonly log: RootLog;
  /** True if this musterd runs units, or still has to remove units from the machine. */
  readonly hasAgent: boolean;
  readonly sdNotify: SdNotifier;
  readonly stopDeadline: Pick<StopDeadline, 'extend'>;
  readonly knownStore: EtcdIdentityFile;
  readonly leaseStore: MachineLeaseFile;
  /** True with `--accept-store`, by which the operator confirms that this etcd is the right one. */
  readonly acceptStore: boolean;
  /** The sockets that systemd has passed in by socket activation. */
  readonly inherited: readonly InheritedSocket[];
  /** Stops musterd gracefully, so that systemd starts it again. */
  readonly restart: () => void;
  readonly reloads: ConfigReloadQueue;
  /** Reads the configuration again. @throws {ConfigError} */
  readonly loadConfig: () => Promise<Config>;
}

/** What all components of a running musterd share. */
export interface DaemonContext extends DaemonOptions, Pick<ComponentContext, 'running'> {
  readonly registry: Registry;
  readonly admin: EtcdAdmin;
  readonly acceptance: MachineAcceptance;
  readonly metrics: Metrics;
  readonly status: StatusLineSources;
}

/** The inputs of musterd's status line that the registry does not know. */
export interface StatusLineSources {
  isLeading: boolean;
  isStoreSilent: boolean;
  /** Says why the servers' firewall may keep this machine from etcd. */
  lockout?: string | null;
  /** Has to be called when the status line may have changed. */
  changed: () => void;
  /** Returns the current status line. */
  text: () => string;
}
