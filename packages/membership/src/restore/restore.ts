import { setTimeout as sleep } from 'node:timers/promises';
import { unpackBackup } from '@muster/cluster-backup/unpack';
import { trialArguments } from '@muster/core/interfaces/setup';
import type { RecoverRequest, RestoreRequest } from '@muster/core/interfaces/setup';
import type { MachineInBackup } from '@muster/core/recovery/restore';
import { readMembership } from '@muster/host/config/membership';
import { systemctl } from '@muster/host/runtime/run-program';
import { listStoredBundles } from '@muster/provision/files/store-files';
import { RestoredEtcdEditor } from '@muster/registry/members/restored-data';
import { etcdProgram } from '@muster/servers/dev-etcd/etcd-child';
import { etcdService } from '@muster/servers/members/local-etcd';
import { etcdUserOf } from '@muster/trust/names';
import { localApiClient, musterdService, startMusterd } from '../setup/services.ts';
import { SetupError } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
import { checkRestoreTarget, readAgeKeyFile, requireServerWithData } from './checks.ts';
import {
  confirmRestore,
  evaluateRestoreOrThrow,
  forcedRestoreWarning,
  staleDataWarning,
} from './consent.ts';
import type { RestoreEvaluation } from './consent.ts';
import {
  backupHeadline,
  describeBackupContents,
  describeReturnedMachines,
  formatHostnames,
  missingBundlesWarning,
  revocationNotes,
} from './describe.ts';
import { newKeysWarning } from './new-keys.ts';
import { withOwnDatabaseCopy } from './own-data.ts';
import { readBackupContents } from './read-contents.ts';
import { reportNewKeys } from './report-new-keys.ts';
import { stageNewServer } from './stage-server.ts';
import type { RestoreWorkspace } from './private-etcd.ts';
import { stageSnapshot } from './stage-snapshot.ts';
import { assertTrialEnforceable, stageTrial } from './stage-trial.ts';
import { surveyCluster, withEtcdAdmin } from './survey.ts';
import { readPendingRestore, switchToStagedFiles } from './switch-files.ts';
import type { PendingRestore, RestoreServiceControl } from './switch-files.ts';
import { inWorkDirectory, restoreWorkDirectory } from './work-directory.ts';

const services: RestoreServiceControl = {
  stop: () => systemctl('stop', musterdService, etcdService),
  enable: () => systemctl('enable', musterdService, etcdService),
  start: () => systemctl('start', '--no-block', musterdService, etcdService),
};

/**
 * Makes this machine the only server of a cluster. Until it writes the marker file, it changes
 * nothing but its work directory. If it is interrupted later, the same command completes it.
 */
export async function restore(
  setup: Setup,
  request: RestoreRequest | RecoverRequest,
): Promise<void> {
  const { state } = setup.config;
  const file = request.verb === 'restore' ? request.file : null;
  const isDryRun = request.verb === 'restore' && request.isDryRun;
  const revoke = request.verb === 'restore' ? request.revoke : [];
  const trial = trialArguments(request.verb === 'restore' ? request.trial : null);
  const interrupted = await readPendingRestore(state);
  if (interrupted === null) {
    const place = { directory: restoreWorkDirectory(state), etcd: etcdProgram() };
    await inWorkDirectory(state, () =>
      request.verb === 'restore'
        ? fromBackup(setup, request, place)
        : fromOwnData(setup, request, place),
    );
  } else if (
    interrupted.file !== file ||
    isDryRun ||
    trial.join() !== trialArgumentsOf(interrupted).join() ||
    revoke.some((name) => !interrupted.revoke?.includes(name)) ||
    (request.hasNewKeys && !interrupted.hasNewKeys)
  ) {
    const command = interrupted.file === null ? 'recover' : `restore ${interrupted.file}`;
    const flag = interrupted.hasNewKeys === true ? ' --new-keys' : '';
    const names = (interrupted.revoke ?? []).map((name) => ` --revoke ${name}`).join('');
    const words = [`${command}${flag}${names}`, ...trialArgumentsOf(interrupted)];
    throw new SetupError(
      `"musterctl ${words.join(' ')}" was interrupted here; run that again first`,
    );
  }
  const mark = await readPendingRestore(state);
  if (mark !== null) await switchToStagedFiles(setup, { state, mark, services });
  if (!isDryRun) await awaitAndReportRestore(setup);
}

