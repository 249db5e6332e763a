import { unpackBackup } from '@muster/backup';
import type { RecoverRequest, RestoreRequest } from '@muster/core/recovery';
import { systemctl } from '@muster/host';
import { etcdProgram, etcdService } from '@muster/servers';
import { musterdService } from '../setup/services.ts';
import { SetupError } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
import { newServer, ownServer, readIdentity } from './checks.ts';
import { confirm, judged, lagOfOwnData, overruled } from './consent.ts';
import type { Judged } from './consent.ts';
import { contentsOf, headline, lackOfTrees } from './describe.ts';
import { withOwnData } from './own-data.ts';
import { prepareServer } from './prepare-server.ts';
import type { Workplace } from './private-etcd.ts';
import { reportRestore } from './report.ts';
import { stageData } from './stage-data.ts';
import { surveyCluster } from './survey.ts';
import { readMark, switchFiles } from './switch-files.ts';
import type { Services } from './switch-files.ts';
import { inWorkDirectory, workDirectory } from './work-directory.ts';

const services: Services = {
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
  const interrupted = await readMark(state);
  if (interrupted === null) {
    const place = { directory: workDirectory(state), etcd: etcdProgram() };
    await inWorkDirectory(state, () =>
      request.verb === 'restore'
        ? fromBackup(setup, request, place)
        : fromOwnData(setup, request, place),
    );
  } else if (interrupted.file !== file || isDryRun) {
    const command = interrupted.file === null ? 'recover' : `restore ${interrupted.file}`;
    throw new SetupError(`"musterctl ${command}" was interrupted here; run that again first`);
  }
  const mark = await readMark(state);
  if (mark !== null) await switchFiles(setup, { state, mark, services });
  if (!isDryRun) await reportRestore(setup);
}

async function fromBackup(setup: Setup, request: RestoreRequest, place: Workplace): Promise<void> {
  const { config, membership, clock, step, say } = setup;
  const { file, isForced } = request;
  const server = await newServer(setup, request.isDryRun ? null : request);
  const identities = await Promise.all(request.identityFiles.map(readIdentity));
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
    return prepareServer(setup, place, {
      snapshot,
      prefix,
      server,
      isForced,
      backup: { ...unpacked, file },
    });
  }
  step('opening the data');
  const now = clock.now();
  const { saved, close } = await stageData(place, { snapshot, prefix, server, above: 0, now });
  await close();
  const trees = unpacked.trees.map(({ digest }) => digest);
  say(headline(saved, unpacked, now));
  for (const line of [...contentsOf(saved, unpacked), ...lackOfTrees(saved, trees)]) say(line);
  say('The backup is whole. Nothing was changed.');
}

/** Recovers from local data. It surveys first, because stopping etcd may break a quorum. */
async function fromOwnData(setup: Setup, request: RecoverRequest, place: Workplace): Promise<void> {
  const { state } = setup.config;
  const membership = ownServer(setup);
  const { prefix, servers } = membership;
  const server = await newServer(setup, request);
  const { isForced } = request;
  const others = [server.address];
  const judge = async (): Promise<Judged> => {
    setup.step('asking the other servers');
    const options = { certificates: state, prefix, servers, others, state, membership };
    const survey = await surveyCluster(options);
    const ownRevision = survey.reports.get(server.address)?.data?.revision ?? null;
    return judged(survey, { self: server, fileHash: null, isForced, ownRevision }, []);
  };
  const first = await judge();
  if (first.verdict.type === 'done') return;
  setup.say(first.verdict.type === 'forced' ? overruled : 'The cluster has no majority.');
  if (first.verdict.type === 'free')
    for (const line of lagOfOwnData(first.survey, server.address)) setup.say(line);
  await confirm(setup, server, judge);
  await withOwnData(setup, place, (snapshot) =>
    prepareServer(setup, place, { snapshot, prefix, server, isForced, backup: null }),
  );
}
