import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { RestoreRequest } from '@muster/core/interfaces/setup';
import { pendingRestorePath, tlsPaths } from '@muster/host/config/membership';
import { createAuthorities } from '@muster/trust/certificates';
import { newKey, writeBackup } from '../../../cluster-backup/src/testing/write-backup.ts';
import { bundleScript } from '../../../host/src/testing/test-process.ts';
import type { Setup } from '../setup/setup.ts';
import { readAgeKeyFile } from './checks.ts';
import { checkKeysInUse } from './new-keys.ts';
import { startEtcdProgram } from './private-etcd.ts';
import { restore } from './restore.ts';

const top = mkdtempSync(join(tmpdir(), 'muster-restore-'));
afterAll(() => rmSync(top, { recursive: true }));

test('a command that ends before the mark leaves no keys, and after it all files', async () => {
  await writeBackup(join(top, 'backup'));
  const script = bundleScript(
    `import { unpackBackup } from '@muster/cluster-backup/unpack';
    import { inWorkDirectory, restoreWorkDirectory, writePendingRestore } from './membership/src/restore/work-directory.ts';
    const [state, end, when] = process.argv.slice(2);
    inWorkDirectory(state, async () => {
      await unpackBackup({ path: 'backup', identities: [], directory: restoreWorkDirectory(state) });
      if (when === 'marked') await writePendingRestore(state, { member: {} });
      if (end === 'exit') process.exit(7);
      process.kill(process.pid, end);
      await new Promise((resolve) => setTimeout(resolve, 20_000));
    });`,
    top,
  );
  const leftAfter = (end: string, when: string): unknown[] => {
    const state = mkdtempSync(join(top, 'state-'));
    const ended = spawnSync(process.execPath, [script, state, end, when], { cwd: top });
    expect([ended.signal ?? ended.status, String(ended.stderr)]).toEqual([
      end === 'exit' ? 7 : end,
      '',
    ]);
    return readdirSync(state, { recursive: true });
  };
  // musterctl sends SIGTERM when the operator says no.
  for (const end of ['SIGTERM', 'SIGINT', 'SIGHUP', 'exit'])
    expect(leftAfter(end, 'before')).toEqual([]);
  expect(leftAfter('SIGTERM', 'marked')).toContain('restore/work/etcd.db');
}, 120_000);

test('a missing etcdutl is not taken for a damaged backup', async () => {
  const child = startEtcdProgram(
    { directory: top, etcd: join(top, 'etcd') },
    ['etcdutl', 'version'],
    {},
  );
  await expect(child.output()).rejects.toThrow('etcdutl is not installed');
});

/** Returns the setup of a worker whose state directory has only this file. */
function workerWith(pathIn: (state: string) => string, text: string): Setup {
  const state = mkdtempSync(join(top, 'state-'));
  mkdirSync(dirname(pathIn(state)), { recursive: true });
  writeFileSync(pathIn(state), text);
  const step = (name: string): never => {
    throw new Error(`went on to ${name}`);
  };
  const setup = { config: { state }, membership: { role: 'worker' }, say: jest.fn(), step };
  return setup as unknown as Setup;
}

test('an interrupted restore is not completed with a --revoke that it lacks', async () => {
  const setup = workerWith(pendingRestorePath, '{"file":"b","revoke":["kim"],"member":{}}');
  const resume = (...revoke: string[]) =>
    restore(setup, { verb: 'restore', file: 'b', revoke } as unknown as RestoreRequest);
  await expect(resume('kim', 'bob')).rejects.toThrow('restore b --revoke kim" was interrupted');
  await expect(resume('kim')).rejects.toThrow('went on to stopping the services');
});

test('a machine without the key of its current CA restores only with --force', async () => {
  const old = await createAuthorities('shop', Date.now());
  const current = await createAuthorities('shop', Date.now());
  const setup = workerWith((state) => tlsPaths(state, 'api').ca, current.api.cert);
  await checkKeysInUse(setup, current, false);
  await expect(checkKeysInUse(setup, old, false)).rejects.toThrow('add --force');
  expect(setup.say).not.toHaveBeenCalled();
  await checkKeysInUse(setup, old, true);
  expect(setup.say).toHaveBeenCalledWith(expect.stringContaining('will run twice'));
});

describe('the file of --identity', () => {
  const path = join(top, 'key.txt');

  test.each(['utf8', 'utf16le'] as const)('is read as Windows saves it in %s', async (encoding) => {
    const text = `# created: today\r\n${(await newKey()).identity}\r\n`;
    writeFileSync(path, `\uFEFF${text}`, encoding);
    expect(await readAgeKeyFile(path)).toBe(text);
  });

  test.each(['', '# created: today\n', 'age1public\n'])(
    'is named if it has only %j',
    async (text) => {
      writeFileSync(path, text);
      await expect(readAgeKeyFile(path)).rejects.toThrow(`--identity ${path} has no secret key`);
    },
  );

  test('is not named if its name is the key', async () => {
    await expect(readAgeKeyFile(join(top, (await newKey()).identity))).rejects.toThrow(
      /^--identity takes the name of a key file, not the key itself$/,
    );
  });
});
