import { AssignmentCache } from '@muster/agent/outages/assignment-cache';
import { KeptUnitFileCollector } from '@muster/agent/outages/kept-files';
import { OfflineStart, offlineStartBlocker } from '@muster/agent/outages/offline-start';
import { AssignmentFile } from '@muster/host/state-files/assignment-file';
import { DuplicateIdMarkerFile } from '@muster/host/state-files/duplicate-machine-file';
import { openKeptUnitsFile } from '@muster/host/state-files/map-files';
import { checkCertificateExpiry } from '@muster/servers/members/own-certificates';
import type { DaemonContext } from './daemon-context.ts';

/** Starts the units of this machine if etcd is unreachable after a boot. */
export type OfflineStartComponent = Awaited<ReturnType<typeof createOfflineStart>>;

/** Has to be called before this machine is registered. */
export async function createOfflineStart(context: DaemonContext) {
  const { config, registry, leaseStore, clock } = context;
  const { bootId } = context.running.machine;
  const log = context.log.child({ component: 'agent' });
  const assignments = openAssignmentFile(context);
  const duplicateFile = new DuplicateIdMarkerFile(config.runtime, log);
  const lease = await leaseStore.load();
  const offlineStart = new OfflineStart({
    connectivity: registry.contact,
    assignments,
    clock,
    log,
    afterMs: config.agent.offlineMs,
    barrier: offlineStartBlocker({ bootId, lease, refusedIn: await duplicateFile.load(bootId) }),
  });
  const expiry = config.membership ? await checkCertificateExpiry(config.state, clock.now()) : null;
  if (expiry !== null) offlineStart.forbid(expiry);
  const shared = { registry: registry.agent, assignments, log };
  const store = openKeptUnitsFile(config.state);
  const keptFiles = new KeptUnitFileCollector({ ...shared, store });
  const assignmentCache = new AssignmentCache({ ...shared, keptFiles, clock });
  /** Records that another live machine has the same machine id. Never rejects. */
  const onDuplicate = async (): Promise<void> => {
    offlineStart.forbid('another machine with its id is alive');
    await duplicateFile.save(bootId);
  };
  /** Undoes the record of `onDuplicate` once the cluster accepts this machine. Never rejects. */
  const onAccepted = (): Promise<void> => duplicateFile.forget();
  return { offlineStart, assignmentCache, keptFiles, onDuplicate, onAccepted };
}

export function openAssignmentFile(context: DaemonContext): AssignmentFile {
  const { config, running, knownStore, log } = context;
  const { prefix } = config.etcd;
  // With muster's own etcd the endpoints change over time, so they do not identify the cluster.
  const endpoints = config.membership?.etcd === null ? [] : config.etcd.endpoints;
  return new AssignmentFile({
    directory: config.state,
    home: { machine: running.machine.id, prefix, endpoints },
    knownStore,
    log: log.child({ component: 'agent' }),
  });
}
