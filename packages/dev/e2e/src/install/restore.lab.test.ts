// lab: 150 s, busy
// needs: etcdctl root:bare-trixie deb
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { PageCommands } from './page-commands.ts';
import { recipient, RestoreLab } from './restore-lab.ts';

// Three servers and a worker, installed from the .deb, and a spare machine. They go through all
// mishaps of the manual, and are repaired with its commands.

jest.setTimeout(600_000);

const [m1, m2, m3, w1, spare] = [1, 2, 3, 4, 5];
const lab = new Lab();
const test = sequenceIn(lab);
const manual = new PageCommands(lab, [
  'guides/troubleshooting.md',
  'guides/backup.md',
  'guides/disaster-recovery.md',
  'guides/maintenance.md',
]);
let machines: RestoreLab;
let pids = '';
let epoch = 0;

const restore = 'musterctl restore /root/shop.backup --identity /root/key.txt';
const pidsOnWorker = (): Promise<string> =>
  lab.sh(w1, 'systemctl show -P MainPID saved.service api.service');

/** Follows a section of the manual, which must not cost the worker's units their processes. */
async function follow(heading: string, others: Record<string, number> = {}): Promise<void> {
  const roles = Object.entries({ m1, m2, m3, w1, laptop: w1, new: spare, ...others });
  await manual.follow(
    heading,
    Object.fromEntries(roles.map(([name, n]) => [name, machines.at(n)])),
  );
  expect(await pidsOnWorker()).toBe(pids);
}

async function refusal(machine: number, command: string): Promise<string> {
  const before = await machines.files(machine);
  const { status, stderr } = await lab.try(machine, command);
  expect(status).not.toBe(0);
  expect(await machines.files(machine)).toBe(before);
  return stderr;
}

async function expectSiteWithHigherEpoch(machine: number): Promise<void> {
  await untilText(() => machines.pageOf(machine, 'site'), 'site');
  const before = epoch;
  epoch = await machines.epochOf(machine, 'site');
  expect(epoch).toBeGreaterThan(before);
}

afterAll(() => lab.down());

test('a unit fails, and its log says why', async () => {
  machines = await RestoreLab.up(lab, ['server', 'server', 'server', 'worker', 'none']);
  for (const name of ['saved', 'old', 'api']) await machines.writeUnit(m1, name, 'worker');
  await lab.sh(m1, 'cd /root; musterctl start saved old');
  pids = await pidsOnWorker();
  await lab.sh(m1, "echo '[Service]\nExecStart=/usr/bin/report' >/root/report.service");
  await lab.try(m1, 'musterctl start /root/report.service');
  // If the process exits before journald reads its line, the line belongs to no unit.
  const reason = 'musterctl journal report | grep "No such file" || musterctl restart report';
  await untilText(() => lab.sh(m1, reason), /No such file/);
  await follow('A unit has failed');
  await lab.sh(m1, 'musterctl destroy report');
});

test('a full etcd takes writes again by itself, and its quota can be raised', async () => {
  await machines.fillEtcd([m1, m2, m3]);
  await machines.writeUnit(m1, 'later', 'worker', 'Files=later:/opt/later');
  await untilText(() => lab.sh(m1, 'cd /root; musterctl submit later && echo stored'), /stored$/);
  await follow('etcd is full');
});

test('the cluster is backed up, and goes on', async () => {
  await machines.writeUnit(m1, 'site', 'server', 'Files=site:/opt/site\nOnPartition=stop');
  await lab.sh(m1, 'cd /root; musterctl start site');
  const invitation = await lab.sh(m1, 'musterctl token create admin ci');
  await lab.sh(w1, /musterctl login .*/.exec(invitation)?.[0] ?? 'false');
  manual.words.set('age1…', recipient);
  await follow('Save the cluster to a file');
  await machines.handOverBackup(m1, spare);
  await lab.sh(m1, 'cd /root; musterctl destroy old; musterctl start api');
  pids = await pidsOnWorker();
  expect(pids).toMatch(/^[1-9]\d*\s+[1-9]\d*$/);
  epoch = Math.max(...(await Promise.all([m1, m2, m3].map((n) => machines.epochOf(n, 'site')))));
  expect(epoch).toBeGreaterThan(0);
});

test('the backup can be listed, but not restored beside its cluster', async () => {
  await follow('Check a backup file');
  expect(await refusal(spare, `${restore} --yes`)).toContain('the cluster works');
  expect(await refusal(m2, 'musterctl recover --yes')).toContain('the cluster works');
});

