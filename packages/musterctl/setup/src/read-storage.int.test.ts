// needs: restic
// suite: nightly
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { formatResticEnv } from '@muster/core/data/restic-env';
import { parseSshDestination } from '@muster/cli-base/connection/ssh-arguments';
import { assertStorageHasNoCluster } from './check-new-storage.ts';
import { SshHost } from './ssh-host.ts';

jest.setTimeout(120_000);

const directory = mkdtempSync(`${tmpdir()}/muster-storage-`);
const host = new SshHost(parseSshDestination('a'), {}, null, { program: `${directory}/ssh` });

function storage(name: string, password = 'sesame') {
  const location = `${directory}/${name}`;
  const variables = { RESTIC_REPOSITORY: location, RESTIC_PASSWORD: password };
  return { location, variables, text: formatResticEnv(variables) };
}

beforeAll(() => {
  // This ssh runs its last argument on this computer, without sudo.
  const ssh = `#!/bin/bash\nPATH=${directory}:$PATH exec sh -c "\${@: -1}"\n`;
  writeFileSync(`${directory}/ssh`, ssh, { mode: 0o755 });
  writeFileSync(`${directory}/id`, '#!/bin/sh\necho 0\n', { mode: 0o755 });

  const env = { ...process.env, ...storage('used').variables };
  const save = ['--no-cache', 'backup', '--stdin', '--stdin-filename', '/cluster.backup'];
  execFileSync('restic', ['--no-cache', 'init'], { env });
  execFileSync('restic', save, { env, input: 'backup' });
});
afterEach(() => rmSync(`${directory}/timeout`, { force: true }));
afterAll(() => rmSync(directory, { recursive: true }));

test('a new storage is accepted, also in a second run', async () => {
  await expect(assertStorageHasNoCluster(host, storage('new'))).resolves.toBeUndefined();
  await expect(assertStorageHasNoCluster(host, storage('new'))).resolves.toBeUndefined();
});

test('the storage of a cluster is refused', async () => {
  await expect(assertStorageHasNoCluster(host, storage('used'))).rejects.toThrow('--restore');
});

test('a storage that cannot be opened is not taken for a new one', async () => {
  await expect(assertStorageHasNoCluster(host, storage('used', 'wrong'))).rejects.toThrow(
    /no cluster was created[^]*wrong password[^]*cannot tell/,
  );
});

test('a storage that does not answer is not taken for a new one', async () => {
  writeFileSync(`${directory}/timeout`, '#!/bin/sh\nexit 124\n', { mode: 0o755 });
  await expect(assertStorageHasNoCluster(host, storage('used'))).rejects.toThrow('not answered');
});

test("a unit's missing repository has no snapshots, and an unreadable one is an error", async () => {
  const list = ({ text }: { text: string }) => host.read('list-snapshots', { input: text });
  expect(JSON.parse(await list(storage('used')))).toHaveLength(1);
  expect(await list(storage('missing'))).toBe('');
  await expect(list(storage('used', 'wrong'))).rejects.toMatchObject({ status: 1 });
});
