// suite: nightly
// lab: 105 s
// needs: root:podman
import type { Cluster } from '@muster/lab/cluster';
import { podmanCluster, putFiles, registry } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';

jest.setTimeout(600_000);

const lab = new Lab(testLabName('dsg'));
let cluster: Cluster;

const ctl = (args: string): Promise<string> => lab.sh(1, `cd /srv && musterctl ${args} 2>&1`);
const sleeps = '[Service]\nExecStart=sleep infinity\n[X-Fleet]\nMinReadySec=0\n';
const sticky = (lines: string): string =>
  `${sleeps}Sticky=yes\n${lines}\n[Service]\nStateDirectory=%p\nExecStartPre=touch %S/%p/a\n`;

async function apply(project: string, files: Record<string, string>, flags = ''): Promise<string> {
  for (const [name, text] of Object.entries(files))
    await putFiles(lab, 1, { [`/srv/${project}/${name}`]: text });
  return ctl(`apply --yes ${flags} --project ${project} ${project}`);
}

beforeAll(async () => {
  cluster = await podmanCluster(1, lab, { ...longLease, storage: true });
});
afterAll(() => lab.down());

test('a Compose service starts only if each VOLUME of its image is listed or given up', async () => {
  await lab.sh(
    1,
    `podman create -q --name base ${registry}/web:1 && podman commit -q -c VOLUME=/data base localhost/db:1`,
  );
  const deploy = (more: object): Promise<string> => {
    const common = { init: true, 'x-muster': { MinReadySec: 0 } };
    const db = { ...common, image: 'localhost/db:1', ...more };
    const web = { ...common, image: `${registry}/web:1` };
    return apply('wiki', { 'compose.yaml': JSON.stringify({ services: { db, web } }) });
  };
  await expect(deploy({})).rejects.toThrow('its image keeps data in /data');
  expect(await lab.sh(1, 'podman ps')).not.toContain('wiki-db');
  await deploy({ 'x-muster': { Sticky: 'no', MinReadySec: 0 } });
  await deploy({ tmpfs: '/data' });
  await deploy({ volumes: ['/data'] });
  await lab.sh(1, "podman exec systemd-wiki-db /bin/sh -c 'echo kept >/data/a'");
  await ctl('restart wiki-db');
  expect(await lab.sh(1, 'podman exec systemd-wiki-db /bin/busybox cat /data/a')).toBe('kept');
  await ctl('destroy --yes --project wiki');
});

test('a deploy never deletes what a container has written to a VOLUME', async () => {
  const deploy = (image: string, lines = ''): Promise<string> =>
    apply('store', {
      'store.container': `[Container]\nImage=${image}\nRunInit=true\n${lines}\n[X-Fleet]\nMinReadySec=0\n`,
    });
  const refusal = /Volume=store-bin:\/bin .* Tmpfs=\/bin /;
  await lab.sh(
    1,
    `podman create -q --name plain ${registry}/web:1 && podman commit -q -c VOLUME=/bin plain localhost/store:2
    podman tag ${registry}/web:1 localhost/store:1`,
  );
  await expect(deploy('localhost/store:2')).rejects.toThrow(refusal);
  expect(await lab.sh(1, 'podman ps')).not.toContain('systemd-store');
  await deploy('localhost/store:1');

  // A tag that moves is the only way to such a container in a new cluster.
  await lab.sh(1, 'podman tag localhost/store:2 localhost/store:1 && systemctl restart store');
  const says = async (args: string, text: string): Promise<string> =>
    String((await ctl(`${args} 2>&1 || true`)).includes(text));
  await untilText(() => says('status', 'loses the data in /bin'), 'true');
  await putFiles(lab, 1, { '/srv/store/store.container.d/a.conf': '[Container]\nUser=0\n' });
  expect(await says('plan --project store store', 'would delete')).toBe('false');
  await lab.sh(1, "podman exec systemd-store /bin/sh -c 'echo kept >/bin/a'");
  await untilText(() => says('plan --project store store', 'would delete'), 'true');
  await expect(ctl('destroy --yes --project store')).rejects.toThrow('Sticky=no');
  await expect(deploy('localhost/store:1', 'Volume=store-bin:/bin')).rejects.toThrow('podman cp');

  await lab.sh(
    1,
    `podman pause systemd-store && podman volume create store-bin
    podman cp systemd-store:/bin/. - | podman volume import store-bin -`,
  );
  await ctl('stop store');
  await deploy('localhost/store:1', 'Volume=store-bin:/bin');
  expect(await lab.sh(1, 'podman exec systemd-store /bin/busybox cat /bin/a')).toBe('kept');
  await ctl('destroy --yes --project store');
});

