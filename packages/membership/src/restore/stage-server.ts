import { existsSync } from 'node:fs';
import type { UnpackedBackup } from '@muster/cluster-backup/unpack';
import type { Identity } from '@muster/core/model/access';
import type { MachineInBackup, Restore } from '@muster/core/recovery/restore';
import { writeMembership } from '@muster/host/state-files/membership-file';
import { EtcdIdentityFile } from '@muster/host/state-files/store-identity-file';
import { pickDefined } from '@muster/protocol/schemas/transition';
import { bundleStoreDirectory, listStoredBundles } from '@muster/provision/files/store-files';
import { lastActedOnRevision } from '@muster/registry/view/store-identity';
import { LocalEtcd } from '@muster/servers/members/local-etcd';
import { trustRestoredEtcd } from '@muster/servers/notices/accept-restored-store';
import { RevocationFile } from '@muster/servers/notices/revocation-file';
import { SetupError } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
import { carryRevocations } from './carry-revocations.ts';
import { assertClockAfterBackup, assertSameCluster } from './checks.ts';
import { confirmRestore, evaluateRestoreOrThrow, printRestoreSummary } from './consent.ts';
import type { RestoreEvaluation } from './consent.ts';
import { highestSeenRevision, quotaForDatabase } from './evaluate-restore.ts';
import type { PreRestoreSurvey } from './evaluate-restore.ts';
import { authoritiesInUse, checkKeysInUse, newKeysWarning, replaceKeys } from './new-keys.ts';
import type { RestoreWorkspace } from './private-etcd.ts';
import { assertDiskSpace, stagedStateDirectory, stageSnapshot } from './stage-snapshot.ts';
import type { RestoreTargetMachine, RestoredEtcdData } from './stage-snapshot.ts';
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
export interface RestoreSource {
  readonly snapshot: string;
  readonly prefix: string;
  readonly server: RestoreTargetMachine;
  readonly isForced: boolean;
  readonly hasNewKeys: boolean;
  readonly revoke?: readonly string[];
  readonly trialProjects?: readonly string[];
  readonly trialAllow?: readonly string[] | undefined;
  /** Null if the data is this server's own. */
  readonly backup: (UnpackedBackup & { readonly file: string }) | null;
}

/** Stages the new server's files and writes the marker file, unless the restore is done. */
export async function stageNewServer(
  setup: Setup,
  place: RestoreWorkspace,
  source: RestoreSource,
): Promise<void> {
  const { config, membership, clock, step } = setup;
  const { prefix, server, hasNewKeys, backup } = source;
  const files = stagedStateDirectory(place);
  let isConfirmed = backup === null;
  const identity = await new EtcdIdentityFile(config.state).load().catch(() => null);
  for (let above = identity === null ? 0 : lastActedOnRevision(identity); ;) {
    step('opening the data');
    await using staged = await stageSnapshot(place, { ...source, above, now: clock.now() });
    const { saved, firstRevision } = staged;
    await assertSameCluster(setup, saved, hasNewKeys);
    const savedAt =
      backup === null ? clock.now() : assertClockAfterBackup(saved, backup, clock.now());
    const inUse = { ...saved, authorities: await authoritiesInUse(config.state, saved) };
    if (!isConfirmed) await checkKeysInUse(setup, inUse.authorities, source.isForced);
    const holder = await issueServerCertificates(files, inUse, { server, now: clock.now() });
    const known = machinesInBackup(saved, server.id);
    const evaluate = async (): Promise<RestoreEvaluation> => {
      step('asking the machines');
      const servers = [...addressesWithRole(known, 'server'), ...(membership?.servers ?? [])];
      const others = [...addressesWithRole(known, 'worker'), server.address];
      const { state } = config;
      const options = { certificates: files, prefix, servers, others, state, membership };
      const ownRevision = backup === null ? staged.formerRevision : null;
      const attempt = {
        ...source,
        self: server,
        fileHash: backup?.fileHash ?? null,
        ownRevision,
      };
      return evaluateRestoreOrThrow(await surveyCluster(options), attempt, known);
    };
    let last = await evaluate();
    if (last.verdict.type === 'done') return assertNothingToRevoke(source, last.survey, staged);
    if (!isConfirmed && backup !== null) {
      const { summary: revocations } = await findRevocations(setup, source, staged, last.survey);
      await printRestoreSummary(setup, { staged, backup, known, revocations, ...last });
      if (hasNewKeys) setup.say(newKeysWarning);
      last = (await confirmRestore(setup, server, evaluate)) ?? last;
      isConfirmed = true;
    }
    above = highestSeenRevision(last.survey);
    if (above >= firstRevision) continue;

    step('making this machine the only server');
    const record = await takeOver(setup, source, staged, { ...last, holder, savedAt });
    if (hasNewKeys) await replaceKeys(setup, staged, { files, server, record, ...last });
    await staged.close();
    if (identity !== null) await new EtcdIdentityFile(files).save(identity);
    await trustRestoredEtcd(files, { clusterId: saved.clusterId, restore: record });
    return await markReady(setup, place, { ...source, id: staged.id, isLarge: staged.isLarge });
  }
}

