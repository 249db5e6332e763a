import { unpackBackup } from '@muster/backup';
import type { RecoverRequest, RestoreRequest } from '@muster/core/recovery';
import { systemctl } from '@muster/host';
import { etcdProgram, etcdService } from '@muster/servers';
import { musterdService } from '../setup/services.ts';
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
import { backupHeadline, describeBackupContents, missingTreesWarning } from './describe.ts';
import { withOwnDatabaseCopy } from './own-data.ts';
import { stageNewServer } from './stage-server.ts';
import type { RestoreWorkspace } from './private-etcd.ts';
import { awaitAndReportRestore } from './report.ts';
import { stageSnapshot } from './stage-snapshot.ts';
import { surveyCluster } from './survey.ts';
import { readPendingRestore, switchToStagedFiles } from './switch-files.ts';
import type { RestoreServiceControl } from './switch-files.ts';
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
  const interrupted = await readPendingRestore(state);
  if (interrupted === null) {
    const place = { directory: restoreWorkDirectory(state), etcd: etcdProgram() };
    await inWorkDirectory(state, () =>
      request.verb === 'restore'
        ? fromBackup(setup, request, place)
        : fromOwnData(setup, request, place),
    );
  } else if (interrupted.file !== file || isDryRun) {
    const command = interrupted.file === null ? 'recover' : `restore ${interrupted.file}`;
    throw new SetupError(`"musterctl ${command}" was interrupted here; run that again first`);
  }
  const mark = await readPendingRestore(state);
  if (mark !== null) await switchToStagedFiles(setup, { state, mark, services });
  if (!isDryRun) await awaitAndReportRestore(setup);
}

async function fromBackup(
  setup: Setup,
  request: RestoreRequest,
  place: RestoreWorkspace,
): Promise<void> {
  const { config, membership, clock, step, say } = setup;
  const { file, isForced } = request;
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
    return stageNewServer(setup, place, { snapshot, prefix, server, isForced, backup });
  }
  step('opening the data');
  const now = clock.now();
  const { saved, close } = await stageSnapshot(place, { snapshot, prefix, server, above: 0, now });
  await close();
  const trees = unpacked.trees.map(({ digest }) => digest);
  say(backupHeadline(saved, unpacked, now));
  for (const line of describeBackupContents(saved, unpacked)) say(line);
  for (const line of missingTreesWarning(saved, trees)) say(line);
  say('The backup is whole. Nothing was changed.');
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
  const { isForced } = request;
  const others = [server.address];
  const evaluate = async (): Promise<RestoreEvaluation> => {
    setup.step('asking the other servers');
    const options = { certificates: state, prefix, servers, others, state, membership };
    const survey = await surveyCluster(options);
    const ownRevision = survey.reports.get(server.address)?.data?.revision ?? null;
    const attempt = { self: server, fileHash: null, isForced, ownRevision };
    return evaluateRestoreOrThrow(survey, attempt, []);
  };
  const first = await evaluate();
  const { type } = first.verdict;
  if (type === 'done') return;
  setup.say(type === 'forced' ? forcedRestoreWarning : 'The cluster has no majority.');
  if (type === 'free')
    for (const line of staleDataWarning(first.survey, server.address)) setup.say(line);
  await confirmRestore(setup, server, evaluate);
  await withOwnDatabaseCopy(setup, place, (snapshot) =>
    stageNewServer(setup, place, { snapshot, prefix, server, isForced, backup: null }),
  );
}
