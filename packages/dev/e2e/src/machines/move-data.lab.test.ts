// lab: 30 s
// needs: rsync
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';

jest.setTimeout(600_000);

/** The size of the unit's data in MB. */
const megabytes = Number(process.env['TEST_MOVE_MB'] ?? 4);
const data = '/var/lib/private/db-1';
const lab = new Lab(testLabName('move'));
let cluster: Cluster;
/** The number of the machine that has the unit. */
let pin = 1;
const other = (): number => 3 - pin;

/** The unit confirms each line that it has stored. Each of its starts checks the other files. */
const files = {
  '/srv/db': `cd ${data}; while :; do line=$(date +%s%N); echo $line >>wal/log && echo $line; sleep 0.1; done`,
  '/srv/check': `cd ${data} && cksum blob link sparse | cmp - sums || echo partial >>/srv/partial`,
  '/srv/on-stop': '',
  '/srv/confirmed': '',
  '/srv/partial': '',
  '/srv/db@1.service': `[Service]
ExecStartPre=+/bin/sh /srv/check
ExecStart=/bin/sh /srv/db
ExecStopPost=+/bin/sh /srv/on-stop
StandardOutput=append:/srv/confirmed
StandardError=journal
StateDirectory=db-%i db-%i/wal
DynamicUser=yes
[X-Fleet]
Sticky=yes
MinReadySec=0
`,
  '/srv/job.service': `[Service]
Type=oneshot
ExecStart=/bin/sh -c 'echo ran >>/var/lib/job/log'
StateDirectory=job
LogsDirectory=job
User=daemon
[X-Fleet]
MachineOf=db@1.service
MinReadySec=1h
`,
  '/srv/job.timer': '[Timer]\nOnCalendar=yearly\n[X-Fleet]\nMachineOf=job.service\n',
};

beforeAll(async () => {
  cluster = await Cluster.up(2, longLease, lab);
  for (const machine of [1, 2]) {
    await putFiles(lab, machine, files);
    await lab.sh(
      machine,
      'mkdir -p /var/lib/private; mount -t tmpfs -o mode=700 data /var/lib/private',
    );
  }
  await lab.sh(
    1,
    `set -e; mkdir ${data}; cd ${data}; head -c ${megabytes}MB /dev/urandom >blob
     echo small >file; ln file link; ln -s nowhere dangling; truncate -s 8M sparse
     cksum blob link sparse >sums; cd /srv; musterctl submit db@1.service
     musterctl move db@1 ${cluster.at(1).name}; musterctl start db@1
     musterctl load job.service; musterctl start job.timer; musterctl run job`,
  );
});
afterAll(() => lab.down());

/** Moves the unit to the other machine, and calls `act` once when musterctl prints `step`. */
async function move(step = '', act: (child: ChildProcess) => unknown = () => {}) {
  const endpoint = `unix:${cluster.at(1).socket}`;
  const args = ['move', '--yes', 'db@1', cluster.at(other()).name];
  const child = spawn(process.execPath, ['dist/musterctl.cjs', '--endpoint', endpoint, ...args]);
  let output = '';
  let acted: Promise<unknown> | undefined;
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text) => {
      output += text;
      if (output.includes(step)) acted ??= Promise.resolve(act(child));
    });
  }
  const [status] = await once(child, 'close');
  await acted;
  expect(output).toContain(step);
  return { status, output };
}

/** Makes the source's checksum wait, so that the move cannot pass the point of no return. */
async function holdVerification(): Promise<void> {
  await putFiles(lab, pin, {
    '/usr/local/bin/tar': '#!/bin/sh\nwhile [ -e "$0" ]; do sleep 0.1; done; exec /bin/tar "$@"\n',
  });
  await lab.sh(pin, 'chmod +x /usr/local/bin/tar');
}

const resumeVerification = (): Promise<string> => lab.sh(pin, 'rm /usr/local/bin/tar');

const ended = (status: number, text: string) => ({ status, output: expect.stringContaining(text) });
const mainPid = (): Promise<string> => lab.sh(pin, 'systemctl show -P MainPID db@1');

/**
 * Checks that the units run on their pinned machine with all confirmed lines, and that the move has
 * left nothing.
 */
async function expectWhole(): Promise<void> {
  const confirmed = await lab.sh(other(), 'cat /srv/confirmed');
  const leftovers =
    'cat /srv/partial; find /var/lib /var/lib/private -maxdepth 1 -name ".muster-move*"';
  const lost = await lab.try(
    pin,
    `cat - /srv/confirmed | grep . >/srv/lines; grep -vxFf ${data}/wal/log /srv/lines; ${leftovers}
     systemctl is-active db@1 job.timer; cat /var/lib/job/log; stat -c '%U' /var/lib/job; stat -c %h ${data}/link`,
    `${confirmed}\n`,
  );
  expect(lost.stdout + lost.stderr).toBe('active\nactive\nran\ndaemon\n2\n');
  expect(await lab.sh(other(), `${leftovers}; systemctl is-active db@1 || true`)).toBe('inactive');
  const units = await (await cluster.api()).units();
  expect(units.map(({ name, desiredState }) => `${name} ${desiredState}`)).toEqual([
    'db@1.service launched',
    'job.service loaded',
    'job.timer launched',
  ]);
}

