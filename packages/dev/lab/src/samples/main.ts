import { execFileSync } from 'node:child_process';
import { Cluster } from '../cluster.ts';
import { Lab, longLease } from '../lab.ts';
import type { UpOptions } from '../lab.ts';
import { buildOf } from '../releases.ts';
import { captureStoredData } from './capture.ts';
import { includesRelease, Recording } from './recording.ts';
import { writeSample } from './sample.ts';
import { steps } from './steps.ts';

const git = (...args: string[]): string =>
  execFileSync('git', args, { cwd: import.meta.dirname, encoding: 'utf8' }).trim();
const say = (line: string): void => void process.stdout.write(`record-sample: ${line}\n`);

async function labOptions(commit: string): Promise<UpOptions> {
  // The first release had no package, and no etcd of its own.
  if (!includesRelease(commit, 'late 0.1.0')) return { ...longLease, dist: await buildOf(commit) };
  return {
    ...longLease,
    dist: await buildOf(commit, '--deb'),
    servers: 1,
    system: 'podman',
    netAdmin: true,
    storage: true,
    // The system `podman` has no git of its own.
    binds: ['/usr/lib/git-core'],
  };
}

async function takeBackup(recording: Recording): Promise<Buffer> {
  await recording.sh('musterctl backup cluster.backup');
  return Buffer.from(await recording.sh('base64 cluster.backup'), 'base64');
}

/** Boots a server and a worker with the programs of a commit, and saves what they store. */
async function recordSample(labName: string, revision: string): Promise<void> {
  const commit = git('rev-parse', `${revision}^{commit}`);
  const { version }: { version: string } = JSON.parse(git('show', `${commit}:package.json`));
  const lab = new Lab(labName);
  // `up` would keep the lab of a run that was killed, with all that it has stored.
  await lab.down();
  const cluster = await Cluster.up(2, await labOptions(commit), lab);
  const recording = new Recording(cluster, commit);
  for (const { run } of steps.filter(({ since }) => recording.has(since))) {
    say(run.name);
    await run(recording);
  }
  const stored = await captureStoredData(cluster);
  const backup = recording.has('0.2.0') ? await takeBackup(recording) : null;
  const content = { commit, recordedAt: Date.now(), ...stored, folders: recording.folders };
  say(`wrote ${writeSample(`${version}-${commit.slice(0, 7)}`, content, backup)}`);
}

const [labName = '', revision = ''] = process.argv.slice(2);
recordSample(labName, revision).catch((error: unknown) => {
  process.stderr.write(
    `record-sample: ${error instanceof Error ? error.message : String(error)}\n`,
  );
  process.exitCode = 1;
});
