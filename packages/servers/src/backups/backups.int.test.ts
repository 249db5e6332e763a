// needs: etcd
import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { checkBackup } from '@muster/cluster-backup/read';
import { restoreBundles, unpackBackup } from '@muster/cluster-backup/unpack';
import { FilesUnavailableError } from '@muster/core/files/errors';
import type { RestoreHoldState } from '@muster/core/recovery/restore';
import type { BackupHealth } from '@muster/core/recovery/server-health';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import { createAuthorities } from '@muster/trust/certificates';
import {
  add,
  bundleOf,
  collect,
  digestAt,
  never,
  noise,
  useStores,
} from '../../../files/src/testing/test-store.ts';
import type { TestBundle } from '../../../files/src/testing/test-store.ts';
import type { EtcdConnectionConfig } from '../../../host/src/config/membership.ts';
import { encodeRestore } from '../../../registry/src/records/restore-codec.ts';
import { put, remove } from '../../../registry/src/store/store.ts';
import { startEtcdCluster } from '../../../registry/src/testing/etcd-cluster.ts';
import type { TestEtcdCluster } from '../../../registry/src/testing/etcd-cluster.ts';
import { createFullBackups, trackFullBackupTime } from '../create-backups.ts';
import { AutomaticBackups } from './automatic-backups.ts';
import { backupDirectory, listBackups } from './backup-files.ts';
import { createBackupStreamer } from './backup-maker.ts';
import type { BackupBundleSource, BackupDependencies } from './backup-maker.ts';

const stores = useStores();
const at = (name: string): string => join(stores.folder(), name);
/** The key of age whose bytes are all 0x42. */
const identity = 'AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX';
const recipient = 'age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj';
const hourMs = 3_600_000;
const ignore = (): void => undefined;

let etcd: TestEtcdCluster;
let admin: EtcdAdmin;
let elapsedMs = 0;
const onFullBackup = jest.fn(async (_at: number) => {});
let knownRevision: number | null = null;

/** Returns when this server's own member has the write, too. */
async function write(key: string, value: string | null): Promise<void> {
  const own = admin.store.at(etcd.endpoints[0] ?? '');
  await own.txn({ success: [value === null ? remove(key) : put(key, value)] });
  await own.close();
}

function parts(): BackupDependencies {
  return {
    admin,
    ownEndpoint: etcd.endpoints[0] ?? '',
    knownRevision: () => knownRevision,
    prefix: '/muster',
    state: stores.folder(),
    clock: {
      now: () => Date.UTC(2026, 2, 1) + elapsedMs,
      monotonic: () => elapsedMs,
      sleep: async () => {},
    },
    log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
  };
}

/** The store begins empty, and gets the bundles that other machines have when it is asked to. */
function bundlesFrom(...elsewhere: TestBundle[]): BackupBundleSource {
  const store = stores.open();
  return {
    provide: async (digest) => {
      const bundle = elsewhere.find((each) => each.digest === digest);
      if (bundle === undefined) throw new FilesUnavailableError('no machine with it answers');
      await add(store, bundle);
      return bundle.manifest;
    },
    send: (digest, selection) => store.send(digest, selection),
  };
}

async function save(files: 'all' | 'available' | 'none', bundles = bundlesFrom()) {
  await writeFile(at('b'), createBackupStreamer(parts(), bundles, onFullBackup)(files, never));
  return checkBackup({ path: at('b'), identities: [] });
}

const used = bundleOf({ 'run*': 'new', data: noise(1, 300_000) });
const earlier = bundleOf({ 'run*': 'old', data: noise(1, 300_000) });

