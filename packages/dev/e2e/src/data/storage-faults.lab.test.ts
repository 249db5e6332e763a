// suite: nightly
// needs: rclone root:podman
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';
import { sh } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { StorageServer } from './storage-server.ts';

jest.setTimeout(900_000);

const lab = new Lab(testLabName('sfl'));
const test = sequenceIn(lab);
let storage: StorageServer;

const record = '/var/lib/.muster-backups/wiki.service';
const service = `[Service]
ExecStart=sleep infinity
ExecStop=sh -c 'while test -e /srv/slow-stop; do sleep 1; done'
StateDirectory=%p
DynamicUser=yes
[X-Fleet]
Sticky=yes
MinReadySec=0
DiskMax=32M
Backup=2099-01-01
BackupStop=yes
`;

const ctl = (args: string): Promise<string> =>
  lab.sh(1, `cd /srv && musterctl ${args} 2>&1 </dev/null`);
const untilStatus = (text: RegExp) => untilText(() => ctl('status'), text);
const untilHealthy = () => untilText(() => ctl('status --exit-code >&2 && echo fine'), 'fine');
const untilTrue = (condition: string) =>
  lab.sh(
    1,
    `timeout 300 sh -c 'until ${condition}; do sleep 1; done' ||
    { journalctl -n 30 -u wiki-backup; exit 1; }`,
  );
const untilBackedUp = () => untilTrue(`test -e ${record}/backed-up -a ! -e ${record}/attempts`);

beforeAll(async () => {
  await Cluster.up(1, { ...longLease, system: 'podman', storage: true }, lab);
  storage = await StorageServer.start(lab, 's3');
  await putFiles(lab, 1, {
    '/srv/wiki.env': storage.env('wiki'),
    '/srv/test-wiki.env': storage.env('test', 'another'),
    '/srv/wiki/wiki.service': service,
    '/srv/test-wiki/test-wiki.service': service,
  });
  for (const project of ['test-wiki', 'wiki']) {
    await ctl(`credential set ${project}-backup.env ${project}.env`);
    await ctl(`apply --yes --project ${project} ${project}`);
  }
  const fill = 'echo kept >note; head -c 1M /dev/urandom >photo; truncate -s 40M sparse';
  await ctl(`run wiki -- sh -ec 'cd /var/lib/wiki; ${fill}'`);
});
afterAll(async () => {
  await storage.close();
  await lab.down();
});

test('a unit gets its first backup by itself, unless it has no data', async () => {
  await untilBackedUp();
  await untilStatus(/Data of wiki.service: last good backup/);
  expect(await ctl('status --exit-code')).toMatch(/Data of test-wiki.service: no backup yet$/m);
  await lab.sh(1, 'musterctl data get wiki photo </dev/null | cmp - /var/lib/wiki/photo');
});

test('another project gets the data, with their holes', async () => {
  await ctl('stop test-wiki-backup.timer');
  expect(await ctl('data restore --yes test-wiki --from wiki')).toContain(
    'Its /var/lib/wiki replaces /var/lib/test-wiki.',
  );
  await lab.sh(1, 'diff -r /var/lib/wiki/ /var/lib/test-wiki/');
  await ctl('run test-wiki -- touch /var/lib/test-wiki/note');
  await ctl('data restore --yes --empty test-wiki');
  await ctl('start test-wiki-backup.timer');
});

test('a service starts again while the storage hangs, and the backup is retried', async () => {
  await lab.sh(1, 'touch /srv/slow-stop; systemctl start --no-block wiki-backup');
  await untilTrue('systemctl is-active wiki | grep -q deactivating');
  storage.hang();
  await lab.sh(1, 'rm /srv/slow-stop');
  await untilText(() => ctl('explain wiki'), /musterctl stop wiki-backup.service/);
  await untilTrue('systemctl -q is-active wiki');
  await untilStatus(/no progress for 60 s/);

  await storage.stop();
  await expect(ctl('data backup wiki')).rejects.toThrow('connection refused');
  await untilStatus(/cannot open the repository.*refused/s);

  await storage.start();
  await lab.sh(1, `touch -d '1 hour ago' ${record}/*`);
  await untilBackedUp();
  await untilHealthy();
});

test('changed bytes are found without a backup, and a repair keeps what is readable', async () => {
  await sh(
    'printf XXXX | dd bs=1 seek=500000 conv=notrunc of=$(find wiki -type f -size +900k)',
    storage.directory,
  );
  await lab.sh(1, `echo 1 >${record}/verified-week`);
  await untilStatus(/musterctl data repair wiki.service/);
  expect(await ctl('data restore --yes --partial wiki')).toContain(
    'photo is missing or incomplete',
  );
  expect(await ctl('status')).toContain('are damaged');

  await lab.sh(1, 'rm -f /var/lib/wiki/photo');
  expect(await ctl('data repair wiki')).toContain('All data in the repository are readable.');
  await untilHealthy();
  const list = await ctl('data list wiki --no-legend');
  expect(list.match(/stopped\S*/g)).toEqual(['stopped,partial', 'stopped,partial', 'stopped']);
  expect(await ctl(`data get wiki note --snapshot ${list.slice(0, 8)}`)).toContain('kept');
});

test('a renamed unit reaches its earlier snapshots as its plan says', async () => {
  await ctl('data backup wiki');
  await lab.sh(1, 'cd /srv/wiki; sed s/%p/wiki/ wiki.service >pages.service; rm wiki.service');
  const command = 'data restore pages.service --from wiki.service';
  expect(await ctl('apply --yes --prune --most 3 --project wiki wiki')).toContain(command);
  await lab.sh(1, 'rm /var/lib/wiki/note');
  await ctl(`${command} --yes`);
  expect(await lab.sh(1, 'cat /var/lib/wiki/note')).toBe('kept');
});
