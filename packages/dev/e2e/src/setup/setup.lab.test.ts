// lab: 220 s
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
const enableUfw = (machine: number) =>
  lab.sh(
    machine,
    `set -e; DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends install ufw
    ufw allow 22,22222/tcp; ufw --force enable`,
  );
/** The ports of each machine that an outsider reaches in the cluster that `setup` has made. */
const openAfterSetup: number[][] = [];

afterAll(() => lab.down());
afterAll(() => laptop.remove());

test('hosts that are unreachable or have the same ID are named before anything changes', async () => {
  await laptop.boot(3, 'bare-trixie', 'nodejs ufw hello');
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
    stdout: expect.stringMatching(/m2 +Debian 13.* server +install muster .*nodejs, rsync; join/),
  });
  expect(await onAll('find /var/lib /var/cache /usr/bin /usr/lib -name "muster*"')).toEqual([
    '',
    '',
    '',
  ]);
});

test('a joining host whose ufw admits only ssh is refused, because --yes opens no port', async () => {
  await enableUfw(3);
  const { address } = await lab.machine(1);
  expect(await laptop.try(`${setup} --yes`)).toMatchObject({
    status: 1,
    stdout: expect.stringContaining(`root@m3 needs these rules:\n  ufw allow from ${address}\n`),
    stderr: expect.stringMatching(/--ufw\n.*nothing was changed\n {2}root@m1 cannot reach root@m3/),
  });
});

test('three commands lead to a page over HTTPS, on hosts whose ufw admits only ssh', async () => {
  await Promise.all([1, 2].map(enableUfw));
  await lab.sh(1, 'mount --bind /var/cache /var/cache && mount -o remount,bind,noexec /var/cache');
  await lab.sh(3, `echo 'printf Welcome' >/root/.bashrc`);
  await laptop.sh(`printf 'Host m3\\nRemoteCommand tmux\\n' >>config`);
  // With a second address, which the others do not reach, setup has to choose.
  for (const { machine, pid } of (await lab.status()).machines) {
    const change =
      machine === 1
        ? 'address add 192.168.78.1/24 dev eth0'
        : 'route add 192.168.78.1 via 192.168.78.254 dev eth0 onlink';
    await lab.net('nsenter', `--net=/proc/${pid}/ns/net`, 'ip', ...change.split(' '));
  }
  const said = await laptop.sh(
    `while sleep 1; do echo y; done | TERM=dumb script -E never -qec '${setup}' /dev/null`,
  );
  expect(said).toMatch(/Add these rules to ufw[^]*Make these changes[^]*The cluster is ready/);
  expect(said).not.toMatch(/muster1_|warning/);
  expect(said.match(/m\d: sending muster\b(?!\.)/g)).toEqual(['m1: sending muster']);
  expect(said).toContain('ufw allow from 192.168.78.1');
  expect(await lab.sh(2, 'ufw show added')).not.toContain('192.168.78.1');
  await laptop.sh(`mkdir notes; cd notes; git init -q . || true; echo '{}' >package.json
    echo 'require("http").createServer((_, res) => res.end("Notes")).listen(process.env.PORT)' >index.js
    musterctl new node --no-build; musterctl apply --yes units`);
  for (const { address } of (await lab.status()).machines) {
    const page = `musterctl routes --ca >ca.pem; curl -fsS --cacert ca.pem --connect-to ::${address}: https://notes.localhost/`;
    await untilText(() => laptop.sh(page), 'Notes');
  }
  expect(await laptop.sh('musterctl servers')).toContain('3 servers vote');
  expect(await laptop.sh('musterctl token list -o json')).toBe('[]');
  await untilText(() => laptop.sh('musterctl status --exit-code && echo well'), /well$/);
});

test('musterctl ssh logs in as setup did', async () => {
  const whoami = async (machine: number) =>
    laptop.sh(`musterctl ssh ${(await lab.machine(machine)).id} whoami`);
  expect([await whoami(1), await whoami(2)]).toEqual(['root', 'kim']);
});

