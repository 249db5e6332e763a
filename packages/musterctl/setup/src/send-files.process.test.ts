import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';
import { changeHost, inspectHost } from './host-scripts.ts';
import type { PlannedHost } from './network.ts';
import { sendFiles } from './send-files.ts';
import { HostError } from './ssh-host.ts';
import type { Host } from './ssh-host.ts';

const files = new Map([
  ['node.tgz', randomBytes(300_000)],
  ['source.tgz', randomBytes(1000)],
]);
let directory: string;
let uploads: string[];

beforeEach(() => {
  directory = mkdtempSync(`${tmpdir()}/muster-send-files-`);
});
afterEach(() => rmSync(directory, { recursive: true }));

/** Runs the real scripts on this computer, with a directory and a lock for each host. */
function localHost(id: string, plan: Partial<PlannedHost> = {}): PlannedHost {
  const run =
    (script: string): Host['change'] =>
    async (step, { args = [], input, onLine = () => {} } = {}) => {
      if (input !== undefined) uploads.push(`${id} ${args[0]}`);
      const text = script
        .replaceAll('/usr/lib/muster-setup', `${directory}/${id}`)
        .replaceAll('/run/muster-setup.lock', `${directory}/${id}.lock`);
      const child = spawn('bash', ['-c', text, 'bash', step, ...args]);
      child.stdin.end(input);
      createInterface({ input: child.stdout }).on('line', onLine);
      const [status] = await once(child, 'close');
      if (status !== 0) throw new HostError(`${id}: ${step} has failed`, status);
    };
  const host = { read: run(inspectHost.text), change: run(changeHost.text) } as unknown as Host;
  return { id, shown: id, architecture: 'amd64', member: null, host, ...plan } as PlannedHost;
}

/** Returns the uploads, after checking that each host has exactly the files. */
async function send(hosts: PlannedHost[]): Promise<string[]> {
  uploads = [];
  await sendFiles(hosts, {
    source: { filesFor: () => files },
    addresses: hosts.map(({ id }) => ({ id, address: '127.0.0.1' })),
    step: () => () => {},
    progress: new TransferProgress({ isLive: true, progress() {}, printError() {} }),
  });
  for (const { id } of hosts) {
    expect(readdirSync(`${directory}/${id}`)).toEqual([...files.keys()]);
    for (const [name, content] of files)
      expect(readFileSync(`${directory}/${id}/${name}`).equals(content)).toBe(true);
  }
  return uploads;
}

test('one host of each architecture gets an upload, and a member is preferred', async () => {
  const hosts = [
    localHost('a'),
    localHost('b', { member: {} as PlannedHost['member'] }),
    localHost('c', { architecture: 'arm64' }),
  ];
  expect(await send(hosts)).toEqual(['b node.tgz', 'b source.tgz', 'c node.tgz', 'c source.tgz']);
});

test('a second run uploads only what has not arrived whole, and removes other files', async () => {
  await send([localHost('b')]);
  writeFileSync(`${directory}/b/source.tgz`, 'cut off');
  writeFileSync(`${directory}/b/muster.deb`, 'of another run');
  const hosts = [localHost('a'), localHost('b')];
  expect(await send(hosts)).toEqual(['b source.tgz']);
  expect(await send(hosts)).toEqual([]);
});

test('a copy with another checksum is replaced by an upload', async () => {
  const [a, b] = [localHost('a'), localHost('b')];
  const read: Host['read'] = (step, options) => {
    writeFileSync(`${directory}/a/source.tgz`, Buffer.alloc(1000));
    return a.host
      .read(step, options)
      .finally(() => writeFileSync(`${directory}/a/source.tgz`, files.get('source.tgz') ?? ''));
  };
  expect(await send([{ ...a, host: { ...a.host, read } }, b])).toEqual([
    'a node.tgz',
    'a source.tgz',
    'b source.tgz',
  ]);
});
