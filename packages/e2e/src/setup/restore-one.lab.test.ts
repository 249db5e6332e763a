// lab: 150 s
// needs: root:podman sshd curl rclone
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { StorageServer } from '../data/storage-server.ts';
import {
  deployAndBackUp,
  rowsAtStarts,
  sqliteService,
  untilRows,
  writeOnLaptop,
} from './backed-up-applications.ts';
import { Laptop } from './laptop.ts';

// This is the main path with one server and SFTP. restore-three.lab.test.ts has the variations.

jest.setTimeout(1_200_000);

const lab = new Lab();
const test = sequenceIn(lab);
const laptop = new Laptop(lab);
let storage: StorageServer | undefined;

afterAll(() => storage?.close());
afterAll(() => lab.down());
afterAll(() => laptop.remove());

test('a server backs up itself and a SQLite service, and is lost', async () => {
  await laptop.boot(2, 'podman', '');
  storage = await StorageServer.start(lab, 'sftp');
  await writeOnLaptop(laptop, 'restic.env', storage.env());
  await laptop.sh('musterctl setup --yes m1 --backup restic.env');
  await deployAndBackUp(laptop, (await lab.machine(1)).address, sqliteService);
  await laptop.sh('musterctl backup-storage run');
  await lab.kill(1);
});

test('one command on the old laptop brings both back on another host', async () => {
  expect(await laptop.sh('musterctl setup --yes m2 --restore restic.env')).toMatch(
    /saved \w+ ago[^]*\nnotes.service +\d[^]*The login \S+ uses [^]*The cluster is restored/,
  );
  await untilRows(laptop, (await lab.machine(2)).address, sqliteService, 'one');
  expect(await rowsAtStarts(lab, [2], sqliteService)).toEqual([1]);
  await untilText(
    () => laptop.sh('musterctl status --exit-code; echo well').catch(String),
    /well$/,
  );
});
