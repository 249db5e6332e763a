import { AssignmentCache, KeptFiles, OfflineStart, offlineStartBarrier } from '@muster/agent';
import { AssignmentFile, DuplicateMachineFile, KeptFilesOnDisk } from '@muster/host';
import type { Registry } from '@muster/registry';
import { expiryProblem } from '@muster/servers';
import type { RunningConfig } from './reload/reload.ts';
import type { DaemonParts } from './daemon-parts.ts';

/** Starts the units of this machine if etcd is unreachable after a boot. */
export interface OfflinePart {
  readonly offlineStart: OfflineStart;
  readonly assignmentCache: AssignmentCache;
  readonly keptFiles: KeptFiles;
  /** Records that another machine with this machine-id is alive. Never rejects. */
  readonly onDuplicate: () => Promise<void>;
  /** Removes that record, because the cluster has accepted this machine. Never rejects. */
  readonly onAccepted: () => Promise<void>;
}

/** Has to be called before this machine is registered. */
export async function createOfflineStart(
  parts: DaemonParts,
  { registry, running }: { registry: Registry; running: RunningConfig },
): Promise<OfflinePart> {
  const { clock, log, leaseStore } = parts;
  const { config, machine } = running;
  const { bootId } = machine;
  const agentLog = log.child({ component: 'agent' });
  const assignments = openAssignmentFile(parts, machine.id);
  const duplicateFile = new DuplicateMachineFile(config.runtime, agentLog);
  const lease = await leaseStore.load();
  const offlineStart = new OfflineStart({
    connectivity: registry.contact,
    assignments,
    clock,
    log: agentLog,
    afterMs: config.agent.offlineMs,
    barrier: offlineStartBarrier({ bootId, lease, refusedIn: await duplicateFile.load(bootId) }),
  });
  const expiry =
    config.membership === undefined ? null : await expiryProblem(config.state, clock.now());
  if (expiry !== null) offlineStart.forbid(expiry);
  const store = new KeptFilesOnDisk(config.state);
  const keptFiles = new KeptFiles({ registry: registry.agent, store, assignments, log: agentLog });
  const assignmentCache = new AssignmentCache({
    registry: registry.agent,
    assignments,
    keptFiles,
    clock,
    log: agentLog,
  });
  const onDuplicate = async (): Promise<void> => {
    offlineStart.forbid('another machine with its id is alive');
    await duplicateFile.save(bootId);
  };
  return {
    offlineStart,
    assignmentCache,
    keptFiles,
    onDuplicate,
    onAccepted: () => duplicateFile.forget(),
  };
}

export function openAssignmentFile(
  { config, log, knownStore }: DaemonParts,
  machine: string,
): AssignmentFile {
  const { prefix } = config.etcd;
  // The servers of a member change, while its cluster stays the same.
  const endpoints = config.membership?.etcd === null ? [] : config.etcd.endpoints;
  return new AssignmentFile({
    directory: config.state,
    home: { machine, prefix, endpoints },
    knownStore,
    log: log.child({ component: 'agent' }),
  });
}
