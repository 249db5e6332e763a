import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Log } from '@muster/core/runtime/log';
import { prepareDirectories } from './directories.ts';
import { EtcdIdentityFile } from './store-identity-file.ts';
import { MachineLeaseFile } from './lease-file.ts';
import { StateFileDamagedError } from './state-file.ts';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'muster-state-'));
});
afterEach(() => rm(directory, { recursive: true }));

const warnings: unknown[] = [];
const ignore = (): void => undefined;
const log: Log = {
  debug: ignore,
  info: ignore,
  warn: (_fields, message) => void warnings.push(message),
  error: ignore,
};
beforeEach(() => warnings.splice(0));

const known = { clusterId: 'c0ffee', revision: 42 };
const lease = { leaseId: '7587', bootId: 'b', token: 't' };

const damaged: [string, string][] = [
  ['empty', ''],
  ['cut off', '{"clusterId":"c0ff'],
  ['zeros, as after a power cut', '\0'.repeat(40)],
  ['another shape', '[]'],
  ['a field missing', '{"clusterId":"c0ffee","leaseId":"1","bootId":"b"}'],
  ['a field of another type', '{"clusterId":"c0ffee","revision":"42","leaseId":1,"bootId":"b"}'],
  ['a log that says nothing', '{"clusterId":"c0ffee","revision":1,"log":{"surplus":1}}'],
  [
    'a field that says nothing',
    '{"clusterId":"","revision":1,"leaseId":"","bootId":"","token":""}',
  ],
];

describe('the store identity', () => {
  test('is null at first', async () => {
    await expect(new EtcdIdentityFile(directory).load()).resolves.toBeNull();
  });

  test('is loaded as it was saved last, and only its owner can read it', async () => {
    const store = new EtcdIdentityFile(directory);
    await Promise.all([1, 2, 3].map((revision) => store.save({ ...known, revision })));
    await store.save(known);
    await expect(new EtcdIdentityFile(directory).load()).resolves.toEqual(known);
    await expect(readdir(directory)).resolves.toEqual(['known-store.json']);
    expect((await stat(join(directory, 'known-store.json'))).mode & 0o777).toBe(0o600);
  });

  test("can be read from version 0.1, and with data about etcd's log", async () => {
    const path = join(directory, 'known-store.json');
    await writeFile(path, '{"clusterId":"c0ffee","revision":42}\n');
    const store = new EtcdIdentityFile(directory);
    await expect(store.load()).resolves.toEqual(known);
    const log = { etcdCluster: '15118495548433857066', surplus: -999_999_000 };
    await store.save({ ...known, log });
    await expect(store.load()).resolves.toEqual({ ...known, log });
  });

  test('is the last one after concurrent saves', async () => {
    const store = new EtcdIdentityFile(directory);
    const revisions = Array.from({ length: 20 }, (_, revision) => revision);
    await Promise.all(revisions.map((revision) => store.save({ ...known, revision })));
    await expect(store.load()).resolves.toEqual({ ...known, revision: 19 });
  });

  test.each(damaged)('%s: this is an error, not null', async (_situation, text) => {
    const path = join(directory, 'known-store.json');
    await writeFile(path, text);
    const error = await new EtcdIdentityFile(directory).load().catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(StateFileDamagedError);
    expect(error).toHaveProperty(
      'message',
      expect.stringMatching(
        `^${path} is damaged: .+; it cannot be told whether this etcd is still the one this machine belongs to; start musterd once with --accept-store`,
      ),
    );
    await expect(readFile(path, 'utf8')).resolves.toBe(text);
  });

  test('throws if the file cannot be read', async () => {
    await mkdir(join(directory, 'known-store.json'));
    await expect(new EtcdIdentityFile(directory).load()).rejects.toThrow('EISDIR');
  });

  test('reports a failed save only to its own caller', async () => {
    const path = join(directory, 'known-store.json');
    const store = new EtcdIdentityFile(directory);
    await mkdir(path);
    await expect(store.save(known)).rejects.toThrow(/EISDIR|ENOTEMPTY|EEXIST/);
    await rm(path, { recursive: true });
    await store.save(known);
    await expect(store.load()).resolves.toEqual(known);
    await expect(readdir(directory)).resolves.toEqual(['known-store.json']);
  });

  test('is null after forget(), even if the file was damaged', async () => {
    const store = new EtcdIdentityFile(directory);
    await store.forget();
    await writeFile(join(directory, 'known-store.json'), 'x');
    await store.forget();
    await expect(store.load()).resolves.toBeNull();
  });
});

describe('the lease', () => {
  test('is null at first, then as it was saved', async () => {
    const store = new MachineLeaseFile({ state: directory, runtime: directory }, log);
    await expect(store.load()).resolves.toBeNull();
    await store.save(lease);
    await expect(
      new MachineLeaseFile({ state: directory, runtime: directory }, log).load(),
    ).resolves.toEqual(lease);
    expect(warnings).toEqual([]);
  });

  test.each(damaged)('%s: this is null, with a warning', async (_situation, text) => {
    await writeFile(join(directory, 'lease.json'), text);
    await expect(
      new MachineLeaseFile({ state: directory, runtime: directory }, log).load(),
    ).resolves.toBeNull();
    expect(warnings).toEqual(['lease file is damaged; a new lease will be asked for']);
  });
});

describe('directories', () => {
  const prepare = (state: string, manager: 'system' | 'user') =>
    prepareDirectories({
      state,
      runtime: join(directory, 'run/muster'),
      agent: { enabled: true, pollMs: 1000, awaySeconds: 600, offlineMs: null, manager },
    });

  test('are created with their modes, and may exist already', async () => {
    const state = join(directory, 'var/lib/muster');
    await prepare(state, 'system');
    await prepare(state, 'system');
    expect((await stat(state)).mode & 0o777).toBe(0o700);
    expect((await stat(join(directory, 'run/muster'))).mode & 0o777).toBe(0o755);
  });

  test('that cannot be created are named in the error', async () => {
    await writeFile(join(directory, 'file'), '');
    const state = join(directory, 'file/muster');
    const sentence = `cannot use ${state} as state directory (ENOTDIR)`;
    await expect(prepare(state, 'user')).rejects.toMatchObject({ message: sentence });
    await expect(prepare(state, 'system')).rejects.toMatchObject({
      code: 'directory',
      message: `${sentence}; run musterd as root, or with --user`,
    });
  });
});
