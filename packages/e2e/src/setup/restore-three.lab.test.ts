// lab: 700 s
// needs: root:podman sshd curl rclone
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { pushImage, putFiles, registry, untilPrinted } from '@muster/lab/fixtures/podman-cluster';
import { Lab, untilText } from '@muster/lab/lab';
import { sh } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { StorageServer } from '../data/storage-server.ts';
import {
  composeProject,
  deployAndBackUp,
  insertRow,
  rowsAtStarts,
  sqliteService,
  untilRows,
  writeOnLaptop,
} from './backed-up-applications.ts';
import { Laptop } from './laptop.ts';

// The hosts lack muster. They have podman, because the lab prepares only such machines for containers.

jest.setTimeout(1_800_000);

const lab = new Lab();
const test = sequenceIn(lab);
const laptop = new Laptop(lab);
const applications = [sqliteService, composeProject];
/** This machine has the registry, and runs the trial. */
const spare = 1;
const oldHosts = [2, 3, 4];
const newHosts = [5, 6, 7];
const restore = 'musterctl setup --yes m5 m6 m7 --restore restic.env';
const onNewLaptop = (command: string) => laptop.sh(`export XDG_CONFIG_HOME=~/new; ${command}`);
const addressOf = async (machine: number) => (await lab.machine(machine)).address;
let storage: StorageServer;

async function serveImage(): Promise<void> {
  const address = await addressOf(spare);
  for (const machine of [spare, ...oldHosts, ...newHosts]) {
    await lab.sh(machine, `echo ${address} registry.test >>/etc/hosts`);
    await putFiles(lab, machine, {
      '/etc/containers/registries.conf.d/lab.conf': `[[registry]]\nlocation="${registry}"\ninsecure=true\n`,
    });
  }
  await putFiles(lab, spare, {
    '/etc/docker/registry/config.yml':
      'version: 0.1\nstorage: { filesystem: { rootdirectory: /var/lib/docker-registry } }\nhttp: { addr: ":5000" }\n',
  });
  await lab.sh(spare, 'systemctl restart docker-registry');
  await untilPrinted(lab, spare, `busybox wget -qO- http://${registry}/v2/ || true`, '{}');
  await pushImage(lab, '1');
}

afterAll(() => storage?.close());
afterAll(() => lab.down());
afterAll(() => laptop.remove());

test('three servers back up a SQLite service and a Compose project', async () => {
  await laptop.boot(7, 'podman', 'hello');
  await serveImage();
  storage = await StorageServer.start(lab, 's3');
  await writeOnLaptop(laptop, 'restic.env', storage.env());
  await laptop.sh('musterctl setup --yes m2 m3 m4 --install hello --name live --backup restic.env');
  const address = await addressOf(2);
  await Promise.all(applications.map((app) => deployAndBackUp(laptop, address, app)));
  await laptop.sh('musterctl backup-storage run');
});

test('a used storage, a wrong password and a cluster that works are refused, and no backup stays on the host', async () => {
  await expect(onNewLaptop('musterctl setup --yes m1 --backup restic.env')).rejects.toThrow(
    /no cluster was created[^]*--restore/,
  );
  await writeOnLaptop(laptop, 'wrong.env', storage.env('cluster', 'wrong'));
  await expect(laptop.sh('musterctl setup --yes m1 --restore wrong.env')).rejects.toThrow(
    /wrong password[^]*cannot open the backup storage/,
  );
  await expect(laptop.sh('musterctl setup --yes m1 --restore restic.env')).rejects.toThrow(
    'the cluster works',
  );
  await expect(laptop.sh('musterctl setup --yes m2 --restore restic.env')).rejects.toThrow(
    'm2 is in a cluster already',
  );
  expect(await lab.sh(spare, 'find /var/lib/muster -name "setup-*"')).toBe('');
});

