// suite: nightly
// needs: curl etcdctl nft root:trixie
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { longLease } from '@muster/lab/lab';

jest.setTimeout(1_800_000);

const deploysPerHalf = 100;
const previewsPerHalf = 15;
const revisionKiB = 2048;
/** A build needs 512M of free space, so the reserve is larger. The rest is for bundles and caches. */
const reserveMiB = 600;
const roomMiB = 16;

let cluster: Cluster;

/** Each version has a new dependency, which stays in the cache. */
const buildScript = `set -e
head -c 256K /dev/urandom >"$HOME/package-$(cat version)"
mkdir dist
cp version web.pl dist
head -c ${revisionKiB}K /dev/urandom >dist/dependencies
`;

/** systemd keeps the socket open during a restart, and the server finishes its request first. */
const server = `open(my $listener, '+<&=', 3) or die; open(my $file, '/srv/shop/version') or die;
my $version = <$file>; my $stop; $SIG{TERM} = sub { $stop = 1 };
until ($stop) {
  my $ready = ''; vec($ready, 3, 1) = 1;
  next if select($ready, undef, undef, 0.1) < 1;
  accept(my $client, $listener) or next;
  syswrite($client, $version); close($client);
}
`;
const request = 'timeout 20 bash -c "cat </dev/tcp/127.0.0.1/8080"';

const files = {
  '/root/shop/build.sh': buildScript,
  '/root/shop/web.pl': server,
  '/root/shop/units/muster.yaml':
    'project: shop\nbuild: sh build.sh\nunits: { shop.service: launched }\n',
  '/root/shop/units/shop.socket': '[Socket]\nListenStream=8080\n[X-Fleet]\nMinReadySec=0\n',
  '/root/shop/units/shop.service': `[Unit]\nRequires=shop.socket\nAfter=shop.socket\nStartLimitIntervalSec=0
[Service]\nExecStart=/usr/bin/perl /srv/shop/web.pl
[X-Fleet]\nMachineOf=shop.socket\nMinReadySec=0\nFiles=../dist:/srv/shop\n`,
  '/root/wiki/units/muster.yaml': 'project: wiki\n',
  '/root/wiki/units/wiki-web.service':
    '[Service]\nExecStart=/usr/bin/sleep inf\n[X-Fleet]\nMinReadySec=0\nFiles=../page:/srv/page\n',
  '/root/client.sh': `while sleep 0.1; do
    if [ -n "$(${request})" ]; then echo answered; else echo failed; fi
  done >/root/requests`,
};

const sh = (commands: string) => cluster.lab.sh(1, `set -e; cd /root; ${commands}`);
const deploy = (version: number) =>
  sh(`echo ${version} >shop/version; musterctl apply --yes --timeout 60 shop/units`);

async function preview(number: number): Promise<void> {
  await sh(`echo ${number} >wiki/page
    musterctl --as-deployer previews-wiki apply --yes --timeout 60 --env pr${number} wiki/units
    musterctl preview remove --yes pr${number}-wiki`);
}

async function measure() {
  const { lab } = cluster;
  const lines = (text: string): number => text.split('\n').filter(Boolean).length;
  const metrics = ['--unix-socket', await lab.socket(1), 'http://localhost/metrics'];
  return {
    diskKiB: Number(await sh('df -k --output=used /mnt/disk | tail -1')),
    keys: lines(await lab.etcdctl(1, 'get', '--prefix', '--keys-only', '/muster/')),
    units: lines(await sh('systemctl list-units --all --plain --no-legend')),
    metricLines: lines(await lab.net('curl', '-sf', ...metrics)),
  };
}

/** The previews come first, so that both halves end alike. */
async function runHalf(half: number) {
  for (let i = 1; i <= deploysPerHalf; i += 1) {
    await deploy(half * deploysPerHalf + i);
    if (i % 5 === 0 && i / 5 <= previewsPerHalf) await preview(half * previewsPerHalf + i / 5);
  }
  return measure();
}

beforeAll(async () => {
  const env = { ...longLease.env, MUSTER_MACHINE_RESERVE_DISK: `${reserveMiB}M` };
  cluster = await Cluster.up(1, { servers: 1, system: 'trixie', netAdmin: true, env });
  // etcd and its backups stay on the large disk, so that only files and caches are measured.
  await sh(`systemctl stop musterd; mkdir -p /mnt/disk
    mount -t tmpfs -o size=${reserveMiB + roomMiB}M disk /mnt/disk
    mkdir -p -m 700 /var/cache/private /mnt/disk/cache /var/lib/muster/backups
    tar -C /var/lib -c --exclude='muster/etcd/*' --exclude='muster/backups/*' muster | tar -C /mnt/disk -x
    for name in etcd backups; do mount --bind /var/lib/muster/$name /mnt/disk/muster/$name; done
    mount --rbind /mnt/disk/muster /var/lib/muster
    mount --bind /mnt/disk/cache /var/cache/private
    systemctl start musterd`);
  await cluster.settled();
  await putFiles(cluster.lab, 1, files);
  await sh(
    'musterctl preview enable wiki --force --memory 2G --cpus 2 --units 10 --ports 9100-9199',
  );
});
afterAll(() => cluster?.lab.down());

test('200 deploys and 30 previews fit on a disk for about five revisions, and leave nothing', async () => {
  const begun = performance.now();
  await deploy(0);
  await sh('systemd-run --unit client bash /root/client.sh');
  const [first, second] = [await runHalf(0), await runHalf(1)];

  await sh('musterctl rollout undo --yes shop');
  expect(await sh(request)).toBe(`${2 * deploysPerHalf - 1}`);
  await sh('systemctl stop client');
  const results = (await sh('cat requests')).split('\n');
  const failed = results.filter((result) => result !== 'answered').length;
  const expired = Number(await sh('musterctl events | grep -c "has expired"'));
  const seconds = Math.round((performance.now() - begun) / 1000);
  const figures = { first, second, requests: results.length, failed, expired, seconds };
  process.stderr.write(`${JSON.stringify(figures)}\n`);

  expect(results.length).toBeGreaterThan(2 * deploysPerHalf);
  expect(failed).toBe(0);
  expect(expired).toBeGreaterThan(deploysPerHalf);
  // The halves may end one revision apart. A leak of one item for each preview would add 15.
  expect(second.diskKiB).toBeLessThanOrEqual(first.diskKiB + 1.5 * revisionKiB);
  expect(second.keys).toBeLessThanOrEqual(first.keys + 8);
  expect(second.units).toBeLessThanOrEqual(first.units + 2);
  expect(second.metricLines).toBeLessThanOrEqual(first.metricLines);
});
