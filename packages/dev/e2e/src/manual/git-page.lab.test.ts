// needs: git
// suite: nightly
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { longLease } from '@muster/lab/lab';
import { normalise, quoteOutputs, readRecordings, writeRecordings } from './cli-page.ts';

// The commands of git-session.md run in order on the first machine of a cluster of three, with the
// files that docs/guides/projects.md shows. RECORD=1 writes their output to the session, and to the
// page that quotes it, instead of comparing it.

jest.setTimeout(300_000);

const pagePath = path.resolve(import.meta.dirname, '../../../../../docs/guides/projects.md');
const page = readFileSync(pagePath, 'utf8');
const sessionPath = path.join(import.meta.dirname, 'git-session.md');
const session = readFileSync(sessionPath, 'utf8');
const recordings = readRecordings(session);
const isRecording = process.env['RECORD'] === '1';
/** A block of code whose first line is a comment with its path. */
const fileBlock = /^```\w+\n((?:#|\/\/) (units\/\S+)\n[\s\S]*?)^```$/gm;
/** The line that appears only if a rollout is slow. */
const reminder = /^shop: \d+ of \d+ units are done.*\n/gm;
/** With these, commits have the same hashes in each run. */
const gitVariables = ['GIT_AUTHOR', 'GIT_COMMITTER']
  .map((role) => `${role}_NAME=root ${role}_EMAIL=root@node-1 ${role}_DATE=2026-01-01T00:00:00Z`)
  .join(' ');

let cluster: Cluster;
const outputs: string[] = [];

beforeAll(async () => {
  cluster = await Cluster.up(3, { as: 'node', ...longLease });
  await cluster.lab.sh(1, 'mkdir -p /root/shop/units/web');
  for (const [, text, name] of page.matchAll(fileBlock)) {
    const { stderr } = await cluster.lab.try(1, `cat >/root/shop/${name}`, text);
    if (stderr !== '') throw new Error(`${name} was not written: ${stderr}`);
  }
});

afterAll(async () => {
  if (isRecording && outputs.length === recordings.length) {
    writeFileSync(pagePath, writeRecordings(page, quoteOutputs(page, recordings, outputs)));
    writeFileSync(sessionPath, writeRecordings(session, outputs));
  }
  await cluster?.lab.down();
});

test.each(recordings)('$command', async (recording) => {
  const shell = `cd /root/shop; ${gitVariables} timeout 100 sh -s 2>&1`;
  const { stdout } = await cluster.lab.try(1, shell, recording.command);
  const output = withoutAges(normalise(stdout.replace(reminder, '')));
  outputs.push(output);
  expect(output).toBe(isRecording ? output : recording.output);
});

/** Replaces `12s` by `…`, and keeps the columns of tables. */
function withoutAges(text: string): string {
  return text
    .replace(/\b\d+[sm] ago$/gm, '… ago')
    .replace(/\b\d+[sm] {2}/g, (age) => '…'.padEnd(age.length));
}
