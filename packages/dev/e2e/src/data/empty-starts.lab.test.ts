// needs: root:podman
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import type { Cluster } from '@muster/lab/cluster';
import { podmanCluster, putFiles, registry } from '@muster/lab/fixtures/podman-cluster';
import { Lab, testLabName, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

jest.setTimeout(600_000);

const lab = new Lab(testLabName('emp'));
const test = sequenceIn(lab);
let cluster: Cluster;

const files = {
  '/srv/backup.env': 'RESTIC_REPOSITORY=/mnt/shared/all\nRESTIC_PASSWORD=sesame\n',
  '/srv/vault.service': `[Service]
ExecStart=sh -c 'echo start >>/var/lib/vault/starts; exec sleep infinity'
StateDirectory=vault
[X-Fleet]
MinReadySec=0
`,
  '/srv/wiki/muster.yaml': 'project: wiki\n',
  // The rollout starts the database and the migration before the unit with Backup=.
  '/srv/wiki/db.service': `[Service]
ExecStart=sh -c 'touch /var/lib/db/rows; exec sleep infinity'
StateDirectory=db
DynamicUser=yes
[X-Fleet]
Sticky=yes
MinReadySec=0
`,
  '/srv/wiki/migrate.service': `[Service]
Type=oneshot
ExecStart=touch /run/migrated
[X-Fleet]
MachineOf=db.service
Once=yes
`,
  '/srv/wiki/web.service': `[Unit]
After=db.service migrate.service
[Service]
ExecStart=sh -c 'touch /var/lib/web/uploads; exec sleep infinity'
StateDirectory=web
[X-Fleet]
MachineOf=db.service
Sticky=yes
MinReadySec=0
DiskMax=32M
Backup=2099-01-01
BackupStop=no
`,
  '/srv/blog/compose.yaml': `name: blog
volumes: { data: }
services:
  db:
    image: ${registry}/web:1
    entrypoint: [/bin/sh, -c, ': >>/data/rows; trap exit TERM; /bin/busybox sleep 9999 & wait']
    volumes: [data:/data]
    x-muster: { Backup: 2099-01-01, BackupStop: no, MinReadySec: 0 }
  app:
    image: ${registry}/web:1
    entrypoint: [/bin/sh, -c, 'trap exit TERM; /bin/busybox sleep 9999 & wait']
    x-muster: { MinReadySec: 0 }
`,
};

const sh = (command: string): Promise<string> => lab.sh(1, command);
const ctl = (args: string): Promise<string> => sh(`cd /srv && musterctl ${args} 2>&1`);
const untilStatus = (text: RegExp) => untilText(() => ctl('status'), text);
const untilHealthy = () => untilText(() => ctl('status --exit-code >&2 && echo fine'), 'fine');
const rows = () => sh('cat /var/lib/db/rows');

/** Leaves nothing of the project but its snapshots, as in a new cluster. */
async function loseWiki(): Promise<void> {
  await ctl('destroy --yes --project wiki --forget-runs');
  await sh(`cd /var/lib; umount web; chattr -i web
    rm -rf .muster-started .muster-disk-web web db private/db /run/migrated`);
  await lab.etcdctl(1, 'del', '--prefix', '/muster/machine-data/');
}

beforeAll(async () => {
  cluster = await podmanCluster(1, lab, { storage: true });
  await putFiles(lab, 1, files);
  await sh('mkdir /mnt/shared/all');
  await ctl('credential set wiki-backup.env backup.env');
});
afterAll(() => lab.down());

test('a first apply starts beside an empty storage, and waits for a restore beside snapshots', async () => {
  await ctl('apply --yes --timeout 3m wiki');
  expect(await sh('ls /var/lib/.muster-started')).toBe('web.service');
  await sh('echo precious >/var/lib/db/rows');
  await ctl('data backup wiki');
  await loseWiki();

  const applying = ctl('apply --yes --timeout 5m wiki').catch(String);
  await untilStatus(/web.service waits for its data/);
  expect(await ctl('rollout wiki')).toContain('waiting for `musterctl data restore web.service`');
  expect(await sh('ls -d /run/migrated /var/lib/db /var/lib/web 2>/dev/null; true')).toBe('');
  await ctl('data restore --yes wiki');
  expect(await applying).toContain('Project wiki is at revision 1');
  expect(await rows()).toBe('precious');
  await sh('test -e /run/migrated && mountpoint /var/lib/web && systemctl is-active web');
  await untilHealthy();
});

test('a unit without a backup waits for its data, also after a wiped disk, until --empty', async () => {
  const untilStarts = (text: string) => untilText(() => sh('cat /var/lib/vault/starts'), text);
  const untilWaiting = () => untilStatus(/musterctl data restore --empty vault.service/);
  await ctl('start vault.service');
  await untilText(
    () => lab.etcdctl(1, 'get', '--prefix', '/muster/machine-data/'),
    /filled.*vault/,
  );
  await ctl('stop vault');
  await untilText(() => sh('cat /var/lib/.muster-started/vault.service'), /lib\/vault/);
  await sh('mv /var/lib/vault /srv/away');
  await ctl('start --no-block vault');
  await untilWaiting();
  await sh('mv /srv/away /var/lib/vault');
  await untilStarts('start\nstart');

  await ctl('unload vault');
  await sh(`systemctl stop musterd
    rm -r /var/lib/vault /var/lib/.muster-started/vault.service
    systemctl start musterd`);
  await cluster.settled();
  await ctl('start --no-block vault');
  await untilWaiting();
  await sh('test ! -e /var/lib/vault');
  expect(await ctl('data restore --yes --empty vault')).toContain('vault.service is empty');
  await untilStarts('start');
  await untilHealthy();
  await ctl('destroy vault');
});

describe('[nightly]', () => {
  test('no service of a Compose project starts without the volume of one', async () => {
    const file = '/var/lib/containers/storage/volumes/blog_data/_data/rows';
    await ctl('credential set blog-backup.env backup.env');
    await ctl('apply --yes --timeout 3m blog');
    await sh(`echo precious >${file}`);
    await ctl('data backup blog');
    await ctl('destroy --yes --project blog');
    await sh('podman volume rm blog_data');
    await ctl('apply --yes --no-block blog');
    await untilStatus(/blog-db.service waits for its data/);
    expect(await sh('podman ps -aq; podman volume ls -q')).toBe('');
    await ctl('data restore --yes blog');
    await ctl('apply --yes --timeout 3m blog');
    expect(await sh(`cat ${file}`)).toBe('precious');
  });

  test('existing data get a marker, and then boot without the storage', async () => {
    await ctl('data backup wiki');
    await sh('mv /mnt/shared/all /mnt/shared/away; rm -r /var/lib/.muster-started');
    await untilText(() => sh('cat /var/lib/.muster-started/web.service'), /lib\/db.*lib\/web/s);
    await lab.kill(1);
    await lab.boot(1);
    await cluster.settled();
    await untilText(() => sh('systemctl is-active db web'), 'active\nactive');
    expect(await rows()).toBe('precious');
  });

  test('a deleted directory makes the unit wait, until --empty', async () => {
    await sh('rm -r /var/lib/private/db');
    await ctl('restart --no-block db');
    await untilStatus(/web.service waits for its data/);
    await expect(ctl('data backup wiki')).rejects.toThrow('waits for');
    await ctl('data restore --yes --empty wiki');
    await untilText(rows, '');
  });

  test('a directory that systemd has created again is reported', async () => {
    await untilText(() => sh('cat /var/lib/.muster-started/web.service'), /lib\/db/);
    await sh('rm -r /var/lib/private/db; systemctl restart db');
    await untilStatus(/web.service may have started empty/);
  });

  test('accepted data end the problem, and their snapshot is the default', async () => {
    await sh('mv /mnt/shared/away /mnt/shared/all; echo between >/var/lib/db/rows');
    const before = await untilStatus(/musterctl data accept web.service/).then(() =>
      ctl('data backup wiki'),
    );
    const [, between] = /as the snapshot (\w+)/.exec(before) ?? [];
    await untilStatus(/musterctl data restore web.service --snapshot/);
    expect(await ctl('status')).not.toContain(`--snapshot ${between}`);
    await sh('echo precious >/var/lib/db/rows');
    expect(await ctl('data accept --yes wiki')).toMatch(/stay available.*is backed up/s);
    await untilHealthy();
    await sh('echo later >/var/lib/db/rows');
    await ctl('data restore --yes wiki');
    expect(await rows()).toBe('precious');
    expect(await ctl('data list wiki')).toContain(between);
    await untilHealthy();
    await sh('mv /mnt/shared/all /mnt/shared/away');
  });

  test('without the storage, a unit starts with a problem, and its snapshots are not the default', async () => {
    await loseWiki();
    await ctl('apply --yes --timeout 3m wiki');
    await untilStatus(/web.service may have started empty, and may have older snapshots/);
    await sh('mv /mnt/shared/away /mnt/shared/all');
    await ctl('data backup wiki');
    await untilStatus(/although it has older snapshots/);
    await ctl('data restore --yes wiki');
    expect(await rows()).toBe('precious');
    await untilHealthy();
  });
});
