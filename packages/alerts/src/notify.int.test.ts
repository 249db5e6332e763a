// needs: etcd
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { issueTemporaryRootCertificate } from '@muster/trust/certificates';
import { builtPrograms } from '../../musterctl/cli/src/testing/built-programs.ts';
import { startEtcd } from '../../registry/src/testing/etcd.ts';
import type { TestEtcd } from '../../registry/src/testing/etcd.ts';
import { TestDaemon } from '../../daemon/src/testing/test-daemon.ts';

jest.setTimeout(120_000);

const program = join(builtPrograms(), 'musterctl.cjs');
const servers: Server[] = [];
const posted: string[] = [];
let directory: string;
let etcd: TestEtcd;
let daemon: TestDaemon;

/** Starts a receiver with a CA of its own. The file `name` gets its URL, and `name.pem` the CA. */
async function openReceiver(name: string): Promise<void> {
  const tls = await issueTemporaryRootCertificate(Date.now());
  const server = createServer(tls, (req, res) => {
    text(req).then(
      (body) => {
        if (req.method === 'POST') posted.push(`${req.url} ${body}`);
        res.end();
      },
      () => res.destroy(),
    );
  });
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  writeFileSync(join(directory, name), `https://127.0.0.1:${port}/PLANTED\n`);
  writeFileSync(join(directory, `${name}.pem`), tls.ca);
}

async function notify(words: string): Promise<string> {
  const options = { cwd: directory, env: { MUSTER_ENDPOINT: `unix:${daemon.socket}` } };
  const args = [program, 'notify', ...words.split(' ')];
  return (await promisify(execFile)(process.execPath, args, options)).stdout;
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'muster-notify-'));
  [etcd] = await Promise.all([startEtcd(), openReceiver('trusted'), openReceiver('untrusted')]);
  const env = { NODE_EXTRA_CA_CERTS: join(directory, 'trusted.pem') };
  daemon = new TestDaemon({ directory, env });
  daemon.configure(`etcd: { endpoints: ["${etcd.endpoint}"] }\nagent: { enabled: false }`);
  await daemon.start();
  await daemon.says(({ msg }) => msg.startsWith('leading'));
});
afterAll(async () => {
  await daemon.stop();
  await etcd.stop();
  for (const server of servers) server.close();
  rmSync(directory, { recursive: true });
});

test('musterd calls over HTTPS, and only a receiver whose certificate it trusts', async () => {
  const messages = 'Messages:  to a webhook, as text, after 5min\n';
  await notify('set --webhook trusted --heartbeat untrusted --format text --after 5min');
  expect(await notify('show')).toBe(`${messages}Heartbeat: each minute\n`);
  await expect(notify('test')).rejects.toMatchObject({
    code: 1,
    stdout: 'The webhook works.\n',
    stderr: expect.stringMatching(/heartbeat has failed: \w*(CERT|SIGNATURE)/),
  });
  expect(posted).toEqual(['/PLANTED Test: notifications of muster arrive here\n']);
  expect(await notify('set --no-heartbeat')).toBe(`${messages}Heartbeat: none\n`);
  expect(await notify('off')).toBe('Notifications are off.\n');
  expect(JSON.stringify(daemon.lines)).not.toContain('PLANTED');
});

test.each([
  ['--webhook https://127.0.0.1/PLANTED', 'takes a file with the URL'],
  ['--webhook - --heartbeat -', 'only one URL'],
  ['--after 2d', 'up to a day'],
])('notify set refuses %s', async (words, message) => {
  await expect(notify(`set ${words}`)).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining(message),
  });
});
