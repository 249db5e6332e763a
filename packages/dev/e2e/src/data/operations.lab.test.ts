// suite: nightly
// lab: 200 s
// needs: root:podman commit:6898ae91a
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, testLabName, untilText } from '@muster/lab/lab';
import { buildOf, currentBuild, makeLeader, previousCommit } from '@muster/lab/releases';
import { sequenceIn } from '@muster/lab/testing/sequence';

jest.setTimeout(600_000);

const lab = new Lab(testLabName('dop'));
const test = sequenceIn(lab);
let cluster: Cluster;
/** The directory with the programs of 0.7.0. */
let release: string;
/** The data are on machine 1 or 2. Machine 3 only leads. */
let pin = 1;
const other = (): number => 3 - pin;

const files = {
  '/srv/backup.env': 'RESTIC_REPOSITORY=/mnt/shared\nRESTIC_PASSWORD=sesame\n',
  '/srv/shop/muster.yaml': 'project: shop\n',
  '/srv/shop/db.service': `[Service]
ExecStart=sleep infinity
ExecStopPost=sh -c 'while test -e /srv/hold; do sleep 0.1; done'
StateDirectory=db
[X-Fleet]
Sticky=yes
MinReadySec=0
Backup=2099-01-01
`,
};

const ctl = (args: string): Promise<string> => lab.sh(1, `cd /srv && musterctl ${args} 2>&1`);
const move = (): string => `move --with-data db ${cluster.at(other()).name}`;
const plainMove = (): string => `move db ${cluster.at(other()).name}`;
const restore = 'data restore --yes db';

/** Runs the musterctl of a build, and kills it when it prints `killAt`. */
async function run(build: string, args: string, killAt?: string) {
  const endpoint = ['--endpoint', `unix:${cluster.at(1).socket}`];
  const child = spawn(process.execPath, [
    `${build}/musterctl.cjs`,
    ...endpoint,
    ...args.split(' '),
  ]);
  let errors = '';
  child.stderr.on('data', (text) => {
    errors += text;
    if (killAt !== undefined && errors.includes(killAt)) child.kill('SIGKILL');
  });
  const [status] = await once(child, 'close');
  expect(errors).toContain(killAt ?? '');
  return { status, errors };
}

/** Has the cluster begin an operation, and calls `act` while the unit's stop is held up. */
async function whileStopping(args: string, act: () => Promise<unknown>): Promise<void> {
  await lab.sh(pin, 'touch /srv/hold');
  await run(currentBuild, args, 'Stopping');
  await untilText(() => ctl('status'), /It waits: db.service is not/);
  await act();
  await lab.sh(pin, 'rm /srv/hold');
}

async function expectWholeOn(machine: number): Promise<void> {
  pin = machine;
  await cluster.wait(['db.service', 'db-backup.timer'], { until: 'launched' });
  expect(await lab.sh(pin, 'systemctl is-active db; cat /var/lib/db/note')).toBe('active\nsaved');
  const units = await (await cluster.api()).units();
  expect(units.map(({ name }) => name).filter((name) => !name.startsWith('db'))).toEqual([]);
  expect(await ctl('status')).not.toContain('unfinished');
}

/** The leader cannot call machine 1 without its TCP listener, so musterctl then does the work. */
async function setTcpListener(state: 'on' | 'off'): Promise<void> {
  const edit = state === 'on' ? '/tcp:/s/^#//' : '/tcp:/s/^/#/';
  await lab.sh(1, `sed -i '${edit}' /etc/muster/musterd.yaml && systemctl restart musterd`);
  await makeLeader(cluster, 3, [1, 2, 3]);
}

/** Lets the musterctl of 0.7.0 begin the work itself, and kills it. */
async function leaveUnfinished(args: string, killAt: string): Promise<void> {
  await setTcpListener('off');
  expect((await run(release, args, killAt)).errors).toContain('keep musterctl running');
  await setTcpListener('on');
}

const damage = (): Promise<string> => lab.sh(pin, 'echo damaged >/var/lib/db/note');
const untilStatus = (how: string) => untilText(() => ctl('data status'), new RegExp(how));

beforeAll(async () => {
  release = await buildOf(previousCommit);
  cluster = await Cluster.up(3, { system: 'podman', storage: true }, lab);
  await putFiles(lab, 1, files);
  for (const machine of [2, 3]) await ctl(`cordon ${cluster.at(machine).id}`);
  await ctl('credential set shop-backup.env backup.env');
  await ctl('apply --yes shop');
  await ctl(`uncordon ${cluster.at(2).id}`);
  await lab.sh(1, 'echo saved >/var/lib/db/note');
  await ctl('data backup db');
});
afterAll(() => lab.down());

