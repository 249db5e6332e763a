// lab: 400 s, busy
// needs: curl etcdctl deb root:trixie release:6898ae91a
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { copyFile } from 'node:fs/promises';
import { Cluster, sleeper } from '@muster/lab/cluster';
import type { Running } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import {
  buildOf,
  currentBuild,
  makeLeader,
  previousCommit,
  runningBuild,
} from '@muster/lab/releases';
import { SharedFile } from '@muster/lab/shared-file';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { identity, recipient } from '../install/restore-lab.ts';
import {
  etcdOn,
  storedFormat,
  untilPresent,
  untilUpgradeIsFinished,
  upgradeWaitsFor,
} from './stored-format.ts';

// 0.7.0 sets up a cluster with files, routes, limits and a job. The machines are then upgraded one
// after the other.

jest.setTimeout(600_000);

const lab = new Lab();
const test = sequenceIn(lab);

/** In the mixed cluster, each rack has an old and a new machine. */
const [oldServer, newServer, otherOldServer, newWorker] = [1, 2, 3, 4];
const servers = [oldServer, newServer, otherOldServer];
const ingressMachines = [oldServer, newServer];
const services = ['proxy', 'web@1', 'web@2', 'team-app@1', 'team-app@2'].map((n) => `${n}.service`);

const etcd = etcdOn(lab, newServer);
const builds = { old: '', new: currentBuild };
const current = { version: 1, password: 1 };
let cluster: Cluster;
/** Has a line for each run of the job. */
let jobRuns: SharedFile;

const musterctl = (machine: number, args: string): Promise<string> =>
  lab.sh(machine, `musterctl ${args}`);

const webServer = (version: number): string => `const fs = require('node:fs');
const password = fs.readFileSync(process.env.CREDENTIALS_DIRECTORY + '/password');
require('node:http').createServer((_, response) => response.end('v${version} ' + password))
  .listen(process.env.PORT);
`;

/** Writes both projects to a machine: `shop` is an ordinary one, and `team` has limits. */
function writeProjects(machine: number, teamInstances = 2): Promise<void> {
  return putFiles(lab, machine, {
    '/srv/shop/muster.yaml': 'project: shop\nunits:\n  web@: 2\n',
    '/srv/shop/app/web.cjs': webServer(current.version),
    '/srv/shop/web@.service': `[Service]
ExecStart=node /opt/app/web.cjs
LoadCredential=password
[X-Fleet]
Files=app:/opt/app
Ports=auto
Route=shop.test
Check=/
MachineMetadata=rack=r2
Conflicts=web@*.service
MinReadySec=0
DrainSec=0
`,
    '/srv/shop/migrate.service': `[Service]
Type=oneshot
ExecStart=sh -c 'echo ran >>${SharedFile.path}'
[X-Fleet]
Once=yes
MachineID=${cluster.at(newWorker).id}
`,
    '/srv/team/muster.yaml': `project: team\nunits:\n  team-app@: ${teamInstances}\n`,
    '/srv/team/data/version': `v${current.version}`,
    '/srv/team/team-app@.service': `[Service]
ExecStart=/bin/sleep infinity
MemoryMax=64M
CPUQuota=10%
[X-Fleet]
Files=data:/srv/team-data
Conflicts=team-app@*.service
MinReadySec=0
`,
  });
}

async function deploy(machine: number): Promise<void> {
  await writeProjects(machine);
  for (const project of ['shop', 'team']) await musterctl(machine, `apply --yes /srv/${project}`);
}

/** Writes a folder to which muster adds what its units imply: see `implied-units.ts`. */
function writePlainUnits(machine: number): Promise<void> {
  const pin = `[X-Fleet]\nMachineID=${cluster.at(newWorker).id}\n`;
  const job = '[Service]\nType=oneshot\nExecStart=/bin/true\n';
  return putFiles(lab, machine, {
    '/srv/home/muster.yaml': 'project: home\nunits:\n  restore: loaded\n',
    '/srv/home/mnt-nas.mount': `[Mount]\nWhat=tmpfs\nType=tmpfs\nWhere=/mnt/nas\n${pin}`,
    '/srv/home/index.service': `[Unit]
RequiresMountsFor=/mnt/nas
OnFailure=page.service
${job}[Install]
WantedBy=multi-user.target
${pin}`,
    '/srv/home/page.service': job + pin,
    '/srv/home/restore.service': job,
  });
}

function setPassword(machine: number): Promise<string> {
  return lab.sh(machine, `printf p${current.password} | musterctl credential set password`);
}

