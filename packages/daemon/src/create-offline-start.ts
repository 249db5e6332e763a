import {
  AssignmentCache,
  KeptUnitFileCollector,
  OfflineStart,
  offlineStartBlocker,
} from '@muster/agent';
import { AssignmentFile, DuplicateIdMarkerFile, KeptUnitsFile } from '@muster/host';
import { checkCertificateExpiry } from '@muster/servers';
import type { DaemonContext } from './daemon-context.ts';

/** Starts the units of this machine if etcd is unreachable after a boot. */
export interface OfflineStartComponent {
  readonly offlineStart: OfflineStart;
  readonly assignmentCache: AssignmentCache;
  readonly keptFiles: KeptUnitFileCollector;
  /** Records that another live machine has the same machine id. Never rejects. */
  readonly onDuplicate: () => Promise<void>;
  /** Undoes the record of `onDuplicate` once the cluster accepts this machine. Never rejects. */
  readonly onAccepted: () => Promise<void>;
}

/** Has to be called before this machine is registered. */
export async function createOfflineStart(context: DaemonContext): Promise<OfflineStartComponent> {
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
  const store = new KeptUnitsFile(config.state);
  const keptFiles = new KeptUnitFileCollector({ ...shared, store });
  const assignmentCache = new AssignmentCache({ ...shared, keptFiles, clock });
  const onDuplicate = async (): Promise<void> => {
    offlineStart.forbid('another machine with its id is alive');
    await duplicateFile.save(bootId);
  };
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
