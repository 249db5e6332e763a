// lab: 80 s
// needs: deb rclone root:podman
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';
import { repository, sh } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { mirrorDebian } from '../packaging/debian-mirror.ts';
import { StorageServer } from './storage-server.ts';

jest.setTimeout(600_000);

const lab = new Lab(testLabName('sto'));
const test = sequenceIn(lab);
let mirror: string;
let s3: StorageServer;
let sftp: StorageServer;

const db = `[Service]
ExecStart=sh -c 'echo row >>rows; exec sleep infinity'
StateDirectory=db
WorkingDirectory=%S/db
[X-Fleet]
MachineMetadata=muster-role=worker
Sticky=yes
MinReadySec=0
Backup=2099-01-01
`;

const ctl = (args: string): Promise<string> => lab.sh(1, `cd /srv && musterctl ${args} 2>&1`);
const withRestic = (script: string) => lab.sh(1, `set -ae; cd /srv; . ./restic.env; ${script}`);
const untilSecretHas = (pattern: RegExp) =>
  untilText(() => lab.sh(2, 'cat /run/credstore/shop-backup.env'), pattern);

async function setStorage(env: string, options = ''): Promise<string> {
  await putFiles(lab, 1, { '/srv/restic.env': env });
  return ctl(`backup-storage set ${options} - <restic.env`);
}

beforeAll(async () => {
  mirror = mkdtempSync('/var/tmp/muster-storage-');
  await Cluster.up(2, { ...longLease, servers: 1, system: 'podman', binds: [mirror] }, lab);
  s3 = await StorageServer.start(lab, 's3');
  sftp = await StorageServer.start(lab, 'sftp');
  // With its low priority, the job would wait for all other tests on this computer.
  await putFiles(lab, 2, {
    '/etc/systemd/system/service.d/nice.conf': '[Service]\nNice=0\n',
  });
  await putFiles(lab, 1, {
    '/srv/shop/muster.yaml': 'project: shop\n',
    '/srv/shop/db.service': db,
  });
});
afterAll(async () => {
  await Promise.all([s3?.close(), sftp?.close()]);
  await lab.down();
  rmSync(mirror, { recursive: true, force: true });
});

test('without storage, the apply warns, and the job is skipped without a problem', async () => {
  expect(await ctl('apply --yes shop')).toContain('not backed up until there is storage');
  await lab.sh(
    2,
    `cd /run/systemd/system; mkdir -p db-backup.timer.d
    printf '[Timer]\\nOnActiveSec=1\\nAccuracySec=1ms\\n' >db-backup.timer.d/now.conf; systemctl daemon-reload`,
  );
  await untilText(() => ctl('data list -o json'), /"result": ?"condition"/);
  await lab.sh(2, 'rm /run/systemd/system/db-backup.timer.d/now.conf; systemctl daemon-reload');
  expect(await ctl('status --exit-code')).toContain('no backup yet');
});