beforeAll(async () => {
  etcd = await startEtcdCluster(3);
  admin = openEtcdAdmin({ endpoints: etcd.endpoints, prefix: '/muster' });
  await write('/muster/cluster', JSON.stringify({ id: 'c1', format: 1 }));
  await write('/muster.ca/authorities', JSON.stringify(await createAuthorities('m1', Date.now())));
  const hash = 'f'.repeat(40);
  await write(`/muster/file/${hash}`, `[X-Files]\nTree=sha256:${used.digest}:/a\n`);
  await write(`/muster/file/${'e'.repeat(40)}`, `[X-Files]\nTree=sha256:${earlier.digest}:/a\n`);
  const unit = { hash, desiredState: 'launched', restarts: 0, origin: { by: 'kim' } };
  await write('/muster/unit/web.service', JSON.stringify(unit));
  // No text names the last one, and no machine has it.
  for (const digest of [used.digest, earlier.digest, '0'.repeat(64)]) {
    await write(`/muster/tree/${digest}`, '{}');
  }
  // These texts come first, and fill more than a page of a read.
  const texts = Array.from({ length: 120 }, (_, i) => put(`/muster/file/${i}`, '[Service]\n'));
  await admin.store.txn({ success: texts });
}, 60_000);
beforeEach(() => {
  [elapsedMs, knownRevision] = [0, 1];
  onFullBackup.mockClear();
});
afterAll(async () => {
  await admin.store.close();
  await etcd.stop();
});

test('a backup fills an empty store with the bundles of all texts, and ordinary tools read it', async () => {
  const { manifest } = await save('all', bundlesFrom(used, earlier));
  expect(manifest).toEqual({
    format: 1,
    parts: ['etcd', 'files'],
    cluster: { id: 'c1', name: 'm1' },
    prefix: '/muster',
    savedAt: Date.UTC(2026, 2, 1),
    versions: { muster: expect.any(String), etcd: expect.stringMatching(/^3\./) },
  });
  const empty = stores.open('empty');
  await restoreBundles(
    await unpackBackup({ path: at('b'), identities: [], directory: at('u') }),
    empty,
  );
  for (const { digest } of [used, earlier]) expect(digestAt(empty.pathOf(digest))).toBe(digest);

  mkdirSync(at('plain'));
  const script = 'tar -xzf ../b; sha256sum -c SHA256SUMS';
  const checked = execFileSync('sh', ['-ec', script], { cwd: at('plain'), encoding: 'utf8' });
  expect(checked.match(/: OK$/gm)).toHaveLength(6);
});

test('a bundle that a unit needs is not left out silently', async () => {
  await expect(save('all', bundlesFrom(earlier))).rejects.toMatchObject({
    code: 'tree-missing',
    message: expect.stringContaining('cannot get the files of web.service'),
  });
  const { manifest, bundles } = await save('available', bundlesFrom(earlier));
  expect(manifest?.missingTrees).toEqual([{ digest: used.digest, units: ['web.service'] }]);
  expect(bundles.map(({ digest }) => digest)).toEqual([earlier.digest]);
  const withUsed = await save('all', bundlesFrom(used));
  expect(withUsed.manifest?.missingTrees).toEqual([{ digest: earlier.digest, units: [] }]);
  expect(await save('none')).toMatchObject({ manifest: { parts: ['etcd'] }, bundles: [] });
  // Only one of these backups had all that the units need.
  expect(onFullBackup.mock.calls).toEqual([[Date.UTC(2026, 2, 1)]]);
});

test('the time of the last full backup outlasts a restart', async () => {
  await trackFullBackupTime(stores.folder(), { report: ignore }, parts().log)(17);
  const reported = new Promise((report) => {
    trackFullBackupTime(stores.folder(), { report }, parts().log);
  });
  expect(await reported).toEqual({ fullBackupAt: 17 });
});

test('a worker names the servers, and a cluster with its own etcd has no backups', () => {
  const { clock, log } = parts();
  const cluster = { prefix: '/muster', servers: ['127.0.0.1'], machine: 'w', address: null };
  const accessWith = (own: EtcdConnectionConfig | null) => {
    const membership = { ...cluster, role: 'worker', by: 'join', etcd: own } as const;
    const bundles = {
      provide: () => Promise.reject(new Error('unused')),
      served: stores.open(),
      keepForBackup: () => ignore,
    };
    return createFullBackups(
      { config: { membership, state: stores.folder() }, clock, log: { ...log, child: () => log } },
      { admin, registry: { revision: () => 1 }, files: { bundles } },
      { report: ignore },
    ).apiOptions;
  };
  expect(() => accessWith(null).backups?.('all', never)).toThrow(/is a worker.*on 127\.0\.0\.1/);
  expect(accessWith({ endpoints: etcd.endpoints, ca: null, cert: null, key: null })).toEqual({});
});

