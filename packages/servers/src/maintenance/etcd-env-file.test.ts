import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { untestedEtcdWarning } from '../members/etcd-version.ts';
import { desiredEtcdEnv, EtcdEnvFile } from './etcd-env-file.ts';

const current = desiredEtcdEnv('ETCD_NAME=m1\n', '/s', '3.5.30');

test("the operator's lines and values stay, and cause no restart", () => {
  const tuned = current.replace('LEVEL=warn', 'LEVEL=debug').replace('AUTH=true', 'AUTH="true"');
  const text = `# Ours\n${tuned}\nETCD_QUOTA_BACKEND_BYTES=8000000000\nGOGC=50`;
  expect(desiredEtcdEnv(text, '/s', '3.5.16')).toBe(text);
});

test('variables that protect etcd are put right', () => {
  const open = current.replace('GATEWAY=false', 'GATEWAY=true');
  expect(desiredEtcdEnv(open, '/s', '3.5.30')).toBe(current);
  expect(desiredEtcdEnv('ETCD_NAME=m1', '/s', '3.5.30')).toBe(current);
});

test.each([
  ['3.5.30', 'ETCD_EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION=true'],
  ['3.6.0', 'ETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION=true'],
  ['3.7.1', 'ETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION=true'],
])('etcd %s gets only %s', (version, line) => {
  for (const before of [current, desiredEtcdEnv(current, '/s', '3.6.0')]) {
    const text = desiredEtcdEnv(before, '/s', version);
    expect(text.match(/^.*SAN_VERIFICATION.*$/gm)).toEqual([line]);
    expect(desiredEtcdEnv(text, '/s', version)).toBe(text);
  }
});

test('only another series of etcd gets a warning', () => {
  expect(untestedEtcdWarning('3.5.16')).toBeNull();
  expect(untestedEtcdWarning('3.6.4')).toContain('3.5.26 or later');
});

test('old settings do not come back over a file that another command has written', async () => {
  const state = await mkdtemp(join(tmpdir(), 'muster-settings-'));
  const path = join(state, 'etcd/etcd.env');
  await mkdir(join(state, 'etcd'));
  await writeFile(path, 'ETCD_NAME=old\n');
  const settings = new EtcdEnvFile(state);
  await settings.update('3.5.30');
  await writeFile(path, 'ETCD_NAME=new\n');
  expect(await settings.undo()).toBe(false);
  expect(await readFile(path, 'utf8')).toBe('ETCD_NAME=new\n');
  await rm(state, { recursive: true });
});