test('the units of "new" share the VOLUME of a Dockerfile, and cannot write to a folder without one', async () => {
  const base = `FROM ${registry}/web:1\nWORKDIR /app\nCOPY storage storage\nCOPY storage/seed index.html\nEXPOSE 80\n`;
  const deploy = async (project: string, more: string, options: string): Promise<void> => {
    await putFiles(lab, 1, {
      [`/srv/${project}/Dockerfile`]: base + more,
      [`/srv/${project}/bin/rails`]: '',
      [`/srv/${project}/storage/seed`]: 'seed',
    });
    await lab.sh(
      1,
      `set -e; cd /srv/${project}; musterctl new container ${options}
      sed -i 's/^images: cluster/images: local/' units/muster.yaml
      rm -f units/*-db*; sed -i '/-db/d' units/*.container
      musterctl apply --yes units 2>&1`,
    );
  };
  const inside = (name: string, command: string): Promise<string> =>
    lab.sh(1, `podman exec systemd-${name} /bin/busybox ${command} 2>&1`);

  await deploy('notes', 'VOLUME /data\n', "--migrate '/bin/busybox touch /data/migrated'");
  expect(await inside('notes-web', 'ls /data')).toBe('migrated');
  await ctl('destroy --yes --project notes');

  await deploy('blog', '', '--with postgres');
  expect(await inside('blog-web_1', 'cat /app/storage/seed')).toBe('seed');
  await expect(inside('blog-web_1', 'touch /app/storage/a')).rejects.toThrow('Read-only');
  await ctl('destroy --yes --project blog');
});

test('BackupStop=yes restarts the services that require the unit, but repeats no job', async () => {
  const job = '[Service]\nType=oneshot\nExecStart=true\n';
  const needs = (option: string, unit: string): string =>
    `[Unit]\n${option}=${unit}.service\nAfter=${unit}.service\n[X-Fleet]\nMachineOf=${unit}.service\n`;
  const notes = '[Service]\nExecStartPre=sh -c "echo %p >>/srv/starts"\n';
  await putFiles(lab, 1, {
    '/srv/backup.env': 'RESTIC_REPOSITORY=/mnt/shared\nRESTIC_PASSWORD=sesame\n',
  });
  await ctl('credential set shop-backup.env backup.env');
  await apply('shop', {
    'db.service': sticky('Backup=2099-01-01\nBackupStop=yes') + notes,
    'seed.service': `${job}RemainAfterExit=yes\n${needs('BindsTo', 'db')}Once=no\n${notes}`,
    'migrate.service': job + needs('Requires', 'db') + notes,
    'web.service': sleeps + needs('Requires', 'db') + needs('Requires', 'migrate') + notes,
    'front.service': sleeps + needs('PartOf', 'web') + notes,
  });
  await lab.sh(1, 'rm /srv/starts');
  await ctl('data backup db');
  await untilText(() => lab.sh(1, 'systemctl is-active db seed web front | uniq'), 'active');
  expect(await lab.sh(1, 'cat /srv/starts')).toBe('db\nweb\nfront');
  await ctl('destroy --yes --project shop');
});

test('the data of a job with a timer are backed up and restored without running it', async () => {
  await ctl('credential set pg-backup.env backup.env');
  await apply('pg', {
    'dump.service': `[Service]\nType=oneshot\nDynamicUser=yes\nStateDirectory=dump
ExecStart=sh -c "echo run >>%S/dump/runs"\n[X-Fleet]\nSticky=yes\nBackup=2099-01-01\nBackupStop=yes\n`,
    'dump.timer': '[Timer]\nOnCalendar=2099-01-01\n[X-Fleet]\nMachineOf=dump.service\n',
  });
  const runs = (): Promise<string> => lab.sh(1, 'musterctl run dump -- cat /var/lib/dump/runs');
  await ctl('run dump');
  await ctl('data backup dump');
  await ctl('run dump');
  expect(await runs()).toBe('run\nrun');
  await ctl('data restore --yes dump');
  expect(await runs()).toBe('run');
  expect(await lab.sh(1, 'systemctl is-active dump.timer')).toBe('active');
  await ctl('destroy --yes --project pg');
});

test('an image that cannot grow fails the apply, but not the start after a boot', async () => {
  await apply('log', { 'log.service': sticky('DiskMax=32M') });
  await ctl('stop log');
  await putFiles(lab, 1, { '/usr/local/bin/df': '#!/bin/sh\necho 0\n' });
  await lab.sh(1, 'chmod +x /usr/local/bin/df; sync');
  const greater = { 'log.service': sticky('DiskMax=64M') };
  await expect(apply('log', greater, '--reset --no-atomic')).rejects.toThrow('make room');
  await lab.kill(1);
  await lab.boot(1);
  await cluster.settled();
  await untilText(() => lab.sh(1, 'systemctl is-active log'), 'active');
  await untilText(() => ctl('status'), /image of \/var\/lib\/log on \S+ could not grow/);

  await ctl('destroy --yes --project log');
  await untilText(() => ctl('status'), /takes 32M that no DiskMax= reserves/);
  await lab.sh(1, 'cd /var/lib; umount log; rm .muster-disk-log');
  await untilText(() => ctl('status'), /^(?![^]*\/var\/lib\/log)[^]*Units:/);
});
