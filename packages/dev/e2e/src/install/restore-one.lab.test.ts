// lab: 200 s
// needs: root:podman sshd curl rclone
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Lab, untilText } from '@muster/lab/lab';
import { sh } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { StorageServer } from '../data/storage-server.ts';
import {
  deployAndBackUp,
  rowsAtStarts,
  sqliteService,
  untilRows,
  writeOnLaptop,
} from '../setup/backed-up-applications.ts';
import { Laptop } from '../setup/laptop.ts';

// This file has one server and SFTP, and restore-three.lab.test.ts has three servers and S3.

jest.setTimeout(1_200_000);

const lab = new Lab();
const test = sequenceIn(lab);
const laptop = new Laptop(lab);
let storage: StorageServer;

/** These units crash without the name of `notes`. The one with data is restored before it. */
const client = `[Service]
ExecStartPre=getent hosts notes.muster
ExecStart=sleep infinity
Restart=always
[X-Fleet]
MinReadySec=0`;
const clients = {
  'app-web': client,
  'app-files': `${client}\nSticky=yes\nBackup=yearly\n[Service]\nStateDirectory=app`,
  // This one does not crash, but its start ends only after the restore of `notes`.
  'app-waits': `[Service]
ExecStartPre=sh -c 'date >/var/lib/waits/file; until getent hosts notes.muster; do sleep 1; done'
ExecStart=sleep infinity
TimeoutStartSec=infinity
StateDirectory=waits
[X-Fleet]
MinReadySec=0
Sticky=yes
Backup=yearly`,
};

afterAll(() => storage?.close());
afterAll(() => lab.down());
afterAll(() => laptop.remove());