test('a trial that is interrupted and repeated serves the named project, and leaves production alone', async () => {
  const others = (await Promise.all(oldHosts.map(addressOf))).join();
  await lab.sh(
    spare,
    `nft 'table ip calls { chain output { type filter hook output priority 0; ip daddr { ${others} } tcp flags == syn counter; }; }'`,
  );
  const storedData = () =>
    sh('find cluster/project-* -printf "%p %T@\\n" | sort', storage.directory);
  const before = await storedData();
  const trial = 'musterctl setup --yes m1 --restore restic.env --trial --project notes';
  const interrupted = await laptop.try(`exec ${trial}`, (line) =>
    line.includes('restoring the data'),
  );
  expect(interrupted).toMatchObject({
    status: null,
    stderr: expect.not.stringContaining('musterctl:'),
  });
  await expect(laptop.sh('musterctl setup --yes m1 --restore restic.env')).rejects.toThrow(
    'with --trial --project=notes',
  );
  const [, inTrial] = /The trial runs: see "(.*-trial) status"/.exec(await laptop.sh(trial)) ?? [];
  await untilRows(laptop, await addressOf(spare), sqliteService, 'one');
  expect(await laptop.sh(`${inTrial} list-unit-files`)).not.toContain('wiki');
  expect(await laptop.sh(`${inTrial} run notes -- printenv MUSTER_TRIAL`)).toMatch(/^yes$/m);
  await untilText(
    () => laptop.sh(`${inTrial} status --exit-code; echo well`).catch(String),
    /well$/,
  );
  for (const command of ['data backup notes', 'backup-storage run'])
    await expect(laptop.sh(`${inTrial} ${command}`)).rejects.toThrow(/ended with[^]*a trial/);
  expect(await storedData()).toBe(before);
  expect(await lab.sh(spare, 'nft list table ip calls')).toContain('counter packets 0 ');
  expect(await laptop.sh('musterctl servers')).toContain('3 servers vote');
  await lab.sh(spare, 'systemctl stop musterd muster-etcd');
});

test('after the loss of all servers, one command on a new laptop brings back every row', async () => {
  await Promise.all(
    applications.map(async (app) => {
      await insertRow(laptop, app, 'two');
      await laptop.sh(`musterctl data backup ${app.unit}`);
    }),
  );
  for (const machine of oldHosts) {
    await lab.sh(machine + 3, `hostname ${await lab.sh(machine, 'hostname')}`);
    await lab.kill(machine);
  }
  storage.secretKey = 'key-that-the-backup-lacks';
  await storage.start();
  await writeOnLaptop(laptop, 'restic.env', storage.env());

  const said = await onNewLaptop(restore);
  expect(said).toMatch(/notes.service +\d[^]*wiki-web.service +\d[^]*The cluster is restored/);
  expect(said).not.toMatch(/warning|sesame/);
  for (const app of applications) {
    for (const machine of newHosts)
      await untilRows(laptop, await addressOf(machine), app, 'one\ntwo');
    expect(await rowsAtStarts(lab, newHosts, app)).toEqual([2]);
  }
});

test('the cluster has its servers, packages, firewall and backups again, and no problem', async () => {
  expect(await onNewLaptop('musterctl servers')).toContain('3 servers vote');
  for (const machine of newHosts)
    expect(await lab.sh(machine, 'hello; nft list tables')).toMatch(/Hello[^]*muster-firewall/);
  expect(await onNewLaptop('musterctl data backup notes')).toContain('is backed up');
  await untilText(
    () => onNewLaptop('musterctl status --exit-code; echo well').catch(String),
    /well$/,
  );
});

test('a second run keeps the rows that are newer than the backup', async () => {
  await onNewLaptop(`musterctl run notes -- ${sqliteService.insert('three')}`);
  expect(await onNewLaptop(restore)).toContain('restored already');
  await untilRows(laptop, await addressOf(5), sqliteService, 'one\ntwo\nthree');
});
