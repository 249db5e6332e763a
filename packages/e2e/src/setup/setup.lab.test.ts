// lab: 200 s
// needs: root:bare-trixie sshd curl
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { listeningPorts, portsOpenToOutsider } from '@muster/lab/fixtures/outsider';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { Laptop } from './laptop.ts';

jest.setTimeout(1_200_000);

const lab = new Lab();
const test = sequenceIn(lab);
const laptop = new Laptop(lab);
const setup = 'musterctl setup root@m1 m2 root@m3 --install nodejs';
const onAll = (command: string) => Promise.all([1, 2, 3].map((each) => lab.sh(each, command)));

afterAll(() => lab.down());
afterAll(() => laptop.remove());

test('hosts that are unreachable or have the same ID are named before anything changes', async () => {
  await laptop.boot(3, 'bare-trixie', 'nodejs');
  expect(await laptop.try('musterctl setup --yes m1 m3:23')).toMatchObject({
    status: 3,
    stderr: expect.stringMatching(/nothing was changed\n {2}m3:23: .*refused/),
  });
  expect(await laptop.try('musterctl setup --yes m1 m2 root@m1')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('m1 and root@m1 have the same machine ID'),
  });
  expect(await laptop.try(setup)).toMatchObject({
    status: 2,
    stdout: expect.stringMatching(/m2 +Debian 13.* server +install muster .*nodejs; join/),
  });
  expect(await onAll('find /var/lib /var/cache /usr/bin -name "muster*"')).toEqual(['', '', '']);
});

test('three commands lead to a page over HTTPS', async () => {
  // With a second address, which the others do not reach, setup has to choose.
  const network = `--net=/proc/${(await lab.machine(1)).pid}/ns/net`;
  await lab.net('nsenter', network, 'ip', 'address', 'add', '192.168.78.1/24', 'dev', 'eth0');
  expect(await laptop.sh(`${setup} --yes`)).not.toMatch(/muster1_|through ssh/);
  await laptop.sh(`mkdir notes; cd notes; git init -q . || true; echo '{}' >package.json
    echo 'require("http").createServer((_, res) => res.end("Notes")).listen(process.env.PORT)' >index.js
    musterctl new node; musterctl apply --yes units`);
  const { address } = await lab.machine(3);
  const page = `musterctl routes --ca >ca.pem; curl -fsS --cacert ca.pem --connect-to ::${address}: https://notes.localhost/`;
  await untilText(() => laptop.sh(page), 'Notes');
  expect(await laptop.sh('musterctl servers')).toContain('3 servers vote');
  expect(await laptop.sh('musterctl token list -o json')).toBe('[]');
  await untilText(() => laptop.sh('musterctl status --exit-code && echo well'), /well$/);
});

test("an outsider reaches only ssh, the proxy and muster, also if a unit declares ssh's port", async () => {
  await laptop.sh(`printf '[Service]\\nExecStart=/bin/sleep infinity\\n[X-Fleet]\\nGlobal=yes\\nPorts=22 22222\\n' >git.service
    musterctl start git.service`);
  const listening: number[] = [];
  for (const { machine, address } of (await lab.status()).machines) {
    const ports = await listeningPorts(lab, machine);
    listening.push(...ports.filter((port) => port !== 22_222));
    const expected = machine === 2 ? [80, 443, 7450, 7451, 22_222] : [22, 80, 443, 7450, 7451];
    expect(await portsOpenToOutsider(lab, address, ports)).toEqual(expected);
  }
  expect(listening).toContain(7452);
  expect(Math.max(...listening)).toBeGreaterThanOrEqual(20_000);
});

test('running it again leaves the settings and processes alone', async () => {
  await laptop.sh(`musterctl cluster set firewall=off; mkdir proxy
    musterctl cat proxy | sed s/^CheckRestartSec=.*/CheckRestartSec=41s/ >proxy/proxy.service
    musterctl apply --yes --project proxy proxy`);
  const state = 'systemctl show -P MainPID musterd muster-etcd proxy; nft list tables';
  const before = await onAll(state);
  expect(await laptop.sh(setup)).toMatch(/m2 .* server +none/);
  expect(await onAll(state)).toEqual(before);
  expect(before.join()).not.toContain('muster-firewall');
  expect(await laptop.sh('musterctl cat proxy')).toContain('CheckRestartSec=41s');
});
