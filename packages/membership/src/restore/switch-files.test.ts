import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { unpackBackup } from '@muster/cluster-backup/unpack';
import { writeBackup } from '../../../cluster-backup/src/testing/write-backup.ts';
import { bundleOf } from '../../../files/src/testing/test-store.ts';
import { loadConfig } from '../../../host/src/config/config.ts';
import {
  pendingRestorePath,
  restoreInterruptedMessage,
} from '../../../host/src/config/membership.ts';
import { listStoredBundles } from '../../../provision/src/files/store-files.ts';
import { LocalEtcd } from '../../../servers/src/members/local-etcd.ts';
import { writeFileAtomically } from '../../../host/src/state-files/atomic-file.ts';
import { createLog } from '../../../telemetry/src/log.ts';
import { stagedStateDirectory } from './stage-snapshot.ts';
import { readPendingRestore, switchToStagedFiles } from './switch-files.ts';
import type { PendingRestore } from './switch-files.ts';
import { restoreWorkDirectory } from './work-directory.ts';

jest.setTimeout(60_000);

const top = mkdtempSync(join(tmpdir(), 'muster-switch-'));
afterAll(() => rmSync(top, { recursive: true }));

const bundle = bundleOf({ page: 'hello' });
const replaced = ['etcd/data/db', 'tls/key.pem', 'membership.json', 'known-store.json'];
const untouched = ['assignments.json', 'lease.json', 'backups/one', 'restore/operator.backup'];
const log = createLog('error', { write: () => undefined });

function fill(directory: string, names: readonly string[], text: string): void {
  for (const name of names) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
}

/** Returns the state directory of a server on which a restore is marked as ready. */
async function marked(name: string): Promise<string> {
  const state = join(top, name);
  const directory = restoreWorkDirectory(state);
  fill(state, [...replaced, ...untouched], 'old');
  fill(state, ['etcd.old/data/db'], 'older');
  fill(stagedStateDirectory({ directory }), replaced, 'new');
  const file = join(top, 'backup');
  await writeBackup(file, { bundles: [bundle] });
  const unpacked = await unpackBackup({ path: file, identities: [], directory });
  const member = { name: 'm1', address: '10.0.0.1', peers: [], token: 'r1', quotaBytes: 2 ** 33 };
  const mark: PendingRestore = { file, member: { ...member, isLarge: true }, unpacked };
  await writeFileAtomically(pendingRestorePath(state), JSON.stringify(mark), 0o600);
  return state;
}

/** Nothing in the switch handles an error, so one that is thrown at a step leaves what a kill does. */
async function run(state: string, killAt: number, calls: string[]): Promise<boolean> {
  let steps = 0;
  const step = (): void => {
    if (steps++ === killAt) throw new Error('killed');
  };
  const call = (name: string) => async () =>
    calls.push(`${name} ${existsSync(pendingRestorePath(state)) ? 'marked' : 'free'}`);
  const services = { stop: call('stop'), enable: call('enable'), start: call('start') };
  const mark = await readPendingRestore(state);
  if (mark === null) throw new Error('the mark is gone');
  return switchToStagedFiles({ step, log }, { state, mark, services }).then(
    () => true,
    (error: Error) => (error.message === 'killed' ? false : Promise.reject(error)),
  );
}

test('a switch that is killed at any step is completed, and deletes nothing', async () => {
  let kills = 0;
  for (; ; kills += 1) {
    const state = await marked(`state-${kills}`);
    const calls: string[] = [];
    if (await run(state, kills, calls)) break;
    await run(state, -1, calls);
    const textsOf = (names: readonly string[]): string[] => [
      ...new Set(names.map((name) => readFileSync(join(state, name), 'utf8'))),
    ];
    expect(textsOf(replaced)).toEqual(['new']);
    const aside = replaced.map((name) => name.replace(/\/|$/, '.old$&'));
    expect(textsOf([...aside, ...untouched])).toEqual(['old']);
    expect(textsOf(['etcd.old.1/data/db'])).toEqual(['older']);
    expect(await listStoredBundles(state)).toEqual([bundle.manifest.digest]);
    expect(await new LocalEtcd(state).token()).toBe('r1');
    expect(await new LocalEtcd(state).quotaBytes()).toBe(2 ** 33);
    expect(readFileSync(join(state, 'etcd/etcd.env'), 'utf8')).toContain(
      `ETCD_LISTEN_CLIENT_HTTP_URLS=unix://${state}/etcd/http.sock\n`,
    );
    expect(existsSync(restoreWorkDirectory(state))).toBe(false);
    expect([...new Set(calls)]).toEqual(['stop marked', 'enable marked', 'start free']);
  }
  expect(kills).toBeGreaterThan(2 * replaced.length);
});

test('neither service starts on half a switch', async () => {
  const state = await marked('half');
  const flags = { state, config: '/dev/null', user: false, dev: false, acceptStore: false };
  await expect(loadConfig({ flags, env: {}, home: top })).rejects.toThrow(
    restoreInterruptedMessage,
  );
  const unit = readFileSync(
    join(import.meta.dirname, '../../../../packaging/muster-etcd.service'),
    'utf8',
  );
  expect(unit).toContain(`\nConditionPathExists=!${pendingRestorePath('/var/lib/muster')}\n`);
});
