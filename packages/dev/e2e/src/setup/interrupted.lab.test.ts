// lab: 300 s
// needs: root:bare-bookworm sshd deb
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Lab, untilText } from '@muster/lab/lab';
import { sh } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { Laptop } from './laptop.ts';

// Debian 12, on a private network that the laptop cannot reach.

jest.setTimeout(1_200_000);

const lab = new Lab();
const test = sequenceIn(lab);
const laptop = new Laptop(lab);
const pids = () =>
  Promise.all([1, 2].map((each) => lab.sh(each, 'systemctl show -P MainPID muster-etcd proxy')));

afterAll(() => lab.down());
afterAll(() => laptop.remove());

test('setup can be killed at each step, and ends in the same state', async () => {
  await laptop.boot(3, 'bare-bookworm', 'nodejs');
  for (const { machine, pid } of (await lab.status()).machines)
    await lab.net(
      'nsenter',
      `--net=/proc/${pid}/ns/net`,
      'ip',
      'address',
      'add',
      `192.168.77.${machine}/24`,
      'dev',
      'eth0',
    );
  const killedAt = new Set<string>();
  const isNewStep = (line: string): boolean =>
    /^(?:m\d: |Logged in)/.test(line) && !killedAt.has(line) && killedAt.add(line).has(line);
  const setup = 'exec musterctl setup --yes --address 192.168.77.1 m1 m2 --install nodejs';
  let ran = await laptop.try(setup, isNewStep);
  while (ran.status === null) ran = await laptop.try(setup, isNewStep);
  expect(ran).toMatchObject({ status: 0 });
  expect([...killedAt].join('\n')).toMatch(
    /sending[^]*installing[^]*creating[^]*firewall[^]*joining[^]*proxy[^]*Logged/,
  );
  expect(await laptop.sh('musterctl cluster')).toContain('firewall=on');
  const holders = await laptop.sh('musterctl certificate list');
  expect(holders.match(/ (?:server|worker|admin) /g)?.join('')).toBe(' server  server  admin ');
  expect(await lab.sh(1, 'ls /var/lib/muster /usr/lib')).not.toMatch(/^setup-|muster-setup/m);
});

test('a page is served over HTTPS, after a deploy through the stored tunnel', async () => {
  expect(await laptop.sh('cat .config/muster/clusters/*/tunnels')).toMatch(
    /^m1 https:\/\/192.168.77.1:7450\nm2 /,
  );
  await laptop.sh(`mkdir notes; cd notes
    echo 'require("http").createServer((_, res) => res.end("Notes")).listen(process.env.PORT)' >index.js
    musterctl new node --no-build; musterctl apply --yes units`);
  const { address } = await lab.machine(2);
  const page = `musterctl routes --ca >ca.pem; curl -fsS --cacert ca.pem --connect-to ::${address}: https://notes.localhost/`;
  await untilText(() => laptop.sh(page), 'Notes');
});

test('an unfinished run does not call the cluster ready while its proxy fails', async () => {
  await laptop.sh('musterctl stop proxy');
  await lab.sh(
    1,
    'echo init 192.168.77.1 >/var/lib/muster/setup-step; chmod 700 /usr/sbin/haproxy',
  );
  expect(await laptop.try('musterctl setup --yes m1 m2')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('proxy.service'),
  });
  await lab.sh(1, 'chmod 755 /usr/sbin/haproxy');
  await untilText(() => laptop.sh('musterctl list-units -o json proxy'), /(?:"passing".*){2}/s);
  expect(await laptop.sh('musterctl setup --yes m1 m2')).toContain('The cluster is ready');
});

test('a host that is named alone starts no second cluster', async () => {
  expect(await laptop.try('musterctl setup --yes m3')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('name one of its servers too'),
  });
});

test('a newer package upgrades the members in turn, and a new host joins', async () => {
  await sh(
    `dpkg-deb -R ${await lab.package()} newer; sed -i 's/^Version: .*/&+1/' newer/DEBIAN/control
    dpkg-deb -Znone -b newer newer.deb`,
    laptop.directory,
  );
  const before = await pids();
  const said = await laptop.sh(
    `musterctl setup --yes --package ${laptop.directory}/newer.deb m3 m2 m1`,
  );
  expect(said).toMatch(/m2: installing[^]*m1: installing[^]*m3: joining as a server/);
  expect(said.match(/^m\d: sending muster$/gm)).toEqual(['m2: sending muster']);
  expect(said).toMatch(/m3: installing .*nodejs[^]*m3: joining/);
  expect(await pids()).toEqual(before);
  expect(await lab.sh(1, 'dpkg-query -W muster; ls /usr/lib/muster')).toMatch(
    /\+1\netcd\netcdutl\nmuster$/,
  );
  expect(await laptop.sh('musterctl setup m1 m2 m3')).not.toMatch(/upgrade|install/);
});

test('the login goes through another server when one is down', async () => {
  await laptop.sh('head -n 1 .config/muster/clusters/*/tunnels | grep ^m1');
  await lab.kill(1);
  await untilText(() => laptop.sh('musterctl servers'), /3 servers vote, 2 answer/);
});

test('a forgotten machine that returns is not called set up', async () => {
  const { id } = await lab.machine(1);
  await untilText(() => laptop.sh(`musterctl machine forget --yes ${id}`), /is removed\./);
  await lab.boot(1);
  await untilText(() => laptop.sh('ssh m1 systemctl is-active musterd'), /^active/);
  expect(await laptop.try('musterctl setup --yes m2 m1')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('m1 is not present in the cluster'),
  });
});
