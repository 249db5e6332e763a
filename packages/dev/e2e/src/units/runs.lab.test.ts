// lab: 30 s
// needs: tmux postgresql
import { hash } from 'node:crypto';
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';
import type { Ran } from '@muster/lab/lab';

jest.setTimeout(300_000);

// musterctl runs on machine 1, and all units on machine 2.
const lab = new Lab(testLabName('run'));
let cluster: Cluster;

const there = (command: string): Promise<string> => lab.sh(2, command);
const until = (command: string, text: string | RegExp): Promise<string> =>
  untilText(() => there(command), text);
const run = (args: string, input = ''): Promise<Ran> => lab.try(1, `musterctl run ${args}`, input);
const service = (lines: string[], ...fleet: string[]): string =>
  ['[Service]', ...lines, '[X-Fleet]', 'MachineMetadata=region=b', ...fleet, ''].join('\n');
/** This command notes each of its starts, and ends with 7 when it is told to. */
const waiting = (name: string): string =>
  `sh -c 'echo start >>/srv/${name}; until test -e /srv/${name}.end; do sleep 0.1; done; exit 7'`;

beforeAll(async () => {
  cluster = await Cluster.up(2, longLease, lab);
  const postgres = await there('ls -d /usr/lib/postgresql/*/bin | tail -n 1');
  await putFiles(lab, 1, {
    '/srv/shop/muster.yaml': 'project: shop\nunits:\n  db@: 1\n',
    '/srv/shop/site/page': 'hello\n',
    '/srv/shop/db@.service': service(
      [
        'DynamicUser=yes',
        'RuntimeDirectory=db',
        'LoadCredential=password',
        `Environment=PGHOST=/run/db PGDATA=/tmp/db PGUSER=shop PATH=${postgres}:/usr/bin WHO=%n`,
        `ExecStartPre=${postgres}/initdb --no-sync --locale=C -U shop`,
        `ExecStart=${postgres}/postgres -k /run/db -h "" -c fsync=off`,
      ],
      'Files=site:/srv/site',
    ),
    '/srv/shop/job.service': service([
      'Type=oneshot',
      "ExecStart=/bin/sh -c 'echo start >>/srv/job; echo done'",
    ]),
    '/srv/shop/job.timer': '[Timer]\nOnActiveSec=1w\n[X-Fleet]\nMachineOf=job.service\n',
    '/srv/gone.service': service(
      ['LoadCredential=key', 'ExecStart=/bin/true'],
      'OnPartition=stop',
      'Files=own:/srv/own',
    ),
    '/srv/own/page': 'kept\n',
  });
  await lab.sh(
    1,
    'for name in password key; do echo secret | musterctl credential set $name; done',
  );
  await lab.sh(1, 'musterctl apply --yes /srv/shop');
});
afterAll(() => lab.down());

afterEach(() =>
  until(
    `systemctl list-units --all --no-legend 'muster-run-*'; pgrep -lx systemd-run
     find /run/systemd /run/muster -name 'muster-run-*' -o -path '*/runs/*/*' ! -name note`,
    '',
  ),
);

test('a command has what its service has, and leaves the service alone', async () => {
  const before = await cluster.running(['db@1.service']);
  const script = `test -O /run/db && ! test -w /etc && test -d $PGDATA && echo $WHO
    cat $CREDENTIALS_DIRECTORY/password /run/credentials/db@1.service/password /srv/site/page; echo oops >&2; exit 3`;
  const { status, stdout, stderr } = await run(`db -- sh -c '${script}'`);
  expect(stderr).toMatch(/^muster-run-db-\S+ runs on \S+, as a copy of db@1.service\noops\n$/);
  expect([status, stdout]).toEqual([3, 'db@1.service\nsecret\nsecret\nhello\n']);
  expect(await cluster.running(['db@1.service'])).toEqual(before);
  await until('ls -A /run/db/', /PGSQL/);
});

test('arguments and binary data arrive unchanged', async () => {
  const random = Array.from({ length: 200 }, (_, i) =>
    hash('sha256', `${i}`, 'buffer').toString('latin1').replaceAll('\0', ''),
  );
  const words = ['', ';', '$WHO', '%n', '--', '--help', '-h', 'a\nb\\', ...random];
  const { stdout } = await lab.musterctl(['run', 'db', '--', 'printf', '%s\\0', ...words]);
  expect(stdout.split('\0')).toEqual([...words, '']);
  await lab.sh(
    1,
    'cd /srv; head -c 8M /dev/urandom >data; musterctl run db -- cat <data | cmp - data',
  );
});

