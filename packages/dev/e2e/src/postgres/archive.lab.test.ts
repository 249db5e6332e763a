// lab: 600 s, busy
// needs: root:ha rclone
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { PostgresLab } from '@muster/lab/fixtures/postgres';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import { sh } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import type { StorageServer } from '../data/storage-server.ts';
import { applyWithArchive, maintainArchive, startArchiveStorage } from './archived-lab.ts';

jest.setTimeout(900_000);

const lab = new Lab();
const test = sequenceIn(lab);
let pg: PostgresLab;
let storage: StorageServer;

beforeAll(async () => {
  pg = await PostgresLab.boot(lab, 3, longLease);
  storage = await startArchiveStorage(pg);
});
afterAll(async () => {
  await lab.down();
  await storage.close();
});

const machines = [1, 2, 3];
const clients = ['node', 'python3', 'sh'] as const;
const stopTimers = 'musterctl stop pg-archive@1.timer pg-archive@2.timer pg-archive@3.timer';
const listArchive = () => sh(`find . -type f -printf '%p %T@\\n' | sort`, storage.directory);
const writeNote = (note: string) => pg.sql(`INSERT INTO notes VALUES ('${note}')`);

async function untilAllClientsWrite(on: readonly number[]): Promise<void> {
  const since = Date.now();
  for (const machine of on) {
    pg.via = machine;
    for (const client of clients) await pg.untilWritten(since, client);
  }
  pg.via = 1;
}

test('the timer takes the first backup', async () => {
  await pg.sh(`musterctl new postgres; ${applyWithArchive}`);
  await pg.startUrlClients(clients);
  await pg.sql('SET ROLE shop; CREATE TABLE notes (note text)');
  await untilText(listArchive, /backup\.manifest /, 300_000);
  await pg.sh(stopTimers);
  expect(await maintainArchive(pg)).toContain('is up to date');
});

test('status reports a storage that does not answer', async () => {
  storage.hang();
  await writeNote('in the outage');
  const unit = await pg.instanceOn(await pg.primary(), 'pg-db@');
  await pg.sh(`! musterctl run ${unit.replace('pg-db', 'pg-archive')}`);
  expect(await untilText(() => pg.sh('musterctl status'), /has not answered/)).toContain(
    'pg-archive@',
  );
});

test('without the storage, all clients write again after a power cut, and no confirmed row is lost', async () => {
  await pg.sql('SELECT pg_switch_wal()');
  await pg.untilReplicated();
  const old = await pg.primary();
  const began = Date.now();
  await lab.kill(old);
  // Some of these are still connecting when the proxy gives the primary up, and none may hang.
  const statuses = await lab.sh(
    (old % 3) + 1,
    `. /run/credstore/shop-env
    for i in $(seq 20); do
      { timeout 90 /usr/lib/postgresql/*/bin/psql "$DATABASE_URL" -c ''; echo $?; } & sleep 0.7
    done; wait`,
  );
  expect(statuses).toMatch(/^2(?:\n[02]){19}$/);
  await untilAllClientsWrite(machines.filter((machine) => machine !== old));
  await lab.boot(old);
  await pg.untilReplicated();
  const { confirmed, lost } = await pg.audit();
  process.stderr.write(
    `power cut: ${await pg.longestPause(began)} ms without writes, ${confirmed} confirmed\n`,
  );
  expect(lost).toEqual([]);
});

test('no client hangs after a switchover, which does not wait for the storage either', async () => {
  await pg.cluster.settled();
  const old = await pg.primary();
  await pg.sh(`musterctl restart ${await pg.instanceOn(old, 'pg-db@')}`);
  await untilAllClientsWrite(machines);
  expect(await pg.primary()).not.toBe(old);
  expect((await pg.audit()).lost).toEqual([]);
});

test('a backup bridges the WAL that the former primaries could not send', async () => {
  await pg.sh('musterctl stop writer-sh writer-python3');
  await storage.start();
  expect(await maintainArchive(pg)).toMatch(/Taking a diff backup.*is up to date/s);
  expect(await listArchive()).toContain('00000002.history');
});

