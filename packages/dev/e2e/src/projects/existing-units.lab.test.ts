// lab: 30 s
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

jest.setTimeout(400_000);

const lab = new Lab(testLabName('exu'));
/** One machine without muster, on which systemd shows what the files mean. */
const reference = new Lab(testLabName('exr'));
const test = sequenceIn(lab);
const machines = [1, 2, 3];
let cluster: Cluster;

const daemon = '[Service]\nExecStart=/bin/sleep infinity\n';
const job = '[Service]\nType=oneshot\nExecStart=/bin/sh -c "echo %n >>/var/lib/ran"\n';
const timer = '[Timer]\nOnCalendar=2099-01-01\n';
const wantedBy = (target: string): string => `[Install]\nWantedBy=${target}.target\n`;
const mount = (path: string): string => `[Mount]\nWhat=tmpfs\nWhere=${path}\nType=tmpfs\n`;
/** It fails, and is not restarted, if it starts before its mount. */
const writer = (path: string): string =>
  `[Unit]\nRequiresMountsFor=${path}\n${daemon}ExecStartPre=/bin/mountpoint ${path}\n`;

const folders = {
  media: {
    'recorder.service': `${writer('/mnt/nas')}Slice=media.slice\nStateDirectory=recorder\n${wantedBy('multi-user')}`,
    'mnt-nas.mount': mount('/mnt/nas'),
    'media.slice': '[Slice]\nTasksMax=17\n',
    'linked.service': `[Unit]\nWants=cache@a.service\n${daemon}`,
    'cache@.service': daemon,
    'disabled.service': daemon,
  },
  jobs: {
    'backup@.service': `[Unit]\nOnFailure=alert@%i.service\n${job}ExecStart=/bin/false\n`,
    'backup@.timer': timer + wantedBy('timers'),
    'alert@.service': job,
    'nightly.timer': `${timer}Unit=nightly.target\n${wantedBy('timers')}`,
    'nightly.target': '[Unit]\nStopWhenUnneeded=yes\n',
    'report.service': job,
    'restore.service': job,
  },
  camera: {
    'camera.service': writer('/mnt/clips') + wantedBy('multi-user'),
    'mnt-clips.mount': mount('/mnt/clips'),
  },
};
const makeLinks = `cd /root; mkdir media/multi-user.target.wants jobs/nightly.target.wants
  ln -s /etc/systemd/system/linked.service media/multi-user.target.wants
  ln -s ../report.service jobs/nightly.target.wants
  ln -s backup@.timer jobs/backup@photos.timer`;

const files = Object.entries(folders).flatMap(([folder, units]) =>
  Object.entries(units).map(([name, text]): [string, string] => [`/root/${folder}/${name}`, text]),
);
const patterns = Object.values(folders)
  .flatMap(Object.keys)
  .map((name) => `'${name.replace('@', '@*')}'`);

async function copyFolders(to: Lab): Promise<void> {
  await putFiles(to, 1, Object.fromEntries(files));
  await to.sh(1, `set -e; ${makeLinks}`);
}

async function activeOn(where: Lab, machine: number): Promise<string[]> {
  const list = `systemctl list-units --state=active --plain --no-legend ${patterns.join(' ')}`;
  return (await where.sh(machine, list)).match(/^\S+/gm) ?? [];
}

async function machineOf(unit: string): Promise<number> {
  return cluster.waitForActive(unit, machines, 60_000, 1);
}

const jobsRunOn = (machine: number) => lab.sh(machine, 'touch /var/lib/ran; cat /var/lib/ran');
const allJobsRun = async () => (await Promise.all(machines.map(jobsRunOn))).join('');

let expected: string[];

async function untilLikeReference(): Promise<void> {
  const active = async (): Promise<string> => {
    const lists = await Promise.all(machines.map((machine) => activeOn(lab, machine)));
    return lists.flat().sort().join(' ');
  };
  await untilText(active, expected.join(' '), 60_000);
}

async function bootReference(): Promise<string[]> {
  await reference.up(1, { etcd: 0 });
  await copyFolders(reference);
  const enabled = 'recorder.service backup@photos.timer nightly.timer camera.service';
  await reference.sh(
    1,
    `cp -a /root/media/* /root/jobs/* /root/camera/* /etc/systemd/system && systemctl enable ${enabled}`,
  );
  await reference.kill(1);
  await reference.boot(1);
  await reference.try(1, 'systemctl is-system-running --wait');
  return (await activeOn(reference, 1)).sort();
}

beforeAll(async () => {
  [cluster, expected] = await Promise.all([Cluster.up(3, longLease, lab), bootReference()]);
});
afterAll(() => Promise.all([lab.down(), reference.down()]));

test('after new and apply, the same units are active as after enable and a boot', async () => {
  await copyFolders(lab);
  await lab.sh(
    1,
    `set -e; for folder in media jobs camera; do cd /root/$folder; musterctl new; done
    rm camera-together.target
    for folder in media jobs camera; do musterctl apply --yes /root/$folder; done`,
  );

  expect(expected).toHaveLength(9);
  await untilLikeReference();
  expect(await allJobsRun()).toBe('');
});

test('the service runs in its slice, which has its limit', async () => {
  const show =
    'systemctl show --value -p ControlGroup recorder; systemctl show --value -p TasksMax media.slice';
  expect(await lab.sh(await machineOf('recorder.service'), show)).toMatch(
    /\/media\.slice\/recorder\.service\n17$/,
  );
});

test('the timers find their jobs, and a failed job its handler', async () => {
  const machine = await machineOf('nightly.timer');
  const fire = (unit: string) =>
    lab.try(machine, `systemctl start $(systemctl show --value -p Unit ${unit})`);

  await fire('nightly.timer');
  await untilText(allJobsRun, 'report.service');
  await fire('backup@photos.timer');
  await untilText(allJobsRun, 'report.service\nbackup@photos.service\nalert@photos.service');
  await lab.sh(machine, 'rm /var/lib/ran; systemctl reset-failed');
});

test('without Sticky=, a drain moves the service, which waits for its mount [nightly]', async () => {
  const from = await machineOf('camera.service');
  const { name } = cluster.at(from);
  await lab.sh(1, `musterctl drain --yes ${name}`);

  const others = machines.filter((machine) => machine !== from);
  const to = await cluster.waitForActive('camera.service', others, 60_000, 1);
  expect(await lab.sh(to, 'journalctl -u camera -o cat')).not.toContain('not a mountpoint');
  await lab.sh(1, `musterctl uncordon ${name}`);
  await untilLikeReference();
});

test('after a rolling reboot, the same units are active, beside their data [nightly]', async () => {
  const home = await machineOf('recorder.service');
  await lab.sh(home, 'echo kept >/var/lib/recorder/data');
  const bootIds = () =>
    Promise.all(machines.map((machine) => lab.sh(machine, 'cat /proc/sys/kernel/random/boot_id')));
  const before = await bootIds();

  const names = machines.map((machine) => cluster.at(machine).name).join(' ');
  await lab.sh(1, `musterctl updates set settle=2s && musterctl reboot --yes --no-block ${names}`);
  const oldBoots = async () => (await bootIds()).filter((id) => before.includes(id)).join();
  await untilText(oldBoots, '', 240_000);
  await cluster.settled();

  await untilLikeReference();
  expect(await machineOf('recorder.service')).toBe(home);
  expect(await lab.sh(home, 'cat /var/lib/recorder/data')).toBe('kept');
  expect(await allJobsRun()).toBe('');
});