function trialArgumentsOf({ trialProjects: projects, trialAllow }: PendingRestore): string[] {
  return trialArguments(projects && { projects, allow: trialAllow });
}

async function fromBackup(
  setup: Setup,
  request: RestoreRequest,
  place: RestoreWorkspace,
): Promise<void> {
  const { config, membership, clock, step, say } = setup;
  const { file, isForced, hasNewKeys = false, revoke, trial } = request;
  if (trial !== undefined) await assertTrialEnforceable(trial);
  const server = await checkRestoreTarget(setup, request.isDryRun ? null : request);
  const identities = await Promise.all(request.identityFiles.map(readAgeKeyFile));
  step('checking the backup');
  let shown = 0;
  const onProgress = (bytes: number, total: number): void => {
    const percent = Math.floor((bytes / total) * 100);
    if (total > 100_000_000 && percent > shown) step(`checking the backup (${percent} %)`);
    shown = percent;
  };
  const unpacked = await unpackBackup({ ...place, path: file, identities, onProgress });
  const prefix = unpacked.manifest?.prefix ?? membership?.prefix ?? config.etcd.prefix;
  const snapshot = unpacked.snapshotPath;
  if (!request.isDryRun) {
    const backup = { ...unpacked, file };
    const source = { snapshot, prefix, server, isForced, hasNewKeys, revoke, backup };
    return trial === undefined
      ? stageNewServer(setup, place, source)
      : stageTrial(setup, place, {
          ...source,
          trialProjects: trial.projects,
          trialAllow: trial.allow,
        });
  }
  step('opening the data');
  const now = clock.now();
  const staged = await stageSnapshot(place, { snapshot, prefix, server, above: 0, now });
  const { saved } = staged;
  let contents;
  try {
    contents = await readBackupContents(staged, unpacked, request, now);
  } finally {
    await staged.close();
  }
  const bundles = unpacked.bundles.map(({ digest }) => digest);
  say(backupHeadline(saved, unpacked, now));
  for (const line of describeBackupContents(saved, unpacked)) say(line);
  for (const line of missingBundlesWarning(saved, bundles)) say(line);
  say('The backup is whole. Nothing was changed.', { contents });
}

/** Recovers from local data. It surveys first, because stopping etcd may break a quorum. */
async function fromOwnData(
  setup: Setup,
  request: RecoverRequest,
  place: RestoreWorkspace,
): Promise<void> {
  const { state } = setup.config;
  const membership = requireServerWithData(setup);
  const { prefix, servers } = membership;
  const server = await checkRestoreTarget(setup, request);
  const { isForced, hasNewKeys = false } = request;
  const others = [server.address];
  const evaluate = async (): Promise<RestoreEvaluation> => {
    setup.step('asking the other servers');
    const options = { certificates: state, prefix, servers, others, state, membership };
    const survey = await surveyCluster(options);
    const ownRevision = survey.reports.get(server.address)?.data?.revision ?? null;
    const attempt = { self: server, fileHash: null, isForced, hasNewKeys, ownRevision };
    return evaluateRestoreOrThrow(survey, attempt, []);
  };
  const first = await evaluate();
  const { type } = first.verdict;
  if (type === 'done') return;
  setup.say(type === 'forced' ? forcedRestoreWarning : 'The cluster has no majority.');
  if (type === 'free')
    for (const line of staleDataWarning(first.survey, server.address)) setup.say(line);
  if (hasNewKeys) setup.say(newKeysWarning);
  await confirmRestore(setup, server, evaluate);
  await withOwnDatabaseCopy(setup, place, (snapshot) =>
    stageNewServer(setup, place, { snapshot, prefix, server, isForced, hasNewKeys, backup: null }),
  );
}

