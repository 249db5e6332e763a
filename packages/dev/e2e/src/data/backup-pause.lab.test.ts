// suite: nightly
// lab: 280 s
// needs: haproxy root:podman
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { container, podmanCluster, putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';

jest.setTimeout(600_000);

const lab = new Lab(testLabName('bpa'));
const backup = 'Sticky=yes\nBackup=2099-01-01\nMinReadySec=0\n';
const proxy = resolve(import.meta.dirname, '../../../../../units/proxy/proxy.service');

/** Each transaction moves 1 from the first account to the last, so the sum is always 0. */
const bank = `import child_process from 'node:child_process';
import http from 'node:http';
import readline from 'node:readline';
import { setTimeout } from 'node:timers/promises';
const { stdin, stdout } = child_process.spawn('sqlite3', ['-bail', '/var/lib/bank/app.db']);
const waiting = [];
readline.createInterface(stdout).on('line', (line) => waiting.shift()(line));
const sql = (text) => new Promise((done) => { waiting.push(done); stdin.write(text + '; select null;\\n'); });
const transfer = () => sql('begin; update accounts set n=n-1 where rowid=1; update accounts set n=n+1 where rowid=8000; commit');
await sql('pragma synchronous=off; create table if not exists accounts as select 0 n, randomblob(3500) from generate_series(1, 8000)');
http.createServer(async (_, response) => response.end(await transfer())).listen(process.env.PORT);
for (;;) await transfer().then(() => setTimeout(10));`;

/** Without an exception for the pause, this check would fail in it and restart the service. */
const bankUnit = (lines = ''): string => `[Service]
ExecStart=node /opt/bank.mjs
StateDirectory=bank
[X-Fleet]
Files=bank.mjs:/opt/bank.mjs
Ports=auto
Route=http://bank.test
Check=/
CheckIntervalSec=500ms
CheckTimeoutSec=500ms
CheckRestartSec=1s
${backup}${lines}`;

const counter = (lines = ''): string =>
  container(
    '1',
    'Volume=notes:/data',
    'HealthCmd=/bin/busybox true\nHealthInterval=1s\nHealthTimeout=1s\nHealthOnFailure=kill',
    `Exec=/bin/sh -c 'while :; do echo >>/data/count; /bin/busybox sleep 0.05; done'`,
    `[X-Fleet]\n${backup}${lines}`,
  );

/** While /run/hold exists, this restic does not go on once it has been let into the pause. */
const slowRestic = `#!/bin/bash
for word; do
  [[ $word == --exclude-file=* && -e /run/hold ]] || { words+=("$word"); continue; }
  cat "\${word#*=}"; touch /run/held
  while [[ -e /run/hold ]]; do sleep 0.1; done
done
exec /usr/bin/restic "\${words[@]}"`;

const sh = (command: string): Promise<string> => lab.sh(1, command);
const ctl = (args: string): Promise<string> => sh(`cd /srv && musterctl ${args} 2>&1`);
const runOf = (unit: string) => sh(`systemctl show --value -p InvocationID ${unit}`);
const isFrozen = (unit: string) =>
  sh(`cat /sys/fs/cgroup$(systemctl show --value -p ControlGroup ${unit})/cgroup.freeze`);
const lastMethod = async (unit: string): Promise<string> =>
  JSON.parse(await ctl(`data list ${unit} -o json`)).at(-1).method;

async function apply(project: string, files: Record<string, string>): Promise<void> {
  for (const [name, text] of Object.entries(files))
    await putFiles(lab, 1, { [`/srv/${project}/${name}`]: text });
  await ctl(`apply --yes --project ${project} ${project}`);
}

/** Starts a backup that cannot finish in its pause, and returns when that has begun. */
const holdInPause = (unit: string): Promise<string> =>
  sh(`rm -f /run/held; touch /run/hold; systemctl start --no-block ${unit}-backup
      timeout 60 sh -c 'until test -e /run/held; do sleep 0.05; done'`);

async function release(unit: string): Promise<void> {
  await sh('rm /run/hold');
  await untilText(() => sh(`systemctl show --value -p SubState ${unit}-backup`), /dead|failed/);
}

beforeAll(async () => {
  await podmanCluster(1, lab, { ...longLease, storage: true });
  await putFiles(lab, 1, {
    '/srv/backup.env': 'RESTIC_REPOSITORY=/mnt/shared\nRESTIC_PASSWORD=sesame\n',
    '/srv/proxy.service': readFileSync(proxy, 'utf8'),
    '/usr/local/bin/restic': slowRestic,
  });
  await sh('chmod +x /usr/local/bin/restic');
  for (const project of ['bank', 'notes']) await ctl(`secret set ${project}-backup.env backup.env`);
  await ctl('start proxy.service');
  await apply('bank', { 'bank.mjs': bank, 'bank.service': bankUnit() });
});
afterAll(() => lab.down());

test('20 backups of a busy SQLite database are consistent, and no request fails', async () => {
  const { address } = await lab.machine(1);
  const curl = ['-s', '--noproxy', '*', '-H', 'Host: bank.test', '--rate', '20/s', '-m', '30'];
  const visit = () =>
    lab.net('curl', ...curl, '-w', '%{http_code} %{time_total}\n', `http://${address}/[1-20]`);
  await untilText(visit, /^200/);
  const run = await runOf('bank');
  const [results, pauses, answers]: [string[], number[], string[]] = [[], [], []];
  const done = new AbortController();
  const visitors = (async () => {
    while (!done.signal.aborted) answers.push(...(await visit()).trim().split('\n'));
  })();

  try {
    while (results.length < 20) {
      pauses.push(Number(/Paused .* for (\d+) ms/.exec(await ctl('data backup bank'))?.[1]));
      results.push(
        await sh(`cd "$(mktemp -d)"; musterctl data get bank /var/lib/bank </dev/null | tar -x
          sqlite3 "$(find . -name app.db)" 'pragma integrity_check; select sum(n) from accounts'; rm -r "$PWD"`),
      );
    }
  } finally {
    done.abort();
    await visitors;
  }

  const good = results.filter((result) => result === 'ok\n0').length;
  const failed = answers.filter((answer) => !answer.startsWith('200 '));
  const slowest = Math.max(...answers.map((answer) => Number(answer.split(' ')[1])));
  process.stderr.write(
    `${good} of 20 backups are intact and in balance. ${failed.length} of ${answers.length} requests failed, ` +
      `and the slowest took ${Math.round(slowest * 1000)} ms. The longest pause was ${Math.max(...pauses)} ms.\n`,
  );
  expect({ good, failed }).toEqual({ good: 20, failed: [] });
  expect(await runOf('bank')).toBe(run);
  expect(await ctl('status --exit-code')).not.toContain('inconsistent');
});

describe('a pause', () => {
  test('that is too short fails no check, and leaves a marked snapshot and a problem', async () => {
    const run = await runOf('bank');
    await holdInPause('bank');
    expect(await isFrozen('bank')).toBe('1');
    await untilText(() => isFrozen('bank'), '0');
    await release('bank');

    await untilText(
      () => ctl('status'),
      /of bank.service may be inconsistent.*too short.*BackupStop=yes.*BackupCommand=/s,
    );
    expect(await lastMethod('bank')).toBe('live');
    expect(await sh('journalctl -u musterd -o cat')).not.toContain('fails its check');
    expect(await runOf('bank')).toBe(run);

    await ctl('data backup bank');
    await untilText(() => ctl('status --exit-code >&2 && echo fine'), 'fine');
  });

  test.each(['bank-backup', '"muster-pause-*"'])('ends if %s is killed', async (unit) => {
    await holdInPause('bank');
    await sh(`systemctl kill -s KILL ${unit}`);
    await untilText(() => isFrozen('bank'), '0');
    await release('bank');
  });

  test('covers a container and a unit that shares its volume, and stays below a watchdog', async () => {
    const feeder = `[Service]
ExecStart=sh -c 'while sleep 0.2; do systemd-notify WATCHDOG=1; date >/mnt/date; done'
BindPaths=/var/lib/containers/storage/volumes/notes/_data:/mnt
NotifyAccess=all
WatchdogSec=3
[Unit]
After=notes.service
[X-Fleet]
MachineOf=notes.service
Sticky=yes
MinReadySec=0
`;
    await sh('podman volume create notes');
    await apply('notes', { 'notes.container': counter(), 'feeder.service': feeder });
    expect(await ctl('data backup notes')).toMatch(
      /Paused (?=.*feeder.service)(?=.*notes.service)/,
    );
    expect(await lastMethod('notes')).toBe('paused');

    const run = await runOf('feeder');
    await holdInPause('notes');
    await untilText(() => isFrozen('feeder'), '0');
    await release('notes');
    expect(await sh('journalctl -u notes-backup -o cat')).toContain('for 750 ms');
    expect(await runOf('feeder')).toBe(run);
    await ctl('stop feeder');
  });

  test("does not fail podman's own check", async () => {
    const run = await runOf('notes');
    await holdInPause('notes');
    await untilText(() => isFrozen('notes'), '0');
    await release('notes');
    await sh('podman healthcheck run systemd-notes');
    expect(await runOf('notes')).toBe(run);
  });

  test('only delays a restart', async () => {
    const run = await runOf('notes');
    await holdInPause('notes');
    expect(await isFrozen('notes')).toBe('1');
    await ctl('restart notes');
    expect(await runOf('notes')).not.toBe(run);
    expect(await isFrozen('notes')).toBe('0');
    await release('notes');
  });

  test('and its problem end with BackupStop=no', async () => {
    await untilText(() => ctl('status'), /backup of notes.service may be inconsistent/);
    await apply('notes', { 'notes.container': counter('BackupStop=no') });
    await apply('bank', { 'bank.service': bankUnit('BackupStop=no') });
    expect(await ctl('status')).not.toContain('The latest backup');
    for (const unit of ['notes', 'bank']) {
      expect(await ctl(`data backup ${unit}`)).not.toContain('Paused');
      expect(await lastMethod(unit)).toBe('live');
    }
  });
});