/** Makes this machine the only server in the staged data, and returns the record of the restore. */
async function takeOver(
  setup: Setup,
  source: RestoreSource,
  staged: RestoredEtcdData,
  { survey, holder, savedAt }: { survey: PreRestoreSurvey; holder: Identity; savedAt: number },
): Promise<Omit<Restore, 'modRevision'>> {
  const { server, isForced, hasNewKeys, backup } = source;
  const { id, saved, firstRevision } = staged;
  const machines = withReportedAddresses(machinesInBackup(saved, server.id), survey, server);
  const lockedOut = workersTooOldForRestore(saved, machines, new Set(survey.reports.keys()));
  const fileHash = backup?.fileHash ?? null;
  const facts = { id, fileHash, firstRevision, savedAt, at: setup.clock.now(), isForced };
  const { revoked, summary: revocations } = await findRevocations(setup, source, staged, survey);
  const state = { hold: 'held' as const, ...(hasNewKeys && { hasNewKeys }) };
  const trial = saved.restore && pickDefined(saved.restore, ['isTrial', 'allowOutgoing']);
  const record = { ...facts, ...state, ...trial, server: server.id, machines, revocations };
  await makeOnlyServer(staged, { restore: record, server, holder, lockedOut, revoked });
  if (survey.ownStore?.alerts !== undefined)
    await staged.data.continueAlerts(survey.ownStore.alerts);
  return record;
}

async function findRevocations(
  { config, clock }: Setup,
  { server, revoke = [], hasNewKeys, backup }: RestoreSource,
  { saved }: RestoredEtcdData,
  { reports }: PreRestoreSurvey,
): Promise<ReturnType<typeof carryRevocations>> {
  return carryRevocations({
    holders: saved.holders.filter(({ name }) => name !== server.id),
    // A server's own data has the revocations that it knows.
    own: backup === null ? [] : await new RevocationFile(config.state).load(),
    reports: [...reports.values()],
    requested: revoke,
    hasNewKeys,
    origin: { by: `root@${server.hostname}`, at: clock.now() },
  });
}

/** A repeated restore changes nothing, so it must not seem to carry out a new `--revoke`. */
function assertNothingToRevoke(
  { revoke = [] }: RestoreSource,
  { ownStore }: PreRestoreSurvey,
  { saved }: RestoredEtcdData,
): void {
  const carried = ownStore?.restore?.revocations?.carried ?? [];
  const out = saved.holders.filter(
    ({ name, revoked }) => revoked !== undefined || carried.includes(name),
  );
  const open = revoke.find(
    (text) => !out.some(({ name, hostname }) => text === name || text === hostname),
  );
  if (open !== undefined)
    throw new SetupError(
      `this backup is restored already: run "musterctl certificate revoke ${open}"`,
    );
}

export async function markReady(
  { config: { state }, step }: Setup,
  place: RestoreWorkspace,
  source: RestoreSource & Pick<RestoredEtcdData, 'id' | 'isLarge'>,
): Promise<void> {
  const { id, prefix, server, hasNewKeys, revoke = [], backup, isLarge } = source;
  const { id: machine, address } = server;
  const cluster = { prefix, servers: [address], etcd: null };
  const own = { role: 'server', machine, address, by: 'init' } as const;
  await writeMembership(stagedStateDirectory(place), { ...own, ...cluster });
  const stored = new Set(await listStoredBundles(state));
  const lacking = backup?.bundles.filter(({ digest }) => !stored.has(digest)) ?? [];
  // The store of bundles may be on another disk than the work directory.
  const store = bundleStoreDirectory(state);
  const bytes = lacking.reduce((sum, { diskBytes }) => sum + diskBytes, 0);
  await assertDiskSpace(existsSync(store) ? { directory: store } : place, bytes);
  const ownQuota = await new LocalEtcd(state).quotaBytes();
  const quotaBytes = quotaForDatabase(backup?.snapshotBytes ?? 0, ownQuota);
  step('marking the data as ready');
  await writePendingRestore(state, {
    file: backup?.file ?? null,
    hasNewKeys,
    revoke,
    trialProjects: source.trialProjects,
    trialAllow: source.trialAllow,
    member: { name: machine, address, peers: [], token: id, quotaBytes, isLarge },
    unpacked: backup && { bundles: backup.bundles, bundlesDirectory: backup.bundlesDirectory },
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