/** Expects the current version in all instances, and that the job has run only once. */
async function expectCurrentVersion(): Promise<void> {
  const page = `v${current.version} p${current.password}`;
  for (const machine of ingressMachines) {
    const resolve = `shop.test:443:${cluster.at(machine).address}`;
    const curl = ['curl', '-qksS', '--noproxy', '*', '--resolve', resolve, 'https://shop.test/'];
    // The proxy takes the two instances in turn.
    await untilText(async () => (await lab.net(...curl)) + (await lab.net(...curl)), page + page);
  }
  const confined = await cluster.running(['team-app@1.service', 'team-app@2.service']);
  expect(confined.map(({ machine }) => machine)).toEqual([oldServer, newServer]);
  for (const { machine, mainPid } of confined) {
    const seen = await lab.sh(
      machine,
      `cd /proc/${mainPid}; cat cgroup root/srv/team-data/version`,
    );
    expect(seen).toContain('/confined-team.slice/');
    expect(seen).toMatch(new RegExp(`^v${current.version}$`, 'm'));
  }
  expect(await jobRuns.lines()).toEqual(['ran']);
}

/** Returns the processes of all services, after each of these agents has looked at all its units. */
async function processes(...machines: readonly number[]): Promise<readonly Running[]> {
  for (const machine of machines) {
    await cluster.launch([sleeper('probe.service', `MachineID=${cluster.at(machine).id}`)]);
    await cluster.destroy(['probe.service']);
  }
  return cluster.running(services);
}

/** Installs a version on machines, and expects that only their musterd is restarted. */
async function install(version: 'old' | 'new', ...machines: readonly number[]): Promise<void> {
  const before = await processes();
  expect(before).toHaveLength(services.length + ingressMachines.length - 1);
  for (const machine of machines) {
    const musterd = (): Promise<string> => lab.sh(machine, 'systemctl show -P MainPID musterd');
    const earlier = { pid: await musterd(), build: await runningBuild(lab, machine) };
    await lab.sh(machine, `dpkg --install ${builds[version]}/muster.deb`);
    await cluster.settled();
    expect(await musterd()).not.toBe(earlier.pid);
    expect(await runningBuild(lab, machine)).not.toBe(earlier.build);
  }
  expect(await processes(...machines)).toEqual(before);
  await expectCurrentVersion();
}

/** Copies a file to the worker's /root. */
async function handToWorker(from: number, path: string, name: string): Promise<void> {
  const rootOf = async (machine: number) => `/proc/${(await lab.machine(machine)).pid}/root`;
  await copyFile((await rootOf(from)) + path, `${await rootOf(newWorker)}/root/${name}`);
}

/** Waits until the upgrade waits for exactly these machines. */
function untilItWaitsFor(...machines: readonly number[]): Promise<string> {
  const names = machines.map((each) => cluster.at(each).name).join(', ');
  return untilText(() => upgradeWaitsFor(lab, newServer), `machines: the new musterd on ${names}`);
}

afterAll(() => lab.down());

test('the release runs a shop behind a route, a job, and a project with limits', async () => {
  builds.old = await buildOf(previousCommit, '--deb');
  await lab.package();
  const options = { servers: 3, dist: builds.old, binds: Object.values(builds), ...longLease };
  cluster = await Cluster.up(4, { ...options, system: 'trixie' }, lab);
  jobRuns = await SharedFile.create(lab);
  await lab.sh(
    oldServer,
    `cd /srv; sed 's/^Global=true/&\\nMachineMetadata=rack=r1/' /usr/share/muster/proxy.service >proxy.service
    musterctl start proxy.service`,
  );
  await musterctl(oldServer, 'limits set team --memory 1G --cpus 1 --units 2 --machines rack=r1');
  await setPassword(oldServer);
  await deploy(oldServer);
  await writePlainUnits(oldServer);
  await musterctl(oldServer, 'apply --yes /srv/home');
  await expectCurrentVersion();
});

test('the upgrade of a server and a worker restarts no unit and repeats no job', async () => {
  await install('new', newServer, newWorker);
  const sumOn = (machine: number): Promise<string> => lab.sh(machine, 'cksum </usr/bin/musterd');
  expect(await runningBuild(lab, newServer)).toBe(await sumOn(newServer));
  expect(await sumOn(newWorker)).toBe(await sumOn(newServer));
  expect(await sumOn(newServer)).not.toBe(await sumOn(oldServer));
});

test('a folder of plain units gets an empty plan', async () => {
  await writePlainUnits(newServer);
  expect(await lab.try(newServer, 'musterctl plan --exit-code /srv/home')).toMatchObject({
    status: 0,
  });
});

for (const [leads, leader, asked] of [
  ['old', oldServer, newServer],
  ['new', newServer, oldServer],
] as const) {
  test(`while the ${leads} version leads, the other one deploys files and a credential, and enforces the quota`, async () => {
    await makeLeader(cluster, leader, servers);
    current.version += 1;
    await deploy(asked);
    await expectCurrentVersion();
    current.password += 1;
    await setPassword(asked);
    await expectCurrentVersion();
    await writeProjects(asked, 3);
    const refused = await lab.try(asked, 'musterctl apply --yes /srv/team');
    expect(refused).toMatchObject({ status: 1, stderr: expect.stringContaining('quota') });
  });
}