async function expectMoved(): Promise<void> {
  pin = other();
  await expectWhole();
  const old = `set -e; test ! -e ${data}; cd ${data}.moved-*; cksum blob link sparse | cmp - sums`;
  await lab.sh(other(), `${old}; rm -r ${data}.moved-* /var/lib/job.moved-*`);
}

test('a drain names the command, which moves the unit with its followers and ends its runs', async () => {
  const { name } = cluster.at(pin);
  expect(await lab.sh(1, `musterctl drain ${name}`)).toContain('musterctl move UNIT MACHINE');
  const run = lab.musterctl(['run', '--nohup', 'db@1', '--', 'sleep', 'infinity']);
  await untilText(() => lab.sh(pin, 'pgrep -cf "^sleep infinity"'), '1');
  expect(await move()).toEqual(ended(0, `The old data stay in ${name}:${data}.moved-`));
  expect((await run).status).toBe(143);
  await expectMoved();
  await lab.sh(1, `musterctl uncordon ${name}`);
});

test.each([
  ['old data', `mkdir ${data}; echo only >${data}/a`, `rm ${data}/a`, `${data} already has data`],
  ['no rsync', 'mv /usr/bin/rsync /srv', 'mv /srv/rsync /usr/bin', 'rsync is missing'],
  ['a small disk', 'mount -o remount,size=1M /var/lib/private', 'true', 'make room'],
])(
  'a target with %s is refused before anything stops [nightly]',
  async (_, prepare, undo, text) => {
    const before = await mainPid();
    await lab.sh(other(), prepare);
    expect(await move()).toEqual(ended(1, text));
    await lab.sh(other(), undo);
    expect(await mainPid()).toBe(before);
    await expectWhole();
  },
);

test('if the disk fills during the last copy, the unit starts on its old machine [nightly]', async () => {
  await lab.sh(
    other(),
    `mount -o remount,size=${Math.ceil(megabytes * 1.1) + 4}M /var/lib/private`,
  );
  const more = 8 + Math.ceil(megabytes / 5);
  await lab.sh(pin, `echo 'head -c ${more}M /dev/urandom >${data}/more' >/srv/on-stop`);
  expect(await move('Stopping')).toEqual(ended(1, 'No space left on device'));
  await expectWhole();
  await lab.sh(pin, `: >/srv/on-stop; rm ${data}/more`);
  await lab.sh(other(), 'mount -o remount,size=50% /var/lib/private');
});

test('after Ctrl-C the unit starts on its old machine [nightly]', async () => {
  await holdVerification();
  expect(await move('Verifying', (child) => child.kill('SIGINT'))).toEqual(ended(130, 'again'));
  await resumeVerification();
  await expectWhole();
});

test('the move gives up if somebody starts the unit meanwhile [nightly]', async () => {
  const start = async (): Promise<void> => {
    await lab.musterctl(['start', 'db@1']);
    await resumeVerification();
  };
  await holdVerification();
  expect(await move('Verifying', start)).toEqual(ended(1, 'again'));
  await expectWhole();
});

test.each([
  ['Copying /', '[nightly]'],
  ['Stopping', ''],
  ['Copying the last', '[nightly]'],
  ['Verifying', '[nightly]'],
  ['Moving', '[nightly]'],
  ['Starting', '[nightly]'],
])('the cluster finishes a move whose musterctl is killed at "%s" %s', async (step) => {
  await move(step, (child) => child.kill('SIGKILL'));
  await untilText(() => lab.sh(1, 'musterctl data status'), /db@1.service .* done/);
  await cluster.wait(['db@1.service', 'job.timer'], { until: 'launched' });
  await expectMoved();
});

test('a change that keeps the size and time of a file is copied too, also after a hangup [nightly]', async () => {
  const change = `cd ${data}; touch -r file /srv/time; echo other >file; touch -r /srv/time file`;
  await lab.sh(pin, `echo '${change}; cksum blob link sparse >sums' >/srv/on-stop`);
  const hangUp = (child: ChildProcess) => child.kill('SIGHUP');
  expect(await move('Stopping', hangUp)).toEqual(ended(0, 'Comparing the content'));
  await expectMoved();
  expect(await lab.sh(pin, `cat ${data}/file`)).toBe('other');
});

test('holes are not sent, a hard link may be replaced, and the logs that stay are named [nightly]', async () => {
  await lab.sh(pin, `cd ${data}; truncate -s 100M image; echo old >a; ln a b`);
  await lab.sh(pin, `echo 'cd ${data}; rm b; echo newer >b' >/srv/on-stop`);
  const counter = `awk '$1 == "eth0:" { print $2 }' /proc/net/dev`;
  const before = Number(await lab.sh(other(), counter));
  const { status, output } = await move();
  expect({ status, output }).toEqual(ended(0, 'LogsDirectory=job of job.service is not copied'));
  expect(output).toContain('with their holes');
  expect(Number(await lab.sh(other(), counter)) - before).toBeLessThan((megabytes + 20) * 1e6);
  await expectMoved();
  expect(await lab.sh(pin, `cat ${data}/a ${data}/b`)).toBe('old\nnewer');
});