test('a write reaches the archive within two minutes, and a new cluster waits for its restore', async () => {
  await writeNote('at the end');
  const segment = await pg.sql('SELECT pg_walfile_name(pg_current_wal_lsn())');
  await untilText(
    () => pg.sql(`SELECT last_archived_wal >= '${segment}' FROM pg_stat_archiver`),
    't',
    120_000,
  );
  await storage.stop();
  for (const machine of machines) await lab.sh(machine, `systemctl kill -s KILL 'pg-db@*'`);
  await pg.sh(`musterctl destroy --yes --project pg
    for secret in pg-tls pg-ca; do musterctl credential remove $secret; done`);
  for (const machine of machines) await lab.sh(machine, 'rm -r /var/lib/private/pg-*');
  await storage.start();
  expect(await pg.sh(`! ${applyWithArchive} 2>&1`)).toContain('does not start empty');
  const setAge = async (age: string) => {
    await sh(`find . -exec touch -d '${age} ago' {} +`, storage.directory);
    await storage.start();
  };
  await setAge('1 second');
  expect(await pg.sh('! postgres/restore --yes latest 2>&1')).toContain('may still run');
  await setAge('1 hour');
  await pg.sh('postgres/restore --yes latest');
  expect(await pg.sql('TABLE notes')).toBe('in the outage\nat the end');
  await pg.untilWritten();
  await pg.sh(applyWithArchive);
});

test('a missing segment causes a backup, and damage is reported until it is discarded', async () => {
  await pg.sh(stopTimers);
  await maintainArchive(pg);
  const segments = `$(ls pg/archive/pg/*/*/*.zst | tail -n 1)`;
  await sh(`rm ${segments}; shred --exact -n 1 pg/backup/pg/*F/bundle/1`, storage.directory);
  await storage.start();
  expect(await maintainArchive(pg)).toMatch(/Taking a diff backup.*lacks files/s);
  expect(await maintainArchive(pg, '--verify')).toMatch(/Taking a full backup.*is damaged/s);
  expect(await maintainArchive(pg)).toContain('is damaged');
  expect(await maintainArchive(pg, '--discard-old')).toContain('is up to date');
});

test('a truncated backup is reported as damage, without a retry for each of its files', async () => {
  await sh('truncate --size=1000 pg/backup/pg/*F/bundle/1', storage.directory);
  await storage.start();
  expect(await maintainArchive(pg, '--verify')).toMatch(/invalid result.*is damaged/s);
  expect(await maintainArchive(pg, '--discard-old')).toContain('is up to date');
});

test('an apply without the layer is refused', async () => {
  expect(await pg.sh('! musterctl apply --yes postgres 2>&1')).toContain(
    'lose the overlay "archive"',
  );
});

test('a trial writes nothing to the archive', async () => {
  for (const machine of machines)
    await lab.sh(machine, `echo 'MUSTER_TRIAL="yes"' >>/run/muster/machine.env`);
  const finishSegment = async () => {
    await writeNote('in the trial');
    const segment = await pg.sql('SELECT pg_walfile_name(pg_switch_wal() - 1)');
    await untilText(
      () => pg.sql(`SELECT last_archived_wal >= '${segment}' FROM pg_stat_archiver`),
      't',
    );
  };
  await finishSegment();
  const before = await listArchive();
  await finishSegment();
  expect(await maintainArchive(pg)).toContain('only reads');
  expect(await listArchive()).toBe(before);
});

test('a staging copy gets the data but not the logins, and writes nothing to the archive', async () => {
  await pg.sh('musterctl stop writer-node pg-db@1 pg-db@2 pg-db@3');
  for (const machine of machines)
    await lab.sh(machine, 'sed -i /MUSTER_TRIAL/d /run/muster/machine.env');
  const before = await listArchive();
  await pg.sh(
    `musterctl credential set staging-pg-archive.env archive.env; ${applyWithArchive} postgres/staging`,
  );
  const url = await pg.sh('postgres/set-url --env staging --print shop');
  await pg.sh('postgres/restore --env staging --yes latest');
  const logins = `SELECT count(*) FROM pg_roles WHERE rolcanlogin AND rolname ~ 'shop'`;
  expect(await pg.sh(`psql ${url} -At -c 'TABLE notes' -c "${logins}"`)).toBe(
    'in the outage\nat the end\n1',
  );
  expect(await listArchive()).toBe(before);
});

test('a restore fails at a gap in the archive, and the old data run again', async () => {
  // The segments of the trial are missing, and no timer takes a backup after them.
  await pg.sh(
    'musterctl destroy --yes --project staging-pg; musterctl start pg-db@1 pg-db@2 pg-db@3',
  );
  await writeNote('after the gap');
  const segment = await pg.sql('SELECT pg_walfile_name(pg_switch_wal() - 1)');
  await untilText(listArchive, new RegExp(`${segment}-`));
  expect(await pg.sh('! postgres/restore --yes latest 2>&1')).toContain('goes on after a gap');
  await untilText(() => pg.sql('TABLE notes'), /after the gap/);
});
