import { HttpError } from '@muster/api';
import type { BackupSource } from '@muster/api';
import { ReconcileLoop } from '@muster/core';
import type { Clock, Log } from '@muster/core';
import type { Config } from '@muster/host';
import { urlOf } from '@muster/host';
import type { MachineTrees } from '@muster/provision';
import type { EtcdAdmin, Registry } from '@muster/registry';
import { backupSource, HourlyBackups } from '@muster/servers';
import type { Admission, BackupParts, OwnHealth } from '@muster/servers';
import type { RunningConfig } from './reload/reload.ts';

/** A pass costs nothing unless a backup is due. */
const passEveryMs = 5000;

interface Basics {
  readonly config: Pick<Config, 'membership' | 'state'>;
  readonly clock: Clock;
  readonly log: { child(fields: { component: string }): Log };
}

interface StoreParts {
  readonly registry: Pick<Registry, 'revision'>;
  readonly admin: EtcdAdmin;
}

/** Returns the option by which the API sends backups. */
export function backupAccess(
  parts: Basics,
  {
    files: { trees },
    ...store
  }: StoreParts & { readonly files: { readonly trees: Pick<MachineTrees, 'provide' | 'served'> } },
): { backups?: BackupSource } {
  if (parts.config.membership?.etcd !== null) return {};
  const own = backupParts(parts, store);
  if (own === null) return { backups: () => refuseOnWorker(store.admin) };
  const backups = backupSource(own, {
    provide: (digest, signal) => trees.provide(digest, () => undefined, signal),
    send: (digest, selection) => trees.served.send(digest, selection),
  });
  return { backups };
}

/** Returns the loop of the hourly backups. Only the servers of muster's own etcd have one. */
export function backupLoops(
  parts: Basics,
  options: StoreParts & { running: RunningConfig; health: OwnHealth; admission: Admission },
): ReconcileLoop[] {
  const { running, health, admission } = options;
  const own = backupParts(parts, options);
  if (own === null) return [];
  const hourly = new HourlyBackups({
    ...own,
    // A refused machine may have the data of a cluster that was restored elsewhere.
    knownRevision: () => (admission.refusal === null ? own.knownRevision() : null),
    isEnabled: () => running.config.backups.enabled,
    report: (backup) => health.report({ backup }),
  });
  const loop = new ReconcileLoop({
    clock: own.clock,
    pass: (signal) => hourly.pass(signal),
    resyncMs: passEveryMs,
    onFailure: (err) => own.log.warn({ err }, 'cannot save a backup'),
  });
  return [loop];
}

function backupParts(
  { config: { membership, state }, clock, log }: Basics,
  { registry, admin }: StoreParts,
): BackupParts | null {
  if (membership?.role !== 'server' || membership.etcd !== null) return null;
  if (membership.address === null) return null;
  return {
    admin,
    ownEndpoint: urlOf(membership.address, 'etcd'),
    knownRevision: () => registry.revision(),
    prefix: membership.prefix,
    state,
    clock,
    log: log.child({ component: 'backups' }),
  };
}

/** A worker may not read the authorities, so it must not get a backup to pass on either. */
function refuseOnWorker({ store }: EtcdAdmin): never {
  const servers = store.endpoints.map((endpoint) => new URL(endpoint).hostname).join(', ');
  const message = `this machine is a worker, and only servers have backups: run it on ${servers}, or use "musterctl login"`;
  throw new HttpError(403, 'forbidden', message);
}
