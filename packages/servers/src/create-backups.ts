import { join } from 'node:path';
import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import type { BundleProvider, ServedBundles } from '@muster/core/interfaces/bundle-store';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { Log } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import type { Config } from '@muster/host/config/config-model';
import { serviceUrl } from '@muster/host/config/membership';
import type { ComponentContext } from '@muster/host/config/running-config';
import { StateFile } from '@muster/host/state-files/state-file';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { Registry } from '@muster/registry/registry';
import { AutomaticBackups } from './backups/automatic-backups.ts';
import { createBackupStreamer, createBackupUploader } from './backups/backup-maker.ts';
import type { BackupBundleSource, BackupDependencies } from './backups/backup-maker.ts';
import { createStorageClaimer } from './backups/claim-storage.ts';
import { OffsiteBackups } from './backups/offsite-backups.ts';
import { openRestic } from './backups/restic.ts';
import type { LocalServerHealth } from './health/local-server-health.ts';
import type { MachineAcceptance } from './notices/machine-acceptance.ts';

/** The poll interval of the backup loop. A pass costs nothing unless a backup is due. */
const pollMs = 5000;
/** The leader looks this often for a requested backup, in its own copy of the records. */
const requestPollMs = 2000;

interface BackupContext extends Pick<ComponentContext, 'clock' | 'log'> {
  readonly config: Pick<Config, 'membership' | 'state'>;
}

interface StoreOptions {
  readonly registry: Pick<Registry, 'revision'>;
  readonly admin: EtcdAdmin;
}

export interface BackupApiDependencies extends StoreOptions {
  readonly files: {
    readonly bundles: Pick<BundleProvider, 'provide'> & {
      readonly served: ServedBundles;
      keepForBackup(): () => void;
    };
  };
}

interface FullBackups {
  readonly apiOptions: Pick<ControlContext, 'backups' | 'claimBackupStorage'>;
  /** Returns the loop that copies backups to the backup storage. Only servers have it. */
  readonly createOffsiteLoop?: (units: UnitRegistry, isLeading: () => boolean) => ReconcileLoop;
}

/** Returns the parts that make backups with file bundles. There are none unless muster manages etcd. */
export function createFullBackups(
  context: BackupContext,
  { files: { bundles }, ...store }: BackupApiDependencies,
  health: Pick<LocalServerHealth, 'report'>,
): FullBackups {
  if (context.config.membership?.etcd !== null) return { apiOptions: {} };
  const parts = backupParts(context, store);
  if (parts === null) {
    const refuse = () => refuseOnWorker(store.admin);
    return { apiOptions: { backups: refuse, claimBackupStorage: refuse } };
  }
  const { state, clock, log } = parts;
  const source: BackupBundleSource = {
    provide: (digest, signal) => bundles.provide(digest, () => undefined, signal),
    send: (...call) => bundles.served.send(...call),
    keep: () => bundles.keepForBackup(),
  };
  const onFullBackup = trackFullBackupTime(state, health, log);
  return {
    apiOptions: {
      backups: createBackupStreamer(parts, source, onFullBackup),
      claimBackupStorage: createStorageClaimer(state),
    },
    createOffsiteLoop: (units, isLeading) => {
      const backups = new OffsiteBackups({
        ...parts,
        units,
        openRestic: (variables, signal) => openRestic(variables, state, signal),
        withArchive: createBackupUploader(parts, source, onFullBackup),
      });
      return new ReconcileLoop({
        clock,
        pass: async (signal) => (isLeading() ? backups.pass(signal) : undefined),
        resyncMs: requestPollMs,
        onFailure: (err) => log.warn({ err }, 'cannot use the setting of the backup storage'),
      });
    },
  };
}

/** Returns the automatic backups and their loop, or null unless this machine runs muster's etcd. */
export function createAutomaticBackups(
  context: ComponentContext & StoreOptions & { readonly acceptance: MachineAcceptance },
  health: LocalServerHealth,
): { readonly backups: AutomaticBackups; readonly loop: ReconcileLoop } | null {
  const { running, registry, admin, acceptance } = context;
  const parts = backupParts(context, { registry, admin });
  if (parts === null) return null;
  const backups = new AutomaticBackups({
    ...parts,
    // A refused machine may have the data of a cluster that was restored elsewhere.
    knownRevision: () => (acceptance.refusal === null ? parts.knownRevision() : null),
    settings: () => running.config.backups,
    report: (backup) => health.report({ backup }),
  });
  const loop = new ReconcileLoop({
    clock: parts.clock,
    pass: (signal) => backups.pass(signal),
    resyncMs: pollMs,
    onFailure: (err) => parts.log.warn({ err }, 'cannot save a backup'),
  });
  return { backups, loop };
}

function backupParts(
  { config: { membership, state }, clock, log }: BackupContext,
  { registry, admin }: StoreOptions,
): BackupDependencies | null {
  if (membership?.role !== 'server' || membership.etcd !== null) return null;
  if (membership.address === null) return null;
  return {
    admin,
    ownEndpoint: serviceUrl(membership.address, 'etcd'),
    knownRevision: () => registry.revision(),
    prefix: membership.prefix,
    state,
    clock,
    log: log.child({ component: 'backups' }),
  };
}

/** A backup contains the cluster's CAs, which a worker may not read. So it must not relay one. */
function refuseOnWorker({ store }: EtcdAdmin): never {
  const servers = store.endpoints.map((endpoint) => new URL(endpoint).hostname).join(', ');
  const message = `this machine is a worker, and only servers have backups: run it on ${servers}, or use "musterctl login"`;
  throw new RequestError('forbidden', message);
}

/**
 * Reports when this server last sent a backup with its file bundles, also after a restart. The time
 * is stored on disk and not in etcd, because a backup needs no majority.
 * @returns the function that records a new time, in ms since the epoch. It never rejects.
 */
export function trackFullBackupTime(
  state: string,
  health: Pick<LocalServerHealth, 'report'>,
  log: Log,
): (fullBackupAt: number) => Promise<void> {
  const file = new StateFile(join(state, 'full-backup.json'), (value) =>
    typeof value === 'number' ? value : null,
  );
  const warn = (err: unknown): void => log.warn({ err }, 'cannot keep the time of the last backup');
  const loaded = file.load().then((at) => health.report({ fullBackupAt: at ?? undefined }), warn);
  return async (fullBackupAt) => {
    await loaded;
    health.report({ fullBackupAt });
    await file.save(fullBackupAt).catch(warn);
  };
}