const workersTimeoutMs = 30_000;

/**
 * Waits for the new server and its workers, and prints the next steps. All of that is read from the
 * restored cluster, so a repeated command prints the same.
 */
async function awaitAndReportRestore(setup: Setup): Promise<void> {
  const { config, facts, say } = setup;
  const { state } = config;
  const membership = await readMembership(state);
  if (typeof membership === 'string' || membership === null || membership.address === null) {
    throw new SetupError(`${state} has no membership of a server; run this command again`);
  }
  const { prefix, address } = membership;
  await startMusterd(setup, membership);
  const lockedOut = new Set<string>();
  const saved = await withEtcdAdmin({ state, prefix, address }, async ({ store, users }) => {
    const read = await new RestoredEtcdEditor(store, prefix).read();
    for (const holder of read?.holders ?? [])
      if (holder.role === 'worker' && !(await users.has(etcdUserOf(holder))))
        lockedOut.add(holder.name);
    return read;
  });
  if (saved === null || saved.restore === null) {
    throw new SetupError('etcd does not have the restored data; see journalctl -u muster-etcd');
  }
  if (saved.restore.hasNewKeys === true) {
    await reportNewKeys(setup, membership);
    for (const line of missingBundlesWarning(saved, await listStoredBundles(state))) say(line);
    return;
  }
  const { revocations, isTrial } = saved.restore;
  const machines = saved.restore.machines.filter(({ id }) => !revocations?.carried.includes(id));
  const follows = ({ id, role, address: at }: MachineInBackup): boolean =>
    role === 'worker' && at !== null && !lockedOut.has(id);
  const back = await untilBack(setup, machines.filter(follows));
  const away = machines.filter(({ id }) => !back.has(id));
  const tooOld = away.filter(({ id }) => lockedOut.has(id));
  const joining = away.filter((each) => !follows(each) && !tooOld.includes(each));
  const join = `"musterctl join ${address}"`;

  say(
    `${facts.hostname} (${address}) is the only server ${isTrial ? 'of the test restore' : 'now'}.`,
  );
  say(
    `${describeReturnedMachines(machines, back)} No unit changes before "musterctl accept".`.trim(),
  );
  if (joining.length > 0) say(`To bring ${formatHostnames(joining)} back, run ${join} there.`);
  const revoked = saved.restore.machines.filter(
    (each) => !machines.includes(each) && !back.has(each.id),
  );
  if (revoked.length > 0) {
    say(
      `The certificates of ${formatHostnames(revoked)} were revoked or replaced. To bring such a machine back, join it with a new token.`,
    );
  }
  if (tooOld.length > 0) {
    say(
      `etcd is closed to ${formatHostnames(tooOld)}, where musterd may be too old to notice a restore. Upgrade muster there, and join with a new token.`,
    );
  }
  for (const line of missingBundlesWarning(saved, await listStoredBundles(state))) say(line);
  for (const line of revocationNotes(saved, revocations)) say(line);
}

/** Waits up to 30 s for the workers to return. Returns the ids of all present machines. */
async function untilBack(
  setup: Setup,
  workers: readonly MachineInBackup[],
): Promise<ReadonlySet<string>> {
  const { clock, step } = setup;
  const client = localApiClient(setup);
  const began = clock.monotonic();
  for (let shown = ''; ; await sleep(250)) {
    // A musterd that has just read a large cluster may be too busy to answer.
    const machines = await client.machines().catch((error: unknown) => {
      if (clock.monotonic() - began >= workersTimeoutMs) throw error;
      return null;
    });
    if (machines === null) continue;
    const present = machines.filter(({ awaySince }) => awaySince === null);
    const back = new Set(present.map(({ id }) => id));
    const awaited = formatHostnames(workers.filter(({ id }) => !back.has(id)));
    if (awaited === '' || clock.monotonic() - began >= workersTimeoutMs) return back;
    if (awaited !== shown) step(`waiting for ${awaited}`);
    shown = awaited;
  }
}
