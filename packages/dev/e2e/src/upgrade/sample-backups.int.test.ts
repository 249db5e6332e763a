// suite: quick
// needs: packaged-etcd
import { join } from 'node:path';
import { readSamples } from '@muster/lab/samples/sample';
import type { Sample } from '@muster/lab/samples/sample';
import { restoreBundles, unpackBackup } from '../../../../cluster-backup/src/unpack.ts';
import { openBundleStore } from '../../../../files/src/store/bundle-store.ts';
import { stageSnapshot } from '../../../../membership/src/restore/stage-snapshot.ts';
import type { RestoredEtcdData } from '../../../../membership/src/restore/stage-snapshot.ts';
import {
  issueServerCertificates,
  machinesInBackup,
  makeOnlyServer,
  workersTooOldForRestore,
} from '../../../../membership/src/restore/take-over.ts';
import { silentLog } from '../../../../registry/src/fake-registry.ts';
import { get } from '../../../../registry/src/store/store.ts';
import { packagedEtcd } from '../../../../registry/src/testing/packaged-etcd.ts';
import { keys, writeToNewDirectory } from './testing/sample-store.ts';

jest.setTimeout(120_000);

const server = { id: 'f'.repeat(32), hostname: 'new', address: '127.0.0.1' };
const samples = readSamples().flatMap(({ backup, ...rest }) =>
  backup === null ? [] : [{ ...rest, backup }],
);

/** Does what `musterctl restore` does to the data, on a new machine that reaches no other one. */
async function takeOver(staged: RestoredEtcdData, now: number): Promise<void> {
  const { id, saved, firstRevision } = staged;
  const holder = await issueServerCertificates(writeToNewDirectory({}), saved, { server, now });
  const machines = machinesInBackup(saved, server.id);
  const lockedOut = workersTooOldForRestore(saved, machines, new Set());
  expect(lockedOut).toEqual([]);
  const facts = { id, fileHash: null, firstRevision, savedAt: now, at: now, isForced: false };
  const restore = { ...facts, hold: 'held' as const, server: server.id, machines };
  await makeOnlyServer(staged, { restore, server, holder, lockedOut, revoked: [] });
}

/** Returns the records that say what runs where, with the secrets, and the `cluster` key. */
function lastingRecords(records: readonly { key: string; value: string }[]): string[] {
  const kinds = ['cluster', 'unit', 'file', 'assignment', 'project', 'revision', 'runs', 'limits'];
  return records
    .filter(({ key }) => kinds.includes(keys.path(key).type) || key.includes('.credentials/'))
    .map(({ key, value }) => `${key} ${value}`);
}

function bundlesOf({ records }: Sample): string[] {
  return records.flatMap(({ key }) => /^\/muster\/tree\/(.+)/.exec(key)?.[1] ?? []);
}

test.each(samples.map((sample) => [sample.name, sample] as const))(
  'the backup of %s is restored with its records and files, and keeps its format',
  async (_, sample) => {
    const place = { directory: writeToNewDirectory({}), etcd: join(await packagedEtcd(), 'etcd') };
    const unpacked = await unpackBackup({ ...place, path: sample.backup, identities: [] });
    const directory = writeToNewDirectory({});
    const bundles = openBundleStore({ directory, reserveBytes: () => 0, log: silentLog() });
    await restoreBundles(unpacked, bundles);
    expect((await bundles.list()).toSorted()).toEqual(bundlesOf(sample));
    await bundles.close();

    const now = sample.recordedAt;
    const source = { snapshot: unpacked.snapshotPath, prefix: '/muster', server, above: 0, now };
    const staged = await stageSnapshot(place, source);
    try {
      await takeOver(staged, now);
      const snapshot = await staged.data.snapshot(staged.saved.clusterId);
      expect(snapshot.corrupt).toEqual([]);
      expect(snapshot.restore?.machines.map(({ id }) => id).toSorted()).toEqual(
        sample.machines.map(({ id }) => id).toSorted(),
      );
      const all = get({ key: '/muster', end: '/mustes' });
      const { gets } = await staged.admin.store.txn({ success: [all] });
      // The `cluster` key is among these, and has the format.
      expect(lastingRecords(gets[0]?.keys ?? [])).toEqual(lastingRecords(sample.records));
    } finally {
      await staged.close();
    }
  },
);