test('the storage reaches that project, and plain restic reads everything with the one file', async () => {
  expect(await setStorage(s3.env())).toMatch(/versioning.*Cluster: last good backup/s);
  expect(await untilSecretHas(/project-shop/)).not.toContain('sesame');
  await ctl('data backup db');
  const guide = readFileSync(`${repository}/docs/guides/disaster-recovery.md`, 'utf8');
  await withRestic(/^set -a;.*\nrestic dump [^`]*/m.exec(guide)?.[0] ?? 'false');
  expect(await lab.sh(1, 'cat /srv/data/var/lib/db/rows')).toBe('row');
  expect(await ctl('restore --dry-run cluster.backup')).toMatch(/Units: 3\b.*is whole/s);
});

test("a deployer's backup gives it no keys, and restic cannot follow its links", async () => {
  const deployer = (args: string) => ctl(`--as-deployer wiki ${args}`);
  const dump = 'ln -sfn /root/canary folder; { id -un; env; cat /run/cred*/* || true; } >seen';
  await putFiles(lab, 1, {
    '/srv/wiki/muster.yaml': 'project: wiki\n',
    '/srv/wiki/wiki-db.service': `${db.replace(/db$/gm, 'wiki-db')}BackupCommand=${dump}\nRestoreCommand=true\n`,
  });
  // This opens the path that restic would, if a folder became a link after restic had listed it.
  const restic = `#!/bin/sh
[ "$1" != backup ] || cat /var/lib/private/wiki-db/folder/file >/root/read 2>&1
echo 'retrying https://kim:hidden@storage/?sig=hidden' >&2
exec nice -n -10 /usr/bin/restic "$@"`;
  await putFiles(lab, 2, { '/root/canary/file': 'canary', '/usr/local/bin/restic': restic });
  await lab.sh(2, 'chmod +x /usr/local/bin/restic');
  await ctl('limits set wiki --connect any --memory 1G --cpus 1 --units 3');
  await deployer('apply --yes wiki');

  const output = await deployer('data backup wiki-db');
  expect(output).toMatch(/retrying https:\/\/storage.*is backed up/s);
  expect(output).not.toContain('hidden');
  expect(await lab.sh(2, 'cat /root/read')).toContain('Too many levels of symbolic links');
  const seen = await lab.sh(2, 'cat /var/lib/wiki-db/seen');
  expect(seen).toMatch(/^muster-p-/);
  expect(seen).not.toContain(s3.secretKey);

  for (const unit of ['wiki-db-backup', 'wiki-db-backup.timer'])
    await expect(deployer(`run ${unit} -- env`)).rejects.toThrow('takes no command');
  for (const change of ['set wiki_backup.env restic.env', 'remove wiki_backup.env'])
    await expect(deployer(`credential ${change}`)).rejects.toThrow('no secret of wiki');
  await expect(deployer('data get wiki-db rows --from db')).rejects.toThrow(/admin|deployer/);
  await expect(deployer('data list wiki-db')).rejects.toThrow(/admin|deployer/);
  expect(await ctl('data get wiki-db rows')).toMatch(/^row$/m);

  await deployer('destroy --yes --project wiki');
  await lab.sh(2, 'rm /usr/local/bin/restic');
});

test('[nightly] old keys are a problem, and new ones reach the project', async () => {
  s3.secretKey = 'second-secret-key';
  await s3.start();
  await expect(ctl('backup-storage run')).rejects.toThrow(/signature|denied/i);
  expect(await ctl('status')).toContain('The cluster is not being backed up');
  await setStorage(s3.env());
  await untilSecretHas(/second-secret-key/);
  expect(JSON.parse(await ctl('data list db -o json'))).not.toEqual([]);
  await ctl('status --exit-code');
});

test('[nightly] a restored cluster accepts its storage, and tags its backups after accept', async () => {
  await ctl('restore --force --yes cluster.backup');
  expect(await setStorage(s3.env())).toContain('no backup is written before');
  await untilText(() => ctl('list-machines --no-legend | wc -l'), '2');
  await ctl('accept --yes');
  await untilText(() => ctl('backup-storage show -o json'), /"isRequested": ?false/);
  expect(await withRestic('restic snapshots --no-lock')).toContain('restore=');
});

test('[nightly] a copy of the storage on SFTP has the snapshots, and its host key is checked', async () => {
  await mirrorDebian(lab, mirror, '--no-install-recommends openssh-client');
  for (const machine of [1, 2])
    await lab.sh(
      machine,
      'apt-get -q update && apt-get -qy --no-install-recommends install openssh-client',
    );
  await sh(
    `cp -r ${s3.directory}/cluster ${sftp.directory}; ssh-keygen -qt ed25519 -N '' -f other`,
    mirror,
  );
  const wrongHost = `SFTP_HOST_KEY='${readFileSync(`${mirror}/other.pub`, 'utf8')}'\n`;
  await expect(setStorage(sftp.env() + wrongHost, '--force')).rejects.toThrow(
    'IDENTIFICATION HAS CHANGED',
  );
  await setStorage(sftp.env(), '--force');
  await untilSecretHas(/sftp:/);
  await ctl('data backup db');
  expect(JSON.parse(await ctl('data list db -o json')).length).toBeGreaterThan(1);
});

test("[nightly] four changed bytes in the cluster's repository are a problem", async () => {
  const damage = 'printf oops | dd of="$(ls -S */* | head -1)" bs=1 seek=100 conv=notrunc';
  await sh(damage, `${sftp.directory}/cluster/data`);
  await sftp.start();
  await expect(ctl('backup-storage run')).rejects.toThrow('restic check has failed');
  expect(await ctl('status')).toContain('may be damaged');
});
