// lab: 120 s
// needs: sshd
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { longLease } from '@muster/lab/lab';
import {
  normalise,
  quoteOutputs,
  quotingPages,
  readRecordings,
  writeRecordings,
} from './cli-page.ts';
import type { Recording } from './cli-page.ts';

// The commands of cli-session.md run in order on the first machine of a cluster of three, in a
// directory with the example units. RECORD=1 writes their output to the session and to the pages of
// the manual that quote it, instead of comparing it.

jest.setTimeout(300_000);

const repository = path.resolve(import.meta.dirname, '../../../../..');
const sessionPath = path.join(import.meta.dirname, 'cli-session.md');
const session = readFileSync(sessionPath, 'utf8');
const recordings = readRecordings(session);
const isRecording = process.env['RECORD'] === '1';
/** Commands that only read. They are repeated until the cluster has reached the expected state. */
const isReading =
  /^\S+ (?:cat|names|list-\S+|status|journal|events|verify|version|help|explain|brake)\b/;

let cluster: Cluster;
const outputs: string[] = [];

beforeAll(async () => {
  cluster = await Cluster.up(3, { as: 'node', ...longLease });
  await allowSsh(cluster);
  // The program as docs/reference/installation.md installs it by hand, not the lab's wrapper script.
  await cluster.lab.sh(1, 'ln -sf /opt/muster/musterctl.cjs /usr/local/bin/musterctl');
  const folders = {
    'units/hello': ['web@.service', 'web/server.mjs'],
    'packages/dev/e2e/fixtures': readdirSync(path.join(import.meta.dirname, '../../fixtures')),
  };
  const files = Object.entries(folders).flatMap(([folder, names]) =>
    names.map((name) => [
      `/root/units/${name}`,
      readFileSync(path.join(repository, folder, name), 'utf8'),
    ]),
  );
  await putFiles(cluster.lab, 1, Object.fromEntries(files));
});

/** Lets root of machine 1 log in to the other machines with ssh. */
async function allowSsh({ lab }: Cluster): Promise<void> {
  await lab.sh(
    1,
    'mkdir -m 700 /root/.ssh; ssh-keygen -q -t ed25519 -N "" -f /root/.ssh/id_ed25519',
  );
  const key = await lab.sh(1, 'cat /root/.ssh/id_ed25519.pub');
  await lab.sh(1, 'printf "StrictHostKeyChecking accept-new\nLogLevel ERROR\n" >/root/.ssh/config');
  for (const machine of [2, 3]) {
    await lab.sh(machine, `mkdir -m 700 /root/.ssh; echo '${key}' >/root/.ssh/authorized_keys`);
    await lab.sh(machine, 'systemctl start ssh');
  }
}

afterAll(async () => {
  if (isRecording && outputs.length === recordings.length) writeOutputs();
  await cluster?.lab.down();
});

function writeOutputs(): void {
  for (const name of quotingPages) {
    const pagePath = path.join(repository, 'docs', name);
    const page = readFileSync(pagePath, 'utf8');
    writeFileSync(pagePath, writeRecordings(page, quoteOutputs(page, recordings, outputs)));
  }
  writeFileSync(sessionPath, writeRecordings(session, outputs));
}

test.each(recordings)('$heading: $command', async (recording) => {
  const output = await (isRecording ? settledOutput(recording) : expectedOutput(recording));
  outputs.push(output);
  expect(output).toBe(isRecording ? output : recording.output);
});

/**
 * Returns the output of a command. Commands that only read are repeated until it stays the same.
 */
async function settledOutput(recording: Recording): Promise<string> {
  let output = await run(recording);
  if (!isReading.test(recording.command)) return output;
  for (;;) {
    await pause(1000);
    const again = await run(recording);
    if (again === output) return output;
    output = again;
  }
}

/**
 * Returns the output of a command. A command that only reads is repeated until it prints what the
 * session has, or for 90 s.
 */
async function expectedOutput(recording: Recording): Promise<string> {
  const end = performance.now() + 90_000;
  for (;;) {
    const output = await run(recording);
    const isOver = !isReading.test(recording.command) || performance.now() > end;
    if (isOver || output === recording.output) return output;
    await pause(300);
  }
}

async function run({ command, isInterrupted }: Recording): Promise<string> {
  const limit = isInterrupted ? '--signal=INT 3' : '60';
  const { stdout } = await cluster.lab.try(1, `cd /root; timeout ${limit} sh -s 2>&1`, command);
  return normalise(isInterrupted ? `${stdout}^C\n` : stdout);
}
