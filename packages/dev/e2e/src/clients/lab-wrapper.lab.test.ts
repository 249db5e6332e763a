// needs: sshd
import { spawn, spawnSync } from 'node:child_process';
import type { SpawnSyncReturns } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Cluster } from '@muster/lab/cluster';
import { useSharedCluster } from '@muster/lab/testing/shared-cluster';

jest.setTimeout(300_000);

const wrapper = path.resolve(import.meta.dirname, '../../../../../scripts/musterctl');
const ownNetwork = readlinkSync('/proc/self/ns/net');

let cluster: Cluster;
let address: string;
let dir: string;

afterAll(() => rmSync(dir, { recursive: true, force: true }));
useSharedCluster(async (shared) => {
  cluster = shared;
  ({ address } = await cluster.lab.machine(1));
  dir = mkdtempSync(path.join(tmpdir(), 'muster-wrapper-'));
  // This `node` only names its network, so that a wrapper with a fault connects to nothing.
  writeFileSync(path.join(dir, 'node'), '#!/bin/sh\nreadlink /proc/self/ns/net\n', { mode: 0o755 });
});

const environment = (PATH = process.env['PATH']): NodeJS.ProcessEnv => ({
  PATH,
  HOME: dir,
  LAB_NAME: cluster.lab.name,
});
const run = (line: string, PATH?: string): SpawnSyncReturns<string> =>
  spawnSync(wrapper, line.replace('ADDRESS', address).split(' '), {
    env: environment(PATH),
    encoding: 'utf8',
  });
const networkOf = (line: string): string => {
  const { stdout, stderr } = run(line, `${dir}:${process.env['PATH']}`);
  if (!stdout.startsWith('net:')) return stderr;
  return stdout.trim() === ownNetwork ? 'computer' : 'lab';
};

test.each([
  ['ssh web', 'lab'],
  ['--timeout 5 ss web curl --endpoint x', 'lab'],
  ['journal web', 'lab'],
  ['--tunnel root@ADDRESS list-units', 'lab'],
  ['status --endpoint=https://ADDRESS:7070', 'lab'],
  ['login ADDRESS -', 'lab'],
  ['sync ADDRESS:shop.git', 'lab'],
  ['sync git.example:shop.git', 'computer'],
  ['--endpoint http://127.0.0.1:7070 status', 'computer'],
  ['--timeout 5 web', 'computer'],
])('scripts/musterctl %s runs in the network of the %s', (line, network) => {
  expect(networkOf(line)).toBe(network);
});

test('ssh to a machine without sshd says what to use instead', () => {
  expect(networkOf('ssh ADDRESS true')).toBe('lab');
  expect(run('ssh ADDRESS true')).toMatchObject({
    status: 255,
    stderr: expect.stringMatching(/Connection refused[^]* sh 1 opens a shell/),
  });
});

test('the page can be reached from this computer, or is refused', async () => {
  expect(networkOf('web --tunnel ADDRESS')).toContain('a browser cannot reach the page');
  const web = spawn(wrapper, ['web'], { env: environment() });
  try {
    const [link] = await once(web.stdout, 'data');
    expect((await fetch(String(link).trim())).status).toBe(200);
  } finally {
    web.kill('SIGINT');
    await once(web, 'close');
  }
});