test('a server backs up itself and a SQLite service, and is lost', async () => {
  await laptop.boot(2, 'podman', '');
  storage = await StorageServer.start(lab, 'sftp');
  await writeOnLaptop(laptop, 'restic.env', storage.env());
  await laptop.sh('musterctl setup --yes m1 --backup restic.env');
  await deployAndBackUp(laptop, (await lab.machine(1)).address, sqliteService);
  for (const [name, text] of Object.entries(clients))
    await writeOnLaptop(laptop, `app/${name}.service`, text);
  await laptop.sh('musterctl apply --yes --project app app');
  await lab.sh(1, 'echo kept >/var/lib/app/file');
  await laptop.sh('musterctl data backup app-waits');
  await laptop.sh('musterctl data backup app-files; musterctl backup-storage run');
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

test('clients that have crashed or waited during the restore run, and never got the old address', async () => {
  expect(
    await lab.sh(2, 'systemctl is-active app-web app-files app-waits; cat /var/lib/app/file'),
  ).toBe('active\nactive\nactive\nkept');
  const log = await lab.sh(2, 'journalctl -qo cat -u app-web -u app-files');
  expect(log).toContain('Failed to start app-files');
  expect(log).toContain((await lab.machine(2)).address);
  expect(log).not.toContain((await lab.machine(1)).address);
});

test('a used storage, a wrong password and a cluster that works are refused, and no backup stays on the host', async () => {
  await lab.boot(1);
  await lab.sh(1, 'musterctl leave --force --yes && rm -r /var/lib/notes && systemctl start ssh');
  await expect(
    laptop.sh('musterctl setup --yes m1 --name other --backup restic.env'),
  ).rejects.toThrow(/no cluster was created[^]*--restore/);
  await writeOnLaptop(laptop, 'wrong.env', storage.env('cluster', 'wrong'));
  await expect(laptop.sh('musterctl setup --yes m1 --restore wrong.env')).rejects.toThrow(
    /wrong password[^]*cannot open the backup storage/,
  );
  await expect(laptop.sh('musterctl setup --yes m1 --restore restic.env')).rejects.toThrow(
    'the cluster works',
  );
  await expect(laptop.sh('musterctl setup --yes m2 --restore restic.env --trial')).rejects.toThrow(
    'm2 is in a cluster already',
  );
  expect(await lab.sh(1, 'find /var/lib/muster -name "setup-*"')).toBe('');
});

test('a trial that is interrupted and repeated serves the named project, and leaves production alone', async () => {
  const { address } = await lab.machine(2);
  await lab.sh(
    1,
    `nft 'table ip calls { chain output { type filter hook output priority 0; ip daddr ${address} tcp flags == syn counter; }; }'`,
  );
  const storedData = () =>
    sh('find cluster/project-* -printf "%p %T@\\n" | sort', storage.directory);
  const before = await storedData();
  const trial =
    'musterctl setup --yes m1 --restore restic.env --trial --project notes --allow-outgoing 192.0.2.0/24';
  const interrupted = await laptop.try(`exec ${trial}`, (line) =>
    line.includes('restoring the data'),
  );
  expect(interrupted).toMatchObject({
    status: null,
    stderr: expect.not.stringContaining('error:'),
  });
  await expect(laptop.sh('musterctl setup --yes m1 --restore restic.env')).rejects.toThrow(
    'with --trial --project=notes --allow-outgoing=192.0.2.0/24',
  );
  const [, inTrial] =
    /The test restore runs: see "(.*-trial) status"/.exec(await laptop.sh(trial)) ?? [];
  await untilRows(laptop, (await lab.machine(1)).address, sqliteService, 'one');
  expect(await laptop.sh(`${inTrial} run notes -- printenv MUSTER_TRIAL`)).toMatch(/^yes$/m);
  await untilText(
    () => laptop.sh(`${inTrial} status --exit-code; echo well`).catch(String),
    /well$/,
  );
  for (const command of ['data backup notes', 'backup-storage run'])
    await expect(laptop.sh(`${inTrial} ${command}`)).rejects.toThrow(
      /ended with[^]*a (?:trial|test restore)/,
    );
  expect(await storedData()).toBe(before);
  expect(await lab.sh(1, 'nft list table ip calls')).toContain('counter packets 0 ');
  expect(await laptop.sh('musterctl servers')).toContain(address);
});

test('the trial reaches only the allowed address of another machine, also from a container and after a boot', async () => {
  const [{ address: outside }, allowed] = [await lab.machine(2), '192.0.2.7'];
  await lab.sh(
    2,
    `ip address add ${allowed}/32 dev eth0
    systemd-run node -e 'http.createServer((_, res) => res.end("reached")).listen(7000)
      .on("clientError", (_, socket) => fs.writeFile("/run/got-tls", "yes", () => socket.destroy()))'`,
  );
  const get = (host: string) => `/bin/busybox wget -qO- http://${host}:7000`;
  await untilText(() => lab.sh(2, `${get(outside)} || true`), 'reached');
  const inUnit = 'musterctl run notes --';
  const inContainer = 'podman run --rm --cgroups=disabled --rootfs /srv/box';
  await lab.sh(
    1,
    `ip route add ${allowed} via ${outside}; mkdir -p /srv/box/bin; cp /bin/busybox /srv/box/bin`,
  );
  for (const place of [inUnit, inContainer]) {
    expect(await lab.sh(1, `! ${place} ${get(outside)} 2>&1`)).toContain('Connection refused');
    expect(await lab.sh(1, `${place} ${get(allowed)}`)).toBe('reached');
  }
  expect(await lab.sh(1, `runuser -u _apt -- ${get(outside)}`)).toBe('reached');
  await lab.sh(
    1,
    `printf '[Container]\\nImage=${outside}:7000/app' >/root/pulled.container
    printf '[Service]\\nExecStart=sh -c "${get(outside)} >>/root/calls 2>&1; sleep inf"' >/root/caller.service
    musterctl start --no-block /root/pulled.container /root/caller.service`,
  );
  // The listener is no registry, but it notes the handshake of the pull.
  await untilText(() => lab.sh(2, 'cat /run/got-tls || true'), 'yes');
  await untilText(() => lab.sh(1, 'sync; cat /root/calls || true'), /refused/);

  await lab.kill(1);
  await lab.boot(1);
  await untilText(() => lab.sh(1, 'cat /root/calls'), /^.*refused\n.*refused$/);
  await lab.sh(1, 'musterctl leave --force --yes');
  expect(await lab.sh(1, get(outside))).toBe('reached');
});