test('all servers are lost, and one command makes a new machine the only one', async () => {
  await Promise.all([m1, m2, m3].map((machine) => lab.kill(machine)));
  await follow('Restore the cluster from a file');
  const before = await machines.files(spare);
  expect(await lab.sh(spare, `${restore} --yes`)).toContain(`${machines.at(w1).name} is back`);
  expect(await machines.files(spare)).toBe(before);
  expect(await machines.epochOf(spare, 'site')).toBe(0);
  expect(await lab.sh(w1, 'systemctl show -P MainPID old.service')).toBe('0');
});

test('after accept, units get their files from the backup, and no process is lost', async () => {
  await follow('Accept the restored data');
  await expectSiteWithHigherEpoch(spare);
  await lab.sh(spare, 'musterctl start later');
  expect(await machines.pageOf(w1, 'later')).toContain('later');
  expect(await refusal(w1, 'musterctl leave --yes')).toContain('api.service');
  await follow('Units are unmanaged after a restore');
});

test('the former servers boot, neither lead nor start a unit, and come back by join [nightly]', async () => {
  await Promise.all([lab.boot(m1), lab.boot(m2)]);
  const join = `musterctl join ${machines.at(spare).address}`;
  for (const machine of [m1, m2]) {
    const status = 'systemctl show -P StatusText musterd; musterctl status 2>&1; true';
    await untilText(() => lab.sh(machine, status), new RegExp(join));
    expect(await refusal(machine, 'musterctl accept --yes')).toContain(join);
    const journal = await lab.sh(machine, 'journalctl -qb -u musterd -u site.service -o cat');
    expect(journal).not.toMatch(/leading: placing units|Started site/);
  }
  expect(await lab.sh(spare, 'musterctl token create worker')).toContain(`${join} muster1_`);
  await follow('Bring machines back');
  await lab.sh(w1, `musterctl --cluster ${machines.at(m1).name} list-units`);
  await lab.sh(m2, join);
  await untilText(() => lab.sh(m1, 'musterctl servers'), /3 servers vote, 3 answer/);
});

test('a lost server is replaced, here by one that still has data from before the restore [nightly]', async () => {
  await Promise.all([lab.kill(m2), lab.boot(m3)]);
  const present = 'musterctl list-machines --state present --no-legend | wc -l';
  await untilText(() => lab.sh(m1, present), '3');
  await follow('Replace a lost server or worker', { m3: m2, new: m3 });
});

test('a server with damaged data gets a new copy, and the quota of the others [nightly]', async () => {
  const [etcdEnv, quota] = ['/var/lib/muster/etcd/etcd.env', `ETCD_QUOTA_BACKEND_BYTES=${2 ** 33}`];
  await lab.sh(m1, `echo ${quota} >>${etcdEnv}; systemctl restart muster-etcd`);
  await untilText(() => lab.sh(spare, 'musterctl servers'), /\/8G/);
  await lab.sh(
    m3,
    `systemctl stop muster-etcd
    dd if=/dev/zero of=/var/lib/muster/etcd/data/member/snap/db bs=4k count=4 conv=notrunc
    systemctl start --no-block muster-etcd`,
  );
  await follow("A server's data is damaged");
  expect(await lab.sh(m3, `grep QUOTA ${etcdEnv}`)).toBe(quota);
});

test('a server without a majority recovers, also after the command was killed [nightly]', async () => {
  await machines.writeUnit(m1, 'last', 'worker');
  await lab.sh(m1, 'cd /root; musterctl submit last');
  await Promise.all([lab.kill(m3), lab.kill(spare)]);
  await untilText(() => lab.sh(m1, 'musterctl servers'), /1 answer/);
  await machines.killAt(m1, 'musterctl recover --yes', "applying etcd's log");
  await untilText(() => lab.sh(m1, 'systemctl show -P ActiveState muster-etcd'), /^active/);
  await follow('Recover from one server');
  await lab.sh(m1, 'musterctl accept --yes');
  expect(await lab.sh(m1, 'musterctl list-unit-files')).toContain('last.service');
  await expectSiteWithHigherEpoch(m1);
});

test('the recovered server gets another address, and the worker follows [nightly]', async () => {
  const address = machines.at(m1).address.replace(/\d+$/, '77');
  await lab.changeAddress(m1, address);
  manual.words.set('10.0.0.77', address);
  await follow("A server's address has changed");
  await untilText(() => lab.sh(w1, 'musterctl servers'), new RegExp(`${address} +yes +3`));
});

test('all commands of the manual have run [nightly]', async () => {
  expect(manual.left).toEqual([]);
  expect(await pidsOnWorker()).toBe(pids);
});