describe('automatic backups', () => {
  let isEnabled = true;
  let recipients: string[] = [];
  let health: BackupHealth | undefined;
  const start = (more: Partial<BackupDependencies> = {}): AutomaticBackups =>
    new AutomaticBackups({
      ...parts(),
      ...more,
      settings: () => ({ enabled: isEnabled, recipients }),
      report: (reported) => void (health = reported),
    });
  /** Lets the time pass. @returns how many backups there are after a pass */
  const after = async (ms: number, backups: AutomaticBackups): Promise<number> => {
    elapsedMs += ms;
    await backups.pass(never);
    return (await listBackups(stores.folder())).length;
  };
  const restoreRecord = (hold: RestoreHoldState): string => {
    const times = { firstRevision: 1, savedAt: 1, at: 2 };
    const server = 'a'.repeat(32);
    return encodeRestore({
      id: 'r',
      fileHash: null,
      server,
      machines: [],
      isForced: false,
      hold,
      ...times,
    });
  };

  test('come at once, and then each hour in which more than a report of health has changed', async () => {
    const backups = start();
    expect(await after(0, backups)).toBe(1);
    const [first] = await listBackups(stores.folder());
    const path = join(backupDirectory(stores.folder()), first?.name ?? '');
    expect((await checkBackup({ path, identities: [] })).manifest?.parts).toEqual(['etcd']);

    await write('/muster/roster/health/a', '{}');
    expect(await after(hourMs, backups)).toBe(1);
    expect(health).toEqual({ savedAt: Date.UTC(2026, 2, 1, 1) });

    await write('/muster.credentials/key', 'secret');
    await write('/muster/roster/health/a', '{ }');
    expect(await after(hourMs - 30_000, backups)).toBe(1);
    expect(await after(30_000, backups)).toBe(2);
    await write('/muster.credentials/key', null);
    expect(await after(hourMs, backups)).toBe(3);

    rmSync(backupDirectory(stores.folder()), { recursive: true });
    expect(await after(hourMs, backups)).toBe(1);
  });

  test('include one from before an upgrade, which has the format of the store', async () => {
    const backups = start();
    await backups.saveBeforeUpgrade(never);
    const [{ name } = { name: '' }] = await listBackups(stores.folder());
    expect(name).toMatch(/Z-before-upgrade\.backup$/);
    const path = join(backupDirectory(stores.folder()), name);
    expect((await checkBackup({ path, identities: [] })).manifest?.format).toBe(1);
  });

  test.each(['unit/a.service', 'project/a', 'credential/a', 'certificate/a', 'home/a.service'])(
    'follow within a minute when %s is written or removed, but not a change of state',
    async (key) => {
      const backups = start();
      expect(await after(0, backups)).toBe(1);
      await write('/muster/state/m/a.service', '{}');
      expect(await after(30_000, backups)).toBe(1);
      await write(`/muster/${key}`, '{}');
      expect(await after(5000, backups)).toBe(1);
      expect(await after(25_000, backups)).toBe(2);
      await write(`/muster/${key}`, null);
      expect(await after(30_000, backups)).toBe(3);
      expect(await after(30_000, backups)).toBe(3);
    },
  );

  test('search all keys only once an hour, and then find a key that was overwritten', async () => {
    const searches: unknown[][] = [];
    const dataAt = (endpoint: string) => {
      const data = admin.dataAt(endpoint);
      searches.push(jest.spyOn(data, 'hasChangedSince').mock.calls);
      return data;
    };
    const backups = start({ admin: { ...admin, dataAt } });
    await write('/muster/state/m/b.service', '{}');
    expect(await after(0, backups)).toBe(1);
    await write('/muster/project/b', '{}');
    expect(await after(30_000, backups)).toBe(2);
    await write('/muster/state/m/b.service', '{ }');
    expect(await after(hourMs, backups)).toBe(3);
    expect(searches.map((calls) => calls.length)).toEqual([0, 0, 1]);
  });

  test('follow a change that came just before a restart of musterd', async () => {
    expect(await after(0, start())).toBe(1);
    await write('/muster/credential/late', '{}');
    const restarted = start();
    expect([await after(0, restarted), await after(30_000, restarted)]).toEqual([1, 2]);
  });

  test('are encrypted as soon as there is a recipient, and never plain if it is wrong', async () => {
    const backups = start();
    expect(await after(0, backups)).toBe(1);
    recipients = [`${recipient.slice(0, -1)}q`];
    expect(await after(30_000, backups)).toBe(1);
    expect(health?.problem).toContain('is not a public key of age');
    recipients = [recipient];
    expect(await after(30_000, backups)).toBe(2);
    recipients = [];
    const [{ name } = { name: '' }] = await listBackups(stores.folder());
    expect(name).toMatch(/^000002-.*\.backup\.age$/);
    const path = join(backupDirectory(stores.folder()), name);
    await expect(checkBackup({ path, identities: [] })).rejects.toThrow('is encrypted');
    expect((await checkBackup({ path, identities: [identity] })).manifest?.cluster.id).toBe('c1');
  });

  test('are not added by quick restarts of musterd, and not put off by one from the future', async () => {
    elapsedMs = 100 * hourMs;
    expect(await after(0, start())).toBe(1);
    expect(await after(hourMs / 2, start())).toBe(1);
    expect(health).toEqual({ savedAt: Date.UTC(2026, 2, 1, 100) });
    expect(await after(-50 * hourMs, start())).toBe(2);
  });

  test('wait while they are off, the store is not trusted, or a restore is held', async () => {
    const backups = start();
    isEnabled = false;
    expect([await after(0, backups), health]).toEqual([0, undefined]);
    [isEnabled, knownRevision] = [true, null];
    expect([await after(0, backups), health]).toEqual([0, { savedAt: null }]);
    knownRevision = 1;
    await write('/muster/restore', restoreRecord('held'));
    expect([await after(0, backups), health]).toEqual([0, { savedAt: null }]);
    await write('/muster/restore', restoreRecord('over'));
    expect(await after(hourMs / 12, backups)).toBe(1);
  });

  test('report a disk with too little room, until it has enough', async () => {
    let databaseBytes = 2 ** 50;
    const maintenance = {
      status: async (endpoint: string) => ({
        ...(await admin.maintenance.status(endpoint)),
        databaseBytes,
      }),
    };
    const backups = start({ admin: { ...admin, maintenance } });
    expect(await after(0, backups)).toBe(0);
    expect(health?.problem).toContain('has too little room');
    databaseBytes = 1;
    expect(await after(hourMs / 12, backups)).toBe(1);
    expect(health).toEqual({ savedAt: expect.any(Number) });
  });
});