test('a later run reports a closed port and adds a package, and a second laptop gets its own name', async () => {
  await lab.sh(3, 'ufw delete allow 443/tcp');
  const said = await laptop.sh('XDG_CONFIG_HOME=~/second musterctl setup m1 m3');
  expect(said.match(/^ {2}ufw .*/gm)).toEqual(['  ufw allow 443/tcp']);
  expect(said).toContain('this computer cannot reach m3 on port 443 at');
  expect(said).toMatch(/as nobody-2 [^]*visitors may not get through/);
  expect(await laptop.sh('musterctl cluster')).toContain(' packages=nodejs ');
  // This holds the lock of apt's archives, as a download does, until setup pauses to try again.
  await lab.sh(
    3,
    `systemd-run -u download -p Type=notify -p NotifyAccess=all python3 -c 'import fcntl, os
lock = open("/var/cache/apt/archives/lock", "w")
fcntl.lockf(lock, fcntl.LOCK_EX)
os.system("systemd-notify --ready; until pgrep -fx sleep.5; do sleep 1; done")'`,
  );
  expect(await laptop.sh('musterctl setup --yes --ufw m1 m2 m3 --install hello')).toMatch(
    /m3: installing hello[^]*All hosts are set up/,
  );
  expect(await laptop.sh('musterctl cluster')).toContain(' packages=nodejs,hello ');
  expect(await laptop.sh('musterctl token create reader kim')).toContain('add: --tunnel m');
});

test("an outsider reaches only ssh, the proxy and muster, also if a unit declares ssh's port", async () => {
  await onAll('ufw disable');
  await laptop.sh(`printf '[Service]\\nExecStart=/bin/sleep infinity\\n[X-Fleet]\\nGlobal=yes\\nPorts=22 22222\\n' >git.service
    musterctl start git.service`);
  const listening: number[] = [];
  for (const { machine, address } of (await lab.status()).machines) {
    const ports = await listeningPorts(lab, machine);
    listening.push(...ports.filter((port) => port !== 22_222));
    const expected = machine === 2 ? [80, 443, 7450, 22_222] : [22, 80, 443, 7450];
    openAfterSetup.push(await portsOpenToOutsider(lab, address, ports));
    expect(openAfterSetup.at(-1)).toEqual(expected);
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
  const said = await laptop.sh(setup);
  expect(said).toMatch(/m2 .* server +none/);
  expect(said).not.toContain('through ssh');
  expect(await onAll(state)).toEqual(before);
  expect(before.join()).not.toContain('muster-firewall');
  expect(await laptop.sh('musterctl cat proxy')).toContain('CheckRestartSec=41s');
});

test("a cluster from init and join has the same open ports, apart from the proxy's", async () => {
  for (const machine of [3, 2, 1]) await lab.sh(machine, 'musterctl leave --force --yes');
  const { machines } = await lab.status();
  const said = await lab.sh(1, `musterctl init --address ${machines[0]?.address}`);
  const [asServer = '', asWorker = ''] = said.match(/musterctl join .*/g) ?? [];
  await lab.sh(2, asServer);
  await lab.sh(3, asWorker);
  await lab.sh(
    1,
    `cd /root
    printf '[Service]\\nExecStart=node -e "%s"\\n[X-Fleet]\\nGlobal=yes\\nPorts=8040\\n' 'net.createServer().listen(8040)' >admin.service
    musterctl start admin.service`,
  );

  const open: number[][] = [];
  for (const { machine, address } of machines) {
    await untilText(async () => (await listeningPorts(lab, machine)).join(), /\b8040\b/);
    open.push(await portsOpenToOutsider(lab, address, await listeningPorts(lab, machine)));
  }
  expect(open).toEqual(
    openAfterSetup.map((ports) => ports.filter((port) => port !== 80 && port !== 443)),
  );
  expect(await lab.sh(1, 'musterctl cluster')).toContain('rebalance=auto');
});