describe('with 0.7.0', () => {
  test('its musterctl still moves and restores', async () => {
    expect(await run(release, move())).toMatchObject({ status: 0 });
    await expectWholeOn(other());
    await damage();
    expect(await run(release, restore)).toMatchObject({ status: 0 });
    await expectWholeOn(pin);
  });

  test('the cluster finishes what its musterctl has left', async () => {
    await leaveUnfinished(move(), 'Verifying');
    expect(await ctl(plainMove())).not.toContain('keep musterctl running');
    await expectWholeOn(other());
    await leaveUnfinished(`${restore} --empty`, 'The old data');
    await expect(ctl(restore)).rejects.toThrow('an empty start is unfinished');
    const [{ id }] = JSON.parse(await ctl('data list db -o json'));
    await ctl(`${restore} --snapshot ${id}`);
    await expectWholeOn(pin);
  });

  test('musterctl does the work without a TCP listener, and each release finishes that of the other', async () => {
    await setTcpListener('off');
    expect((await run(currentBuild, move(), 'Verifying')).errors).toContain(
      'keep musterctl running',
    );
    expect(await run(release, move())).toMatchObject({ status: 0 });
    await expectWholeOn(other());
    await run(release, move(), 'Verifying');
    await ctl(move());
    await expectWholeOn(other());
    await damage();
    await run(currentBuild, restore, 'The old data');
    expect(await ctl(restore)).toContain('keep musterctl running');
    await expectWholeOn(pin);
    await setTcpListener('on');
  });
});

describe('interruptions', () => {
  test('a move keeps other commands away, and can be canceled without its musterctl', async () => {
    await whileStopping(move(), async () => {
      const refusal = 'a move of its data is unfinished';
      expect((await run(release, restore)).errors).toContain(refusal);
      await expect(ctl(`move --without-data db ${cluster.at(other()).name}`)).rejects.toThrow(
        refusal,
      );
      expect(await ctl('data cancel db')).toContain('is canceled');
    });
    await expectWholeOn(pin);
    expect(await lab.sh(other(), 'ls -A /var/lib')).not.toContain('.muster-move');
  });

  test('a restore goes on after a restart of the leader, and the same command follows it', async () => {
    await damage();
    let following = Promise.resolve('');
    await whileStopping(restore, async () => {
      await expect(ctl('data cancel db')).rejects.toThrow('too late');
      following = lab.sh(1, 'musterctl data restore db >/srv/log 2>&1 && cat /srv/log');
      await untilText(() => lab.sh(1, 'cat /srv/log'), /Stopping/);
      await lab.sh(await cluster.settled(), 'systemctl restart musterd');
      await cluster.settled();
    });
    expect(await following).toContain('db.service is restored');
    await expectWholeOn(pin);
  });

  test('a move goes on after a power cut of the leader', async () => {
    await makeLeader(cluster, 3, [1, 2, 3]);
    await whileStopping(move(), () => lab.kill(3));
    await untilStatus('done');
    await expectWholeOn(other());
    await lab.boot(3);
    await cluster.settled();
  });

  test('the unit starts on its old machine after a power cut of the new one', async () => {
    if (pin === 2) await ctl(move());
    pin = 1;
    await whileStopping(move(), () => lab.kill(2));
    await untilStatus('failed');
    await expectWholeOn(1);
    await lab.boot(2);
    await cluster.settled();
  });
});

test("a move of 1 GB costs no lease, and musterd's memory does not grow with the data", async () => {
  await makeLeader(cluster, 3, [1, 2, 3]);
  // etcd also has unused leases from the earlier restarts of musterd, which expire meanwhile.
  const leasesOf = async (...keys: string[]): Promise<string[]> =>
    (await lab.etcdctl(1, 'get', '--write-out=fields', ...keys)).match(/^"Lease" : [1-9]\d*/gm) ??
    [];
  const leases = async () => [
    ...(await leasesOf('--prefix', '/muster/machine/')),
    ...(await leasesOf('/muster/leader')),
  ];
  const peakMb = async (machine: number): Promise<number> => {
    const status = '/proc/$(systemctl show -P MainPID musterd)/status';
    return Number(await lab.sh(machine, `awk '/VmHWM/ { print int($2 / 1024) }' ${status}`));
  };
  const moveAndMeasure = async (megabytes: number): Promise<number[]> => {
    await lab.sh(pin, `head -c ${megabytes}MB /dev/urandom >/var/lib/db/blob`);
    await ctl(move());
    await expectWholeOn(other());
    await lab.sh(other(), 'rm -r /var/lib/db.moved-*');
    return Promise.all([1, 2, 3].map(peakMb));
  };
  const before = await leases();
  expect(before).toHaveLength(4);
  const small = await moveAndMeasure(200);
  const [large] = await Promise.all([
    moveAndMeasure(1000),
    untilStatus(String.raw`Copying .*: [\d.]+M`),
  ]);
  process.stderr.write(
    `peak memory in MB: ${small.join(' ')} after 200 MB, ${large.join(' ')} after 1 GB\n`,
  );
  expect(await leases()).toEqual(before);
  for (const [index, mb] of large.entries()) expect(mb - (small[index] ?? 0)).toBeLessThan(50);
});