describe('with a database that no buffer takes', () => {
  const defragment = (): Promise<unknown> =>
    promisify(execFile)('etcdctl', [
      '--command-timeout=20s',
      `--endpoints=${etcd.endpoints[0]}`,
      'defrag',
    ]);
  beforeAll(async () => {
    for (let i = 0; i < 16; i += 1) await write(`/big/${i}`, noise(i, 700_000).toString('base64'));
  });

  test('a client that stalls does not hold up etcd, and one that goes leaves nothing', async () => {
    const chunks = createBackupStreamer(
      parts(),
      bundlesFrom(),
      onFullBackup,
    )('none', never)[Symbol.asyncIterator]();
    await chunks.next();
    await defragment();
    await chunks.return?.();
    expect(readdirSync(stores.folder())).toEqual([]);
  });

  test('a snapshot that is not read to its end is cancelled', async () => {
    const data = admin.dataAt(etcd.endpoints[0] ?? '');
    const { bytes, chunks } = await data.snapshot();
    data.close();
    await expect(collect(chunks)).rejects.toThrow('did not send a snapshot');
    expect(bytes).toBeGreaterThan(14_000_000);
    await defragment();
  });
});

test('another member stands in for this one, also without a majority', async () => {
  await etcd.kill(0);
  expect((await save('none')).manifest?.cluster.id).toBe('c1');
  await etcd.kill(1);
  while ((await admin.maintenance.status(etcd.endpoints[2] ?? '')).leader !== null) {
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  const { manifest, bundles } = await save('all', bundlesFrom(used, earlier));
  expect([manifest?.lacksMajority, bundles.length]).toEqual([true, 2]);
  await etcd.kill(2);
  await expect(save('none')).rejects.toThrow('no member of etcd can give a backup');
}, 120_000);
