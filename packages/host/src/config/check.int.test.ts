import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { makeTls } from '../../../api/src/testing/make-tls.ts';
import { musterd } from '../../../daemon/src/testing/test-daemon.ts';

let directory: string;
beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'muster-check-'));
  mkdirSync(join(directory, 'pki'));
  makeTls(join(directory, 'pki'), 'ours');
  makeTls(join(directory, 'pki'), 'theirs');
});
afterAll(() => rmSync(directory, { recursive: true }));

function check(cert: string, address = '127.0.0.1') {
  const pki = join(directory, 'pki');
  const config = join(directory, 'musterd.yaml');
  const tls = `{ ca: ${pki}/ours.ca, cert: ${pki}/${cert}.crt, key: ${pki}/${cert}.key }`;
  const listen = `["tcp:0.0.0.0:49153"]`;
  writeFileSync(
    config,
    `machine: { address: ${address} }\napi: { listen: ${listen}, tls: ${tls} }\n`,
  );
  const env = { PATH: process.env['PATH'] };
  const args = [musterd, '--check', '--config', config];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { env, encoding: 'utf8' });
  return { status, stdout, stderr };
}

test('--check ends with 0 when others will accept the certificates', () => {
  const stdout = 'the configuration is valid\n';
  expect(check('ours')).toEqual({ status: 0, stdout, stderr: '' });
});

test.each([
  ['of another authority', () => check('theirs'), 'theirs.crt, which is not signed by'],
  ['for another address', () => check('ours', '10.0.0.5'), 'ours.crt, which is not for 10.0.0.5'],
])('--check ends with 2 and names a certificate %s', (_, run, expected) => {
  expect(run()).toEqual({ status: 2, stdout: '', stderr: expect.stringContaining(expected) });
});
