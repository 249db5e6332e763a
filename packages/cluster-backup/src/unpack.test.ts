import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { generateHybridIdentity, generateIdentity, identityToRecipient } from 'age-encryption';
import { Header } from 'tar/core/raw';
import { chunksOf, collect, digestAt, noise } from '../../files/src/testing/test-store.ts';
import { bundleOf, useStores } from '../../files/src/testing/test-store.ts';
import { createBackupEncryption } from './age.ts';
import { checkBackup } from './read.ts';
import { verifySnapshotStream } from './snapshot-check.ts';
import { restoreBundles, unpackBackup } from './unpack.ts';
import { fakeSnapshot, writeBackup } from './testing/write-backup.ts';

const stores = useStores();
const at = (name: string): string => join(stores.folder(), name);
const unpack = (identities: string[] = []) =>
  unpackBackup({ path: at('b'), identities, directory: at('out') });

const big = noise('big', 700_000);
const bundles = [
  bundleOf({ big, 'bin/run*': 'run', same: 'run', empty: '', link: '-> big' }),
  bundleOf({ 'big*': big, added: 'new' }),
  bundleOf({ '': 'run' }),
];

async function expectRefusal(sentence: string, identities: string[] = []): Promise<void> {
  await expect(unpack(identities)).rejects.toThrow(sentence);
  expect(readdirSync(at('out'))).toEqual([]);
}

function changeArchive(change: (tar: Buffer) => Buffer): void {
  writeFileSync(at('b'), gzipSync(change(gunzipSync(readFileSync(at('b'))))));
}

function changeSnapshotHeader(fields: { path: string; size: number }): void {
  changeArchive((tar) => {
    const start = tar.indexOf('etcd.db');
    new Header({ ...fields, type: 'File' }).encode(tar.fill(0, start, start + 512), start);
    return tar;
  });
}

test('a backup gives its snapshot and its bundles back, also twice', async () => {
  await writeBackup(at('b'), { bundles, manifest: { savedAt: 1000 } });
  await unpack();
  const unpacked = await unpack();
  expect(unpacked.manifest).toMatchObject({ savedAt: 1000, parts: ['etcd', 'files'] });
  expect(unpacked.fileHash).toBe(
    createHash('sha256')
      .update(readFileSync(at('b')))
      .digest('hex'),
  );
  expect(readFileSync(unpacked.snapshotPath).equals(fakeSnapshot())).toBe(true);
  expect(statSync(unpacked.snapshotPath).mode & 0o777).toBe(0o600);
  const store = stores.open();
  await restoreBundles(unpacked, store);
  await restoreBundles(unpacked, store);
  for (const { digest } of bundles) expect(digestAt(store.pathOf(digest))).toBe(digest);
});

test('a file that several bundles have is in the backup once', async () => {
  await writeBackup(at('b'), { bundles });
  expect(statSync(at('b')).size).toBeLessThan(big.length * 1.1);
});

test('the room that the bundles need counts a shared file once, and each file as a block', async () => {
  await writeBackup(at('b'), { bundles: [bundleOf({ big }), bundleOf({ big, a: 'a', b: 'b' })] });
  const [first, second] = (await unpack()).bundles.map(({ diskBytes }) => diskBytes);
  expect(first).toBeGreaterThanOrEqual(big.length);
  expect(second).toBeLessThan(50_000);
  expect(second).toBeGreaterThan(2 * 4096);
});

test('a plain snapshot is taken, also with gzip', async () => {
  for (const bytes of [fakeSnapshot(600_000), gzipSync(fakeSnapshot(600_000))]) {
    writeFileSync(at('b'), bytes);
    const unpacked = await unpack();
    expect(unpacked).toMatchObject({ manifest: null, bundles: [], snapshotBytes: 600_032 });
    expect(readFileSync(unpacked.snapshotPath).equals(fakeSnapshot(600_000))).toBe(true);
  }
});

test('the checksum of a snapshot is found wherever its chunks end', async () => {
  const whole = fakeSnapshot(100);
  for (let end = 0; end <= whole.length; end += 1) {
    const chunks = chunksOf(
      whole.subarray(0, 5),
      whole.subarray(5, 5 + end),
      whole.subarray(5 + end),
    );
    expect(await collect(verifySnapshotStream(chunks, () => new Error('mismatch')))).toEqual(whole);
  }
});

test.each<[string, Uint8Array]>([
  ['does not end with its checksum', fakeSnapshot().fill(1, 100, 101)],
  ['does not end with its checksum', fakeSnapshot().subarray(0, -32)],
  ['was encrypted with "age --armor"', Buffer.from('-----BEGIN AGE ENCRYPTED FILE-----\n')],
  ['is neither a backup of muster nor a snapshot', Buffer.alloc(0)],
  ['is neither a backup of muster nor a snapshot', Buffer.from('<html>'.repeat(200))],
  ['is neither a backup of muster nor a snapshot', gzipSync(noise(1, 5000))],
])('a file is refused because it %s', async (sentence, bytes) => {
  writeFileSync(at('b'), bytes);
  await expectRefusal(sentence);
});

