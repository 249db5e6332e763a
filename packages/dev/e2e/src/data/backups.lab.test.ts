// lab: 135 s
// needs: caddy nginx postgresql redis root:podman
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Cluster } from '@muster/lab/cluster';
import { podmanCluster, putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, testLabName, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { debianImage, pushDebianImage } from '../containers/compose-applications.ts';

jest.setTimeout(900_000);

const lab = new Lab(testLabName('bkp'));
const test = sequenceIn(lab);
let cluster: Cluster;
/** The number of rows that the SQLite service had confirmed before its backup. */
let confirmed = 0;

const secret = 'RESTIC_REPOSITORY=/mnt/shared\nRESTIC_PASSWORD=sesame\n';
const files = {
  '/srv/backup.env': secret,
  '/srv/wrong.env': secret.replace('sesame', 'wrong'),
  '/srv/local.env': secret.replace('/mnt/shared', '/srv'),
  '/srv/vault.service': `[Service]
ExecStart=sh -c 'touch /var/lib/vault/orders; exec sleep infinity'
StateDirectory=vault
[X-Fleet]
MinReadySec=0
`,
  '/srv/log/muster.yaml': 'project: log\n',
  '/srv/log/write': `sql() { sqlite3 -cmd '.timeout 9000' log.db "$1"; }
    sql 'PRAGMA journal_mode=WAL; CREATE TABLE IF NOT EXISTS rows (boot)'
    echo "begins with $(sql 'SELECT count(*) FROM rows')"
    while sleep 0.3; do sql "INSERT INTO rows VALUES ('$(hostname)')"; done`,
  '/srv/log/log.service': `[Service]
ExecStart=sh /opt/write
StateDirectory=%p
WorkingDirectory=%S/%p
DynamicUser=yes
Restart=always
[X-Fleet]
Files=write:/opt/write
Sticky=yes
MinReadySec=0
DiskMax=32M
Backup=2099-01-01
BackupCommand=test -e /opt/write; test ! -e refuse; sqlite3 -cmd '.timeout 9000' log.db '.backup dump.db'
RestoreCommand=while test -e /srv/hold; do sleep 0.1; done; test ! -e /srv/refuse; rm -f log.db*; mv dump.db log.db
`,
  '/srv/wiki/compose.yaml': `name: wiki
volumes: { data: , shared: }
services:
  db:
    image: ${debianImage}
    user: postgres
    stop_signal: SIGINT
    restart: always
    environment: [PGDATA=/data]
    command: sh -c 'test -e /data/PG_VERSION || initdb --no-sync; exec postgres'
    volumes: [data:/data]
    healthcheck: { test: [CMD, pg_isready], interval: 3s, start_period: 5m }
    x-muster: { Backup: 2099-01-01, BackupStop: yes, MinReadySec: 0 }
  web:
    image: ${debianImage}
    init: true
    command: sh -c 'trap "exit 0" TERM; sleep infinity & wait'
    volumes: [shared:/shared]
    depends_on: [db]
    x-muster: { MinReadySec: 0 }
`,
};

const ctl = (args: string): Promise<string> => lab.sh(1, `cd /srv && musterctl ${args} 2>&1`);
const psql = (machine: number, sql: string): Promise<string> =>
  lab.sh(machine, `podman exec systemd-wiki-db psql -qAtc "${sql}"`);
const sqlite = (sql: string): Promise<string> =>
  lab.sh(1, `musterctl run log -- sqlite3 -cmd '.timeout 9000' log.db "${sql}"`);
const oldRows = async (): Promise<number> =>
  Number(await sqlite(`SELECT count(*) FROM rows WHERE boot = '${cluster.at(2).name}'`));
const snapshots = async (): Promise<{ id: string; series: string }[]> =>
  JSON.parse(await ctl('data list log -o json'));
const untilHealthy = () => untilText(() => ctl('status --exit-code >&2 && echo fine'), 'fine');

/** Begins a restore of the SQLite service, kills musterctl at this text, and waits for the end. */
async function killRestore(line: string): Promise<void> {
  const args = ['--endpoint', `unix:${cluster.at(1).socket}`, 'data', 'restore', '-y', 'log'];
  const child = spawn(process.execPath, ['dist/musterctl.cjs', ...args]);
  child.stderr.on('data', (text) => String(text).includes(line) && child.kill('SIGKILL'));
  expect(await once(child, 'close')).toEqual([null, 'SIGKILL']);
  await untilText(() => ctl('data status'), /log.service .* done/);
  await cluster.wait(['log.service'], { until: 'launched' });
}

/**
 * Leaves a restore of the SQLite service on the first machine unfinished. It cannot go back, because
 * the old data vanish meanwhile.
 * @param holder - the machine with the old data
 */
async function failRestore(holder: number): Promise<void> {
  await lab.sh(1, 'touch /srv/hold /srv/refuse');
  const said = ctl(`data restore --yes --to ${cluster.at(1).name} log`).catch(String);
  await untilText(() => ctl('data status'), /Running RestoreCommand=/);

  const oldData = holder === 1 ? 'mv log.replaced-*' : 'umount log; mv .muster-disk-log';
  await lab.sh(holder, `cd /var/lib/private; ${oldData} "$(mktemp -d -p /var/lib)"`);
  await lab.sh(1, 'rm /srv/hold');
  expect(await said).toContain('the units stay stopped');
  await lab.sh(1, 'rm /srv/refuse');
}

beforeAll(async () => {
  cluster = await podmanCluster(2, lab, { storage: true });
  await pushDebianImage(lab);
  await putFiles(lab, 1, files);
  await ctl(`cordon ${cluster.at(1).id}`);
  // The slow project comes first, so that no first backup starts by itself before the tests.
  for (const project of ['wiki', 'log']) {
    await ctl(`credential set ${project}-backup.env backup.env`);
    await ctl(`apply --yes --timeout 10m ${project}`);
  }
  await ctl('start vault.service');
  await ctl(`uncordon ${cluster.at(1).id}`);
});
afterAll(() => lab.down());

test('SQLite is dumped while it is written, and PostgreSQL stops for its copy', async () => {
  expect(await ctl('status')).toContain('Data of log.service: no backup yet');
  await psql(2, 'CREATE TABLE notes AS SELECT generate_series(1, 1000)');
  await lab.sh(
    2,
    "podman exec systemd-wiki-web sh -c 'echo kept >/shared/a; chown 12:34 /shared/a'",
  );
  const before = await cluster.running(['log.service']);
  confirmed = await oldRows();
  expect(confirmed).toBeGreaterThan(0);
  await Promise.all([ctl('data backup log'), ctl('data backup wiki-web')]);
  expect(await cluster.running(['log.service'])).toEqual(before);
  await untilText(() => psql(2, 'SELECT count(*) FROM notes'), '1000');
  await untilText(() => ctl('status'), /(?:Data of \S+ last good backup \w+ ago\s*){2}/);
  await untilHealthy();
});

test('a backup without a method pauses a busy SQLite database, and is consistent', async () => {
  await putFiles(lab, 1, {
    '/srv/bank/write': `sqlite3 app.db 'CREATE TABLE accounts AS SELECT 0 n, randomblob(3500) FROM generate_series(1, 4000)'
      systemd-notify --ready
      while echo 'BEGIN; UPDATE accounts SET n=n-1 WHERE rowid=1; UPDATE accounts SET n=n+1 WHERE rowid=4000; COMMIT;'
      do sleep 0.01; done | sqlite3 -cmd 'PRAGMA synchronous=off' app.db`,
    '/srv/bank/bank.service': `[Service]
Type=notify
NotifyAccess=all
ExecStart=sh /opt/write
StateDirectory=%p
WorkingDirectory=%S/%p
[X-Fleet]
Files=write:/opt/write
Sticky=yes
MinReadySec=0
Backup=2099-01-01
`,
  });
  await ctl('credential set bank-backup.env backup.env');
  await ctl('apply --yes --project bank bank');
  expect(await ctl('data backup bank')).toContain('Paused bank.service');
  const check = `cd "$(mktemp -d)"; musterctl data get bank /var/lib/bank </dev/null | tar -x
    sqlite3 "$(find . -name app.db)" 'PRAGMA integrity_check; SELECT sum(n) FROM accounts'`;
  expect(await lab.sh(1, check)).toBe('ok\n0');
  await ctl('destroy --yes --project bank');
});

test('the units start again if the backup and musterd die during the copy [nightly]', async () => {
  await putFiles(lab, 2, {
    '/usr/local/bin/restic': `#!/bin/sh
      systemctl -q is-active wiki-db || { touch /run/copying; exec sleep infinity; }
      exec /usr/bin/restic "$@"`,
  });
  await lab.sh(2, 'chmod +x /usr/local/bin/restic; systemctl start --no-block wiki-db-backup');
  await untilText(() => lab.sh(2, 'ls /run/copying'), /copying/);
  await untilText(() => ctl('list-units wiki-web'), /inactive/);
  expect(await ctl('status --exit-code')).toContain('one is running');
  await lab.sh(2, 'systemctl stop musterd; systemctl kill -s KILL wiki-db-backup');
  await untilText(() => lab.sh(2, 'systemctl is-active wiki-db wiki-web'), 'active\nactive');
  await lab.sh(2, 'rm /usr/local/bin/restic; systemctl start musterd');
  await untilText(() => ctl('status'), /the latest has failed.*wiki-db-backup.service has failed/s);
  await ctl('data backup wiki-db');
});

test('a failed dump and a repository on the same disk give no snapshot [nightly]', async () => {
  await ctl('run log -- touch refuse');
  await expect(ctl('data backup log')).rejects.toThrow('BackupCommand= has failed');
  await ctl('run log -- rm refuse');
  await ctl('credential set log-backup.env local.env');
  await expect(ctl('data backup log')).rejects.toThrow('no directory on another disk');
  await ctl('credential set log-backup.env backup.env');
  const said = await ctl('data backup log');
  const [, second, ...others] = await snapshots();
  expect(others).toEqual([]);
  expect(said).toContain(`as the snapshot ${second?.id.slice(0, 8)}`);
});

test('a restore that was given up on a machine does not block a move there [nightly]', async () => {
  const [one, two] = [cluster.at(1).name, cluster.at(2).name];
  await failRestore(2);
  await expect(ctl(`move --with-data log ${two}`)).rejects.toThrow(
    'restore of its data is unfinished',
  );
  await ctl(`data restore --yes --to ${two} log`);
  await lab.sh(1, 'cd /var/lib/private; umount log; rm .muster-disk-log');
  await ctl(`move --with-data log ${one}`);
  await ctl(`move --with-data log ${two}`);
  await untilHealthy();
});

test('after the loss of their machine, one command brings each back', async () => {
  await lab.kill(2);
  await untilText(() => ctl('status'), /musterctl data restore log.service/);
  await killRestore('Downloading');
  expect(await oldRows()).toBeGreaterThanOrEqual(confirmed);
  expect(await sqlite('INSERT INTO rows VALUES (0); PRAGMA integrity_check')).toBe('ok');
  await lab.sh(1, 'mountpoint /var/lib/private/log');

  const forgotten = await ctl(`machine forget --yes ${cluster.at(2).id}`);
  expect(forgotten).not.toContain('begin empty');
  expect(forgotten).toContain('data restore --empty UNIT": vault.service');
  expect(await ctl('data list wiki-db')).toMatch(/ stopped +\w+ +this/);
  const file = '/var/lib/containers/storage/volumes/wiki_shared/_data/a';
  expect(await lab.sh(1, `musterctl data get wiki-db ${file} </dev/null`)).toBe('kept');
  await expect(ctl('status --exit-code')).rejects.toThrow('musterctl data restore wiki-db.service');
  expect(await lab.sh(1, 'podman volume ls -q')).toBe('');
  await ctl('data restore --yes wiki-db');
  expect(await psql(1, 'SELECT count(*) FROM notes')).toBe('1000');
  const owners =
    'cd /var/lib/containers/storage/volumes; stat -c %u:%g */_data/a */_data/PG_VERSION';
  expect(await lab.sh(1, owners)).toBe('12:34\n70:70');

  await expect(ctl('status --exit-code')).rejects.toThrow('restore --empty vault.service');
  await lab.sh(1, 'test ! -e /var/lib/vault');
  await ctl('data restore --yes --empty vault');
  await lab.sh(1, 'systemctl is-active vault');
  await untilHealthy();
  await ctl('plan --exit-code wiki');
});

describe('[nightly]', () => {
  test('a wrong password or a full disk stops nothing', async () => {
    const before = await cluster.running(['log.service', 'wiki-db.service']);
    await ctl('credential set log-backup.env wrong.env');
    await expect(ctl('data restore --yes log')).rejects.toThrow('wrong password');
    await ctl('credential set log-backup.env backup.env');
    // The disk runs full after the check for room has passed.
    await putFiles(lab, 1, {
      '/usr/local/bin/restic': `#!/bin/sh
        [ "$2" = restore ] || exec /usr/bin/restic "$@"
        exec unshare -m sh -c 'mount -t tmpfs -o size=1M full "$5"; exec /usr/bin/restic "$@"' - "$@"`,
    });
    await lab.sh(1, 'chmod +x /usr/local/bin/restic');
    await expect(ctl('data restore --yes wiki-db')).rejects.toThrow(/no space left/i);
    await lab.sh(1, 'rm /usr/local/bin/restic');
    expect(await cluster.running(['log.service', 'wiki-db.service'])).toEqual(before);
    expect(await lab.sh(1, "find /var/lib -name '.muster-restore-*'")).toBe('');
    await ctl('data restore --yes wiki-db');
    await lab.sh(1, 'ls /var/lib/containers/storage/wiki_data.replaced-*/PG_VERSION');
    await ctl('destroy --yes --project wiki');
    await untilHealthy();
  });

  test('nobody can start a unit whose restore is unfinished', async () => {
    await failRestore(1);
    expect(await ctl('status')).toContain('The restore of log.service is unfinished');
    await expect(ctl('start log')).rejects.toThrow(/assert/i);
    await ctl('data restore --yes log');
  });

  for (const line of ['Downloading', 'Stopping', 'The old data', 'Running', 'Starting']) {
    test(`the cluster finishes a restore whose musterctl is killed at "${line}"`, async () => {
      const note = `written before ${line}`;
      await ctl(`run log -- sh -c 'echo ${note} >note'`);
      await killRestore(line);
      expect(await oldRows()).toBeGreaterThanOrEqual(confirmed);
      await lab.sh(1, `grep -l '${note}' /var/lib/private/log.replaced-*`);
      expect(await lab.sh(1, 'journalctl -u log -o cat')).not.toContain('begins with 0');
      await untilHealthy();
    });
  }

  test('backups after an empty start expire their own snapshots, and no others', async () => {
    const [good] = await snapshots();
    await ctl('data restore --yes --empty log');
    await untilText(async () => `${await oldRows()}`, '0');
    await ctl('data backup log');
    const series = [good?.series, (await snapshots()).at(-1)?.series];
    expect(series[0]).not.toBe(series[1]);
    const { id } = JSON.parse(await ctl('status -o json'));
    for (const name of series)
      await lab.sh(
        1,
        `for hour in 01 02 03; do RESTIC_PASSWORD=sesame restic -r /mnt/shared/log.service backup --host ${id} \
           --time "2020-01-01 $hour:00:00" --tag series=${name},method=live,kib=1 /var/lib/private/log; done`,
      );
    await ctl('data backup log');
    const left = await snapshots();
    // Of the three old ones, restic keeps the first and the last.
    expect(series.map((name) => left.filter((each) => each.series === name).length)).toEqual([
      5, 4,
    ]);
    await ctl(`data restore --yes --snapshot ${good?.id} log`);
    expect(await oldRows()).toBeGreaterThanOrEqual(confirmed);
  });
});