test('psql works in a terminal: typing, Ctrl-C, resizing and the exit status', async () => {
  const tmux = (args: string): Promise<string> => lab.sh(1, `tmux ${args}`);
  const shows = (text: RegExp): Promise<string> => untilText(() => tmux('capture-pane -p'), text);
  const type = (line: string): Promise<string> => tmux(`send-keys '${line} ' Enter`);
  const sleeps = "select count(*) from pg_stat_activity where wait_event = 'PgSleep'";
  const ask = `"$(ls /usr/lib/postgresql/*/bin/psql | tail -n 1)" -h /run/db -U shop -Atc "${sleeps}" postgres`;
  await until(ask, '0');
  await putFiles(lab, 1, {
    '/srv/console': `before=$(stty -g)
      musterctl run db -- sh -c 'trap : INT; psql postgres && exit 9'; echo status $?
      test "$before" = "$(stty -g)" && echo restored; sleep infinity`,
  });
  await lab.sh(1, 'systemd-run -q --service-type=forking tmux new -d -x 100 -y 50 sh /srv/console');
  await shows(/postgres=#$/);
  await type('select 6 * 7;');
  await shows(/ 42\n.*postgres=#$/s);
  await type('select pg_sleep(600);');
  await until(ask, '1');
  await tmux('send-keys C-c');
  await shows(/canceling statement.*postgres=#$/s);
  await type('\\! stty size; until stty size | grep -x "60 120"; do sleep 0.1; done');
  await shows(/^50 100$/m);
  await tmux('resize-window -x 120 -y 60');
  await shows(/\n60 120\n.*postgres=#$/s);
  await type('\\q');
  expect(await shows(/restored/)).toContain('status 9');
});

test.each([
  ['client', 1, 'systemctl kill --kill-who=main -s KILL client'],
  ['server', 1, 'systemctl kill --kill-who=main -s KILL musterd'],
  ['agent', 2, 'systemctl restart musterd'],
])('half an input does not look complete when the %s ends', async (name, machine, command) => {
  // musterctl holds both ends of its input, so that no other process can end that.
  const script = `mkfifo $0.in; exec <>$0.in; echo half >$0.in
    exec musterctl run job -- sh -c 'cat >>/srv/${name} && echo complete >>/srv/${name}'`;
  await putFiles(lab, 1, { [`/srv/${name}`]: script });
  await lab.sh(1, `systemd-run -q -u ${name} sh /srv/${name}`);
  await until(`cat /srv/${name}`, 'half');
  await lab.sh(machine, command);
  await until("find /run/systemd/system -name 'muster-run-*'", '');
  expect(await there(`cat /srv/${name}`)).toBe('half');
  await cluster.settled();
});

test('the musterd after a crash stops a run and a terminal, but not a run with --nohup [nightly]', async () => {
  const attached = run(`job -- ${waiting('attached')}`);
  const nohup = run(`--nohup job -- ${waiting('nohup')}`);
  const half = lab.try(
    1,
    `{ echo half; until test -e /srv/half.end; do sleep 0.1; done; } | musterctl run job -- sh -c 'cat >/srv/half && touch /srv/whole'`,
  );
  await until('cat /srv/half', 'half');
  await lab.sh(
    1,
    `systemd-run -q --service-type=forking tmux -L crash new -d musterctl run job -- ${waiting('tty')}`,
  );
  await until('cat /srv/attached /srv/nohup /srv/tty | wc -l', '3');
  await there('systemctl kill --kill-who=main -s KILL musterd');
  expect((await attached).status).toBe(255);
  await until('ls /run/systemd/system | grep -c muster-run-', '1');
  await lab.sh(1, 'touch /srv/half.end');
  expect((await half).status).toBe(255);
  expect(await there('ls /srv')).not.toContain('whole');
  await there('touch /srv/nohup.end');
  expect((await nohup).status).toBe(7);
  expect(await there('cat /srv/attached /srv/nohup /srv/tty | wc -l')).toBe('3');
  await cluster.settled();
});

test('a run outlasts its unit with its files, credential and lease, until it is stopped [nightly]', async () => {
  await lab.sh(1, 'musterctl load /srv/gone.service');
  const ended = run(`gone -- ${waiting('gone')}`);
  await until('cat /srv/gone', 'start');
  await lab.sh(1, 'musterctl unload gone');
  await until('find /run/systemd/system -name gone.service', '');
  expect((await run('gone -- true')).status).toBe(125);
  await there('test -e /run/credstore/key && test -e /run/muster/lease');
  const pid = await there("systemctl show -P MainPID 'muster-run-gone-*'");
  expect(await there(`cat /proc/${pid}/root/srv/own/page`)).toBe('kept');
  // The store removes no bundle that a file in this directory names.
  const bundle = await there("grep -o '/[^=:]*/tree\\b' /run/systemd/system/muster-run-gone-*");
  expect(await there(`cat ${bundle}/page`)).toBe('kept');
  expect((await run('--stop gone')).stdout).toMatch(/^Stopped muster-run-gone-/);
  expect((await ended).status).toBe(143);
  await until('find /run/credstore -name key', '');
});

test('neither a job nor a command is repeated by an apply or after a power cut [nightly]', async () => {
  expect(await run('job')).toMatchObject({ status: 0, stdout: 'done\n' });
  const lost = run(`--nohup job -- ${waiting('lost')}`);
  await until('cat /srv/lost', 'start');
  await lab.kill(2);
  await lab.boot(2);
  await cluster.settled();
  await until('systemctl is-active job.timer', 'active');
  await lab.sh(1, 'musterctl apply --yes /srv/shop');
  expect((await lost).status).toBe(255);
  expect(await there('cat /srv/job /srv/lost')).toBe('start\nstart');
});
