// suite: nightly
// lab: 200 s
// needs: root:trixie
import { mkdtempSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import { mirrorDebian } from '../packaging/debian-mirror.ts';

jest.setTimeout(400_000);

const example = resolve(import.meta.dirname, '../../../../../units/journal');
const lab = new Lab();
const all = [1, 2, 3];
let cluster: Cluster;
let mirror: string;
/** The first receiver's machine dies, and the second one's stays. */
let dead: number;
let survivor: number;

const ctl = (args: string): Promise<string> => lab.sh(survivor, `musterctl ${args}`);
const linesOf = (machine: number, receiver: number | ''): Promise<string> =>
  ctl(
    `run journal-remote@${receiver} -- journalctl -D /var/lib/journal-remote _HOSTNAME=${cluster.at(machine).name} -t test -n 1`,
  );

beforeAll(async () => {
  mirror = mkdtempSync('/var/tmp/muster-journal-');
  cluster = await Cluster.up(3, { ...longLease, system: 'trixie', binds: [mirror, example] }, lab);
  const packages = '--no-install-recommends systemd-journal-remote';
  await mirrorDebian(lab, mirror, packages);
  await Promise.all(
    all.map((i) => lab.sh(i, `apt-get -q update && apt-get -qy install ${packages}`)),
  );
  await lab.sh(
    1,
    `cp -r ${example} /root; cd /root/journal
    sed -i 's/=1G/=8M/; s/=32M/=2M/' limits.conf; musterctl apply --yes .`,
  );
  dead = await cluster.waitForActive('journal-remote@1.service', all, 60_000, 1);
  survivor = await cluster.waitForActive('journal-remote@2.service', all, 60_000, 1);
});
afterAll(async () => {
  await lab.down();
  rmSync(mirror, { recursive: true, force: true });
});

test('a sender refuses a receiver with another certificate', async () => {
  const ran = await lab.try(
    survivor,
    `openssl req -x509 -newkey ed25519 -nodes -subj /CN=other -keyout /root/key -out /root/other 2>/dev/null
    timeout 30 /usr/lib/systemd/systemd-journal-upload -u https://2.journal-remote.muster --key=- --cert=- --trust=/root/other`,
  );
  expect(ran).toMatchObject({ status: 1, stderr: expect.stringMatching(/SSL certificate/) });
});

// Once this fails, the example can authenticate its senders too.
test("Debian's receiver cannot check the certificates of senders", async () => {
  const ran = await lab.try(1, '/usr/lib/systemd/systemd-journal-remote --trust=/dev/null');
  expect(ran.stderr).toContain('--trust= is not available');
});

test('the last lines of a dead machine can be read, although it had a receiver', async () => {
  await lab.sh(dead, 'echo the last words | systemd-cat -t test');
  await untilText(() => linesOf(dead, 2), /the last words/);
  await lab.kill(dead);
  await untilText(() => ctl('list-machines --state=absent --no-legend | wc -l'), '1');
  // The guide's command names the template, and has to find the receiver that is left.
  expect(await linesOf(dead, '')).toContain('the last words');
});

test('a flood of lines stays within the limit, and leaves those of the dead machine', async () => {
  // journald limits the rate of each service, so the lines are few and long.
  await lab.sh(
    survivor,
    '{ head -c 30M /dev/urandom | base64 -w 20000; echo the end; } | systemd-cat -t test',
  );
  await untilText(() => linesOf(survivor, 2), /the end/, 120_000);
  const megabytes = await lab.sh(survivor, 'du -sm /var/lib/journal-remote/ | cut -f1');
  expect(Number(megabytes)).toBeLessThanOrEqual(8 + all.length * 2);
  expect(await linesOf(dead, 2)).toContain('the last words');
});

test('a receiver that returns gets the lines that it has missed', async () => {
  await lab.boot(dead);
  await cluster.waitForActive('journal-remote@1.service', all, 120_000, survivor);
  await untilText(() => linesOf(survivor, 1), /the end/, 180_000);
  await untilText(() => ctl('status --exit-code >/dev/null; echo $?'), '0');
});
