// lab: 40 s
// needs: rsync packaged-etcd
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

jest.setTimeout(600_000);

const lab = new Lab(testLabName('dsk'));
const test = sequenceIn(lab);
const image = '/var/lib/private/.muster-disk-hog';
let cluster: Cluster;

const ctl = (args: string): Promise<string> => lab.sh(1, `cd /srv && musterctl ${args} 2>&1`);
const run = (unit: string, line: string): Promise<string> =>
  lab.sh(1, `musterctl run ${unit} -- sh -c '${line}'`);

async function apply(name: string, fleet: string, service = ''): Promise<string> {
  await putFiles(lab, 1, {
    [`/srv/${name}/${name}.service`]: `[Service]\nExecStart=sleep infinity\nStateDirectory=${name}
      WorkingDirectory=/var/lib/${name}\nMemoryMax=256M\nCPUQuota=50%\n${service}
      [X-Fleet]\nSticky=yes\nMinReadySec=0\n${fleet}\n`,
  });
  return ctl(`apply --yes --project ${name} ${name}`);
}

async function expectLimit(): Promise<void> {
  expect(await run('hog', 'cat note')).toBe('kept');
  await expect(run('hog', 'head -c 65M /dev/zero >more')).rejects.toThrow('No space left');
  await run('hog', 'rm more');
}

async function reboot(machine: number): Promise<void> {
  await lab.kill(machine);
  await lab.boot(machine);
  await cluster.settled();
}

beforeAll(async () => {
  cluster = await Cluster.up(2, { ...longLease, servers: 1, system: 'host', storage: true }, lab);
  await ctl(`cordon ${cluster.at(2).id}`);
  await ctl('limits set hog --connect any --memory 1G --cpus 1 --units 2 --disk 100M');
});
afterAll(() => lab.down());

test('a unit gets a warning and then ENOSPC, and its neighbour goes on', async () => {
  await apply('hog', 'DiskMax=64M');
  expect(await run('hog', 'ls -A; echo kept >note')).toBe('');
  await run('hog', 'head -c 53M /dev/zero >blob');
  await untilText(() => ctl('status'), /data of hog.service on \S+ is nearly full/);
  expect(await ctl('top --once hog')).toMatch(/ 53(?:\.\d+)?M\/5\d(?:\.\d+)?M$/m);
  await expect(run('hog', 'cat /dev/zero >>blob')).rejects.toThrow('No space left');
  await apply('plain', '');
  await run('plain', 'head -c 70M /dev/zero >blob; rm blob; echo old >note');
  await run('hog', 'rm blob');
});

describe('[nightly]', () => {
  test('a directory with data is refused, and the steps of the message work', async () => {
    await expect(apply('plain', 'DiskMax=32M')).rejects.toThrow('already has data');
    await lab.sh(1, 'systemctl is-active plain');
    await ctl('stop --no-block plain');
    await untilText(() => lab.sh(1, 'systemctl is-active plain || true'), 'inactive');
    await lab.sh(1, 'mv /var/lib/plain /var/lib/plain.old');
    await untilText(() => ctl('load plain && mountpoint /var/lib/plain'), /is a mountpoint/);
    await lab.sh(1, 'cp -a /var/lib/plain.old/. /var/lib/plain; musterctl start plain');
    expect(await run('plain', 'cat note')).toBe('old');
  });

  test('the image moves with the unit', async () => {
    await ctl(`uncordon ${cluster.at(2).id}`);
    await ctl(`move --with-data hog ${cluster.at(2).id}`);
    await expectLimit();
    expect(await lab.sh(1, 'ls -A /var/lib/private')).toMatch(/^hog\.moved-\w+$/);
  });

  test('it outlives a lower size, the option, destroy and a power cut', async () => {
    await apply('hog', 'DiskMax=32M');
    await run('hog', 'head -c 40M /dev/zero >more; rm more');
    await ctl('limits set hog --disk any');
    await ctl('destroy --yes --project hog');
    await apply('hog', '');
    await reboot(2);
    await untilText(() => lab.sh(2, 'systemctl is-active hog'), 'active');
    await expectLimit();
  });

  test('without its image, a unit does not start', async () => {
    await lab.sh(2, 'systemctl stop hog; umount /var/lib/private/hog');
    await expect(lab.sh(2, 'touch /var/lib/private/hog/a')).rejects.toThrow('not permitted');
    await lab.sh(2, `mv ${image} /srv/image; truncate -s 64M ${image}`);
    await reboot(2);
    await untilText(() => ctl('status'), /cannot mount/);
    expect(await cluster.running(['hog.service'])).toEqual([]);
    await lab.sh(2, `mv /srv/image ${image}`);
    await untilText(() => lab.sh(2, 'systemctl is-active hog'), 'active');
    await expectLimit();
  });
});
