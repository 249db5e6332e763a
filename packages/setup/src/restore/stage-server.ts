import { existsSync } from 'node:fs';
import type { UnpackedBackup } from '@muster/backup';
import type { MachineInBackup } from '@muster/core/recovery';
import { EtcdIdentityFile, writeMembership } from '@muster/host';
import { treeStoreDirectory, listStoredTrees } from '@muster/provision';
import { lastActedOnRevision } from '@muster/registry';
import { trustRestoredEtcd, LocalEtcd } from '@muster/servers';
import type { Setup } from '../setup/setup.ts';
import { assertClockAfterBackup, assertSameCluster } from './checks.ts';
import { confirmRestore, evaluateRestoreOrThrow, printRestoreSummary } from './consent.ts';
import type { RestoreEvaluation } from './consent.ts';
import { highestSeenRevision, quotaForDatabase } from './evaluate-restore.ts';
import type { PreRestoreSurvey } from './evaluate-restore.ts';
import type { RestoreWorkspace } from './private-etcd.ts';
import { assertDiskSpace, stagedStateDirectory, stageSnapshot } from './stage-snapshot.ts';
import type { RestoreTargetMachine } from './stage-snapshot.ts';
import { surveyCluster } from './survey.ts';
import type { PendingRestore } from './switch-files.ts';
import {
  issueServerCertificates,
  machinesInBackup,
  makeOnlyServer,
  workersTooOldForRestore,
} from './take-over.ts';
import { writePendingRestore } from './work-directory.ts';

/** The data to restore, which comes from a backup or from this server's own etcd. */
interface Source {
  readonly snapshot: string;
  readonly prefix: string;
  readonly server: RestoreTargetMachine;
  readonly isForced: boolean;
  /** Null if the data is this server's own. */
  readonly backup: (UnpackedBackup & { readonly file: string }) | null;
}

/** Stages the new server's files and writes the marker file, unless the restore is done. */
export async function stageNewServer(
  setup: Setup,
  place: RestoreWorkspace,
  source: Source,
): Promise<void> {
  const { config, membership, clock, step } = setup;
  const { prefix, server, isForced, backup } = source;
  const files = stagedStateDirectory(place);
  let isConfirmed = backup === null;
  const identity = await new EtcdIdentityFile(config.state).load().catch(() => null);
  for (let above = identity === null ? 0 : lastActedOnRevision(identity); ;) {
    step('opening the data');
    const staged = await stageSnapshot(place, { ...source, above, now: clock.now() });
    try {
      const { saved, firstRevision } = staged;
      await assertSameCluster(setup, saved);
      const savedAt =
        backup === null ? clock.now() : assertClockAfterBackup(saved, backup, clock.now());
      const { holder } = await issueServerCertificates(files, saved, { server, now: clock.now() });
      const known = machinesInBackup(saved, server.id);
      const evaluate = async (): Promise<RestoreEvaluation> => {
        step('asking the machines');
        const servers = [...addressesWithRole(known, 'server'), ...(membership?.servers ?? [])];
        const others = [...addressesWithRole(known, 'worker'), server.address];
        const { state } = config;
        const options = { certificates: files, prefix, servers, others, state, membership };
        const ownRevision = backup === null ? staged.formerRevision : null;
        const attempt = { self: server, fileHash: backup?.fileHash ?? null, isForced, ownRevision };
        return evaluateRestoreOrThrow(await surveyCluster(options), attempt, known);
      };
      let last = await evaluate();
      if (last.verdict.type === 'done') return;
      if (!isConfirmed && backup !== null) {
        await printRestoreSummary(setup, { staged, backup, known, ...last });
        last = (await confirmRestore(setup, server, evaluate)) ?? last;
        isConfirmed = true;
      }
      above = highestSeenRevision(last.survey);
      if (above >= firstRevision) continue;

      step('making this machine the only server');
      const machines = withReportedAddresses(known, last.survey, server);
      const responding = new Set(last.survey.reports.keys());
      const lockedOut = workersTooOldForRestore(saved, machines, responding);
      const fileHash = backup?.fileHash ?? null;
      const facts = { id: staged.id, fileHash, firstRevision, savedAt, at: clock.now(), isForced };
      const record = { ...facts, server: server.id, machines, hold: 'held' as const };
      await makeOnlyServer(staged, { restore: record, server, holder, lockedOut });
      await staged.close();
      if (identity !== null) await new EtcdIdentityFile(files).save(identity);
      await trustRestoredEtcd(files, { clusterId: saved.clusterId, restore: record });
      return await markReady(setup, place, { ...source, id: staged.id });
    } finally {
      await staged.close();
    }
  }
}

async function markReady(
  { config: { state }, step }: Setup,
  place: RestoreWorkspace,
  { id, prefix, server, backup }: Source & { readonly id: string },
): Promise<void> {
  const { id: machine, address } = server;
  const cluster = { prefix, servers: [address], etcd: null };
  const own = { role: 'server', machine, address, by: 'init' } as const;
  await writeMembership(stagedStateDirectory(place), { ...own, ...cluster });
  const stored = new Set(await listStoredTrees(state));
  const lacking = backup?.trees.filter(({ digest }) => !stored.has(digest)) ?? [];
  // The store of trees may be on another disk than the work directory.
  const store = treeStoreDirectory(state);
  const bytes = lacking.reduce((sum, { diskBytes }) => sum + diskBytes, 0);
  await assertDiskSpace(existsSync(store) ? { directory: store } : place, bytes);
  const ownQuota = await new LocalEtcd(state).quotaBytes();
  const quotaBytes = quotaForDatabase(backup?.snapshotBytes ?? 0, ownQuota);
  step('marking the data as ready');
  await writePendingRestore(state, {
    file: backup?.file ?? null,
    member: { name: machine, address, peers: [], token: id, quotaBytes },
    unpacked: backup && { trees: backup.trees, treesDirectory: backup.treesDirectory },
  } satisfies PendingRestore);
}

function addressesWithRole(
  machines: readonly MachineInBackup[],
  role: MachineInBackup['role'],
): string[] {
  return machines.flatMap((each) => (each.role === role ? (each.address ?? []) : []));
}

/** Fills in addresses that the backup lacks, and clears any that the new server has now. */
function withReportedAddresses(
  known: readonly MachineInBackup[],
  { reports }: PreRestoreSurvey,
  server: RestoreTargetMachine,
): MachineInBackup[] {
  const reported = [...reports.values()].flatMap(({ machines }) => machines);
  const byId = new Map(reported.map(({ id, address }) => [id, address]));
  return known.map((machine) => {
    const address = machine.address ?? byId.get(machine.id) ?? null;
    return { ...machine, address: address === server.address ? null : address };
  });
}
