// suite: quick
import { existsSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { readUnitDirectories } from '@muster/project-files/directory/read-directory';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';
import { useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();
const run = (line: string): Promise<Ended> =>
  cli().run('musterctl', line.split(' '), { MUSTER_ENDPOINT: 'unix:/nowhere.sock' });
const pathOf = (name: string): string => path.join(cli().dir, name);
const read = (name: string): string => readFileSync(pathOf(name), 'utf8');

function runNew(files: Files): Promise<Ended> {
  writeFiles(cli().dir, files);
  return run('new --project home');
}

async function unitsIn(state: string): Promise<string[]> {
  const { units } = await readUnitDirectories([cli().dir]);
  return units.filter(({ desiredState }) => desiredState === state).map(({ name }) => name);
}

const service = '[Service]\nExecStart=/bin/true\n';
const timer = '[Timer]\nOnCalendar=daily\n';
const enabled = '[Install]\nWantedBy=multi-user.target\n';

test('what a boot would start is launched, and the rest is loaded', async () => {
  const { status, out } = await runNew({
    'web.service': `[Unit]\nRequiresMountsFor=/srv/a-b/c\nWants=cache@a:b.service\n${service}Slice=web.slice\n${enabled}Also=extra@1.service\n`,
    'srv-a\\x2db.mount': '[Mount]\nWhat=tmpfs\nWhere=/srv/a-b\nType=tmpfs\n',
    'web.slice': '[Slice]\nTasksMax=9\n',
    'cache@.service': service,
    'extra@.service': service + enabled,
    'tty@.service': `${service}${enabled}DefaultInstance=one\n`,
    'backup@.service': service,
    'backup@.timer': timer,
    'timers.target.wants/backup@photos.timer': '-> /etc/systemd/system/backup@.timer',
    'disabled.timer': timer,
    'disabled.service': service,
    'farewell.service': `${service}[Install]\nWantedBy=shutdown.target\n`,
    'fleet.service': `[Unit]\nRequires=needed.service\n${service}[X-Fleet]\nSticky=yes\n`,
    'needed.service': service,
    'shop.pod': `[Pod]\n${enabled}`,
    'shop.container': '[Container]\nImage=example.org/shop\nPod=shop.pod\n',
  });
  expect(status).toBe(0);
  expect(await unitsIn('launched')).toEqual([
    'backup@photos.timer',
    'cache@a:b.service',
    'extra@1.service',
    'fleet.service',
    'home-together.target',
    'needed.service',
    'shop-pod.service',
    'shop.service',
    'srv-a\\x2db.mount',
    'tty@one.service',
    'web.service',
    'web.slice',
  ]);
  expect(await unitsIn('loaded')).toEqual([
    'backup@photos.service',
    'disabled.service',
    'disabled.timer',
    'farewell.service',
  ]);
  expect(read('muster.yaml')).toContain('\ntogether: yes\n');
  expect(read('muster.yaml')).not.toMatch(/^ *fleet/m);
  expect(read('home-together.target')).toContain('\nSticky=yes\n');
  expect(out).toMatch(/farewell\.service +starts only with shutdown\.target/);
});

test('of a timer template and its service, only the timer is said to need instances', async () => {
  const { out } = await runNew({ 'sync@.service': service, 'sync@.timer': timer });
  expect(out).toMatch(/sync@\.service +sync@\.timer starts it$/m);
  expect(out).toMatch(/sync@\.timer +has no instance: .*"sync@\.timer: \[NAME\]"/);
});

test('a placement option leaves the units apart', async () => {
  await runNew({ 'a.service': `${service}[X-Fleet]\nMachineMetadata=disk=ssd\n` });
  expect(read('muster.yaml')).not.toMatch(/^together/m);
  expect(existsSync(pathOf('home-together.target'))).toBe(false);
});

test('neither the target nor muster.yaml is replaced', async () => {
  const target = '[X-Fleet]\nMachineMetadata=disk=ssd\n';
  await runNew({ 'a.service': service, 'home-together.target': target });
  expect(read('home-together.target')).toBe(target);
  expect(read('muster.yaml')).toContain('\ntogether: yes\n');

  rmSync(pathOf('home-together.target'));
  const again = await runNew({ 'muster.yaml': 'project: mine\n' });
  expect(again).toMatchObject({ status: 1, err: expect.stringContaining('exists already') });
  expect(read('muster.yaml')).toBe('project: mine\n');
  expect(existsSync(pathOf('home-together.target'))).toBe(false);
});

test('nothing is written if a unit cannot be read', async () => {
  const { status, err } = await runNew({ 'a.service': service, 'b.service': 'Nice=1\n' });
  expect([status, err]).toEqual([1, expect.stringContaining('b.service:1: ')]);
  expect(['muster.yaml', 'home-together.target'].map(pathOf).filter(existsSync)).toEqual([]);
});

test('what cannot work is named with its remedy', async () => {
  const { out } = await runNew({
    'echo.socket': '[Socket]\nListenStream=7\nAccept=yes\n',
    'echo@.service': service,
    'ssh.service.d/1.conf': '[Service]\nNice=1\n',
    'multi-user.target.wants/cron.service': '-> /lib/systemd/system/cron.service',
    'systemd-mine.service': service,
  });
  expect(out).toMatch(/echo@\.service: .*Global=yes/);
  expect(out).toMatch(/ssh\.service\.d: .*move them/);
  expect(out).toMatch(/cron\.service: .*remove the link/);
  expect(out).toMatch(/systemd-mine\.service: .*rename/);
});

test('units in subfolders are named, with or without units at the top', async () => {
  const command = "(cd './my db' && musterctl new) && musterctl apply './my db'";
  const without = await runNew({ 'package.json': '{}', 'my db/db.service': service });
  expect(without).toMatchObject({ status: 2, err: expect.stringContaining('static, node,') });
  expect(without.err).toContain(command);

  expect((await runNew({ 'a.service': service })).out).toContain(command);
  const warning = 'warning: the units in my db are not read';
  expect((await run('lint .')).err).toContain(warning);
  expect((await cli().musterctl('plan', '.')).err).toContain(warning);
  writeFiles(cli().dir, { 'my db/muster.yaml': 'project: db\n' });
  expect((await run('lint .')).err).not.toContain(warning);
});

test('an early unit of the boot stays with the host, with what it needs and its timer', async () => {
  const { out } = await runNew({
    'rules.service': `[Unit]\nBefore=network-pre.target\nRequires=sets.service\nAfter=sets.service\n${service}${enabled}`,
    'sets.service': service,
    'rules.timer': timer + enabled,
    'tune.service': `[Unit]\nDefaultDependencies=no\n${service}[Install]\nWantedBy=sysinit.target\n`,
    'web.service': `[Unit]\nDefaultDependencies=no\nBefore=shutdown.target\n${service}${enabled}`,
    'srv.mount': `[Unit]\nBefore=local-fs.target\n[Mount]\nWhat=/a\nWhere=/srv\n${enabled}`,
  });
  const early = ['rules.service', 'rules.timer', 'sets.service', 'tune.service'];
  expect(await unitsIn('inactive')).toEqual(early);
  expect(await unitsIn('launched')).toEqual(['home-together.target', 'srv.mount', 'web.service']);
  expect(out).toMatch(/stay with the host.*\n +rules\.service .*Before=network-pre\.target/);
  expect((await run('lint .')).out).not.toContain('late in a boot');

  writeFiles(cli().dir, { 'muster.yaml': 'project: home\n' });
  expect((await run('lint .')).out).toMatch(/^tune\.service:6: warning: .*late in a boot/m);
});

test('of two enabled units that conflict, only the one that a boot starts is launched', async () => {
  const against = (other: string) => `[Unit]\nConflicts=${other}\n${service}${enabled}`;
  const { out } = await runNew({
    'ntp.service': service + enabled,
    'time.service': against('ntp.service shutdown.target'),
    'a.service': against('b.service'),
    'b.service': against('a.service'),
  });
  expect(await unitsIn('loaded')).toEqual(['b.service', 'ntp.service']);
  expect(out).toMatch(/ntp\.service +time\.service conflicts with it/);
});

test('a daemon that a launched sidekick follows is launched, but no job', async () => {
  const sidekick = (of: string) => `${service}[X-Fleet]\nMachineOf=${of}\n`;
  await runNew({
    'announce.service': sidekick('web.service restore.service report.service'),
    'web.service': `[Unit]\nWants=cache.service\n${service}`,
    'cache.service': service,
    'restore.service': `${service}Type=oneshot\n`,
    'report.service': service,
    'report.timer': timer,
    'check.service': sidekick('idle.service'),
    'check.timer': timer,
    'idle.service': service,
  });
  expect(await unitsIn('launched')).toEqual(['announce.service', 'cache.service', 'web.service']);
});

test.each([
  ['', '', true],
  ['OnBootSec=1min\n', '', false],
  ['[Unit]\nRequires=job.service\n', '', false],
  ['', enabled, false],
])('lint warns of a timer that waits for a first run (%#)', async (ofTimer, ofJob, warns) => {
  const repeating = `[Timer]\nOnUnitActiveSec=1h\n${ofTimer}${enabled}`;
  await runNew({ 'job.timer': repeating, 'job.service': service + ofJob });
  expect((await run('lint .')).out.includes('never fires')).toBe(warns);
});