test('each version can read a backup of the other', async () => {
  for (const [from, to] of [
    [oldServer, newServer],
    [newServer, oldServer],
  ] as const) {
    await musterctl(from, 'backup /var/lib/muster/own.backup');
    await lab.net('cp', `${lab.stateOf(from)}/own.backup`, `${lab.stateOf(to)}/other.backup`);
    const listed = await musterctl(to, 'restore /var/lib/muster/other.backup --dry-run');
    expect(listed).toMatch(/Files: [1-9]\d* uploads/);
  }
  // An encrypted backup is a plain one inside age, so its restore below covers both kinds.
  await musterctl(oldServer, `backup /var/lib/muster/own.age --recipient ${recipient}`);
  await lab.net('cp', `${lab.stateOf(oldServer)}/own.age`, `${lab.stateOf(newServer)}/other.age`);
  await lab.sh(newServer, `echo ${identity} >/root/key.txt`);
});

test('before the last machine is upgraded, another one can go back, and no unit restarts', async () => {
  await install('new', otherOldServer);
  await untilItWaitsFor(oldServer);
  await install('old', otherOldServer);
  await untilItWaitsFor(oldServer, otherOldServer);
  expect(await (await cluster.api(otherOldServer)).cluster()).toMatchObject({ corrupt: [] });
});

test('a machine that is off holds the upgrade up, and status names it', async () => {
  await lab.kill(otherOldServer);
  await lab.sh(oldServer, `dpkg --install ${builds.new}/muster.deb`);
  await untilPresent(
    etcd,
    [oldServer, newServer, newWorker].map((each) => cluster.at(each)),
  );
  await cluster.settled([otherOldServer]);

  const text = `the new musterd on ${cluster.at(otherOldServer).name}`;
  expect(await upgradeWaitsFor(lab, newServer)).toBe(`machines: ${text}`);
  expect(await musterctl(newServer, 'status')).toContain(
    `The upgrade of muster waits for ${text}.`,
  );
  expect(await lab.try(newServer, 'musterctl cluster finish-upgrade')).toMatchObject({
    stderr: expect.stringContaining(text),
  });
  expect(await storedFormat(etcd)).toBe(1);

  await lab.boot(otherOldServer);
  await cluster.settled();
  await cluster.wait(services, { until: 'launched' });
  await expectCurrentVersion();
});

test('after the last machine, the leader keeps a backup and raises the format', async () => {
  const before = await processes();
  await install('new', otherOldServer);
  await untilUpgradeIsFinished(etcd);
  expect(await upgradeWaitsFor(lab, newServer)).toBe('');
  expect(await processes(...servers, newWorker)).toEqual(before);
  await expectCurrentVersion();

  const leader = await cluster.settled();
  const kept = await lab.sh(leader, 'ls /var/lib/muster/backups/*-before-upgrade.backup');
  await handToWorker(leader, kept, 'before.backup');
  await musterctl(leader, 'backup /root/after.backup');
  await handToWorker(leader, '/root/after.backup', 'after.backup');
});

test('the new version restores an encrypted backup of the old one, whole and without a restart, and raises its format only after accept', async () => {
  const stored = (): Promise<string> =>
    lab.sh(
      newServer,
      `set -e; musterctl list-unit-files --fields=unit,hash,dstate,target; musterctl limits
      musterctl credential list --fields=name,bytes; musterctl rollout history shop -o json`,
    );
  const before = { stored: await stored(), processes: await processes() };
  await musterctl(
    newServer,
    'restore /var/lib/muster/other.age --identity /root/key.txt --force --yes',
  );
  for (const machine of [oldServer, otherOldServer]) {
    await untilText(
      () => lab.sh(machine, 'systemctl show -P StatusText musterd'),
      /musterctl join/,
    );
    await musterctl(machine, `join ${cluster.at(newServer).address}`);
  }
  await untilText(() => upgradeWaitsFor(lab, newServer), /^restore: .*$/);
  expect(await storedFormat(etcd)).toBe(1);

  await musterctl(newServer, 'accept --yes');
  await cluster.settled();
  await untilUpgradeIsFinished(etcd);
  const after = { processes: await processes(...servers, newWorker), stored: await stored() };
  expect(after).toEqual(before);
  await expectCurrentVersion();
});

test('0.7.0 can no longer join', async () => {
  await lab.sh(newWorker, `musterctl leave --yes && dpkg --install ${builds.old}/muster.deb`);
  const [join = ''] =
    /musterctl join .*/.exec(await musterctl(newServer, 'token create worker 2>&1')) ?? [];
  expect(await lab.try(newWorker, join)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('too old for this cluster'),
  });
  expect(await lab.sh(newWorker, 'ls /var/lib/muster')).not.toContain('membership.json');
});

test('0.7.0 reads the backup that the leader has kept, and refuses a later one', async () => {
  expect(await musterctl(newWorker, 'restore /root/before.backup --dry-run')).toMatch(
    /Units: +[1-9]/,
  );
  expect(await lab.try(newWorker, 'musterctl restore /root/after.backup --dry-run')).toMatchObject({
    stderr: expect.stringContaining('has format 2, and this muster reads only format 1'),
  });
});