test('a file that cannot be read is refused', async () => {
  await expectRefusal(`cannot read ${at('b')}`);
  await expect(checkBackup({ path: at('out'), identities: [] })).rejects.toThrow('cannot read');
});

test('a backup that is cut off anywhere is refused', async () => {
  await writeBackup(at('b'), { bundles: bundles.slice(2) });
  const whole = readFileSync(at('b'));
  const tar = gunzipSync(whole);
  const cut = [
    ...[30, 2000, -100, -8, -1].map((end) => whole.subarray(0, end)),
    ...[600, 1024, 3000, tar.indexOf('files/'), tar.indexOf('SHA256SUMS')].map((end) =>
      gzipSync(tar.subarray(0, end)),
    ),
  ];
  for (const bytes of cut) {
    writeFileSync(at('b'), bytes);
    await expectRefusal('is damaged or cut off');
  }
});

test.each(['/muster', 'muster tree', 'only in the contents'])(
  'a changed byte in "%s" is found, although gzip has no complaint',
  async (text) => {
    await writeBackup(at('b'), { bundles: [bundleOf({ a: 'only in the contents' })] });
    changeArchive((tar) => tar.fill('X', tar.indexOf(text), tar.indexOf(text) + 1));
    await expectRefusal('is damaged');
  },
);

test('a backup whose snapshot has a wrong checksum is refused', async () => {
  await writeBackup(at('b'), { snapshot: fakeSnapshot().fill(1, 100, 101) });
  await expectRefusal('is damaged');
});

test('a newer format is refused', async () => {
  await writeBackup(at('b'), { manifest: { format: 3 } });
  await expectRefusal(
    'has format 3, and this muster reads only formats up to 2: install a newer muster',
  );
});

test('a name in the archive becomes no path', async () => {
  await writeBackup(at('b'));
  changeSnapshotHeader({ path: '../escaped', size: fakeSnapshot().length });
  await expectRefusal('is damaged');
  expect(existsSync(at('escaped'))).toBe(false);
});

test('a part that does not fit on the disk is refused before it is written', async () => {
  await writeBackup(at('b'));
  changeSnapshotHeader({ path: 'etcd.db', size: 2 ** 50 });
  await expectRefusal(`the disk of ${at('out')} has too little room to unpack`);
});

test('an abort ends the unpacking, and leaves nothing', async () => {
  await writeBackup(at('b'), { bundles });
  const abort = new AbortController();
  const onProgress = (bytes: number): void => {
    if (bytes > 400_000) abort.abort(new Error('enough'));
  };
  const options = { path: at('b'), identities: [], directory: at('out'), onProgress };
  await expect(unpackBackup({ ...options, signal: abort.signal })).rejects.toThrow('enough');
  expect(readdirSync(at('out'))).toEqual([]);
});

describe('an encrypted backup', () => {
  let key = '';
  beforeEach(async () => {
    key = await generateIdentity();
    await writeBackup(at('b'), { bundles, recipients: [await identityToRecipient(key)] });
  });

  test.each(['\r\n', '\r'])('opens with a key file whose lines end with %j', async (end) => {
    const unpacked = await unpack([await generateIdentity(), `# created: today${end}${key}${end}`]);
    expect(unpacked.bundles.map(({ digest }) => digest)).toEqual(
      bundles.map(({ digest }) => digest),
    );
  });

  test('is made for a recipient that was read from a file of Windows', async () => {
    await writeBackup(at('b'), { recipients: [`\uFEFF${await identityToRecipient(key)}\r`] });
    expect((await unpack([key])).manifest).not.toBeNull();
  });

  test('is refused without its key', async () => {
    await expectRefusal('is encrypted: name its key file with --identity');
    await expectRefusal('is encrypted for another key', [await generateIdentity()]);
    await expectRefusal('is not a key file of age-keygen', ['-----BEGIN OPENSSH PRIVATE KEY']);
  });

  test('is refused if it is cut off', async () => {
    const whole = readFileSync(at('b'));
    for (const end of [40, 1000, 200_000, -1]) {
      writeFileSync(at('b'), whole.subarray(0, end));
      await expectRefusal('is damaged or cut off', [key]);
    }
  });

  test('gets no classic throwaway key beside a post-quantum one', async () => {
    const recipient = await identityToRecipient(await generateHybridIdentity());
    expect((await createBackupEncryption([recipient])).throwawayIdentity).toMatch(
      /^AGE-SECRET-KEY-PQ-1/,
    );
  });

  test('is not made for a secret key, which the refusal does not repeat', async () => {
    await expect(createBackupEncryption([key])).rejects.toThrow(
      /^a recipient is not a public key of age/,
    );
    const both = `${await identityToRecipient(key)}\n${key}`;
    await expect(createBackupEncryption([both])).rejects.toThrow(
      /^a recipient is not a public key of age/,
    );
  });
});
