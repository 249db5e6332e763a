// lab: 600 s
// needs: root:podman sshd curl rclone
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { serveImages } from '@muster/lab/fixtures/podman-cluster';
import { portsOpenToOutsider } from '@muster/lab/fixtures/outsider';
import { Lab, untilText } from '@muster/lab/lab';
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
} from '../setup/backed-up-applications.ts';
import { Laptop } from '../setup/laptop.ts';
import { followRunbook } from './runbook.ts';

// The hosts lack muster. They have podman, because the lab prepares only such machines for containers.

jest.setTimeout(1_800_000);

const lab = new Lab();
const test = sequenceIn(lab);
const laptop = new Laptop(lab);
const applications = [sqliteService, composeProject];
/** This machine has the registry. */
const registryHost = 1;
const oldHosts = [2, 3, 4];
const newHosts = [5, 6, 7];
const restore = 'musterctl setup --yes m5 m6 m7 --restore restic.env';
const onNewLaptop = (command: string) => laptop.sh(`export XDG_CONFIG_HOME=~/new; ${command}`);
const onNewTerminal = (command: string) =>
  laptop.onTerminal(`export XDG_CONFIG_HOME=~/new; ${command}`);
const addressOf = async (machine: number) => (await lab.machine(machine)).address;
let storage: StorageServer;

afterAll(() => storage?.close());
afterAll(() => lab.down());
afterAll(() => laptop.remove());

test('three servers back up a SQLite service and a Compose project', async () => {
  await laptop.boot(7, 'podman', 'hello');
  await serveImages(lab);
  storage = await StorageServer.start(lab, 's3');
  await writeOnLaptop(laptop, 'restic.env', storage.env());
  await laptop.sh('musterctl setup --yes m2 m3 m4 --install hello --name live --backup restic.env');
  const address = await addressOf(2);
  await Promise.all(applications.map((app) => deployAndBackUp(laptop, address, app)));
  await laptop.sh('musterctl backup-storage run');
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

  const said = await followRunbook('all-servers-gone.md', onNewTerminal, {
    'root@node-4': 'm5',
    'root@node-5': 'm6',
    'root@node-6': 'm7',
    nodejs: 'hello',
    kim: 'nobody',
  });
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
  for (const machine of newHosts) {
    const address = await addressOf(machine);
    const open = async () => (await portsOpenToOutsider(lab, address, [7450, 7451])).join();
    await untilText(open, '7450');
  }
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

test('the runbook for a dead server brings back its data, and three servers', async () => {
  await onNewLaptop('musterctl destroy --yes --project wiki; musterctl data backup notes');
  const placement = await onNewLaptop('musterctl list-units notes.service -o json');
  const { machines } = await lab.status();
  const dead = machines.find(({ id }) => placement.includes(id))?.machine ?? 0;
  const words = {
    'root@node-1': `m${newHosts.find((machine) => machine !== dead)}`,
    'root@node-4': `m${registryHost}`,
    'node-2': await lab.sh(dead, 'hostname'),
  };
  await lab.kill(dead);
  await followRunbook('dead-server.md', onNewTerminal, words);
  await untilRows(laptop, await addressOf(registryHost), sqliteService, 'one\ntwo\nthree');
});
