// lab: 300 s
// needs: root:bare-trixie sshd curl
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { writeFileSync } from 'node:fs';
import { listeningPorts, portsOpenToOutsider } from '@muster/lab/fixtures/outsider';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { secretsOnLink } from './capture.ts';
import { Laptop } from '../setup/laptop.ts';

// The hosts have only addresses of a documentation range, which muster takes for public ones.

jest.setTimeout(1_200_000);

const lab = new Lab();
const test = sequenceIn(lab);
const laptop = new Laptop(lab);
const machines = [1, 2, 3];
const at = (machine: number): string => `203.0.113.${10 + machine}`;

const site = `use IO::Socket::INET;
$SIG{PIPE} = 'IGNORE';
my $server = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die;
while (my $client = $server->accept) {
  while (<$client>) { last if /^\\r$/ }
  print $client "HTTP/1.0 200 OK\\r\\n\\r\\nsecret-page.";
}`;

const oracleRules = `*filter
-A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT
-A INPUT -p icmp -j ACCEPT
-A INPUT -i lo -j ACCEPT
-A INPUT -p udp --sport 123 -j ACCEPT
-A INPUT -p tcp -m state --state NEW -m tcp --dport 22 -j ACCEPT
-A INPUT -s ${at(2)},${at(3)} -j ACCEPT
-A INPUT -j REJECT --reject-with icmp-host-prohibited
-A FORWARD -j REJECT --reject-with icmp-host-prohibited
COMMIT`;

/** Asks the proxy of machine 1, which gets the page from machine 3. */
const untilServed = (): Promise<string> =>
  untilText(
    () =>
      laptop.sh(
        `musterctl routes --ca >ca.pem; curl -fsS --cacert ca.pem --connect-to ::${at(1)}: https://site.localhost/`,
      ),
    'secret-page.',
  );

async function deploySite(): Promise<void> {
  writeFileSync(`${laptop.directory}/site.pl`, site);
  await lab.sh(3, `cp ${laptop.directory}/site.pl /opt`);
  const { id } = await lab.machine(3);
  await laptop.sh(`mkdir -p site
    printf '[Service]\\nExecStart=/usr/bin/perl /opt/site.pl\\n[X-Fleet]\\nMachineID=${id}\\nPorts=auto\\nRoute=site.localhost\\n' >site/site.service
    musterctl apply --yes --project site site`);
  await untilServed();
}

afterAll(() => lab.down());
afterAll(() => laptop.remove());

test('a plain setup encrypts, and a capture on the link shows no payload', async () => {
  await laptop.boot(3, 'bare-trixie', 'iptables wireguard-tools wireguard-go');
  await lab.net('ip', 'address', 'add', '203.0.113.1/24', 'dev', 'br0');
  for (const { machine, address } of (await lab.status()).machines) {
    await lab.changeAddress(machine, at(machine));
    await laptop.sh(`sed -i 's/ ${address}$/ ${at(machine)}/' config`);
  }
  // This host lacks only wireguard-go, unless the kernel has WireGuard.
  await lab.sh(3, 'apt-get -qy --no-install-recommends install wireguard-tools');

  const said = await laptop.onTerminal('musterctl setup m1 m2 m3');

  expect(said).toMatch(/Set up encryption, because[^]*running apt \(\d+ s\)[^]*cluster is ready/);
  expect(said).not.toMatch(/warning|Reading package lists|Unpacking/);
  expect(await laptop.sh('musterctl cluster')).toContain('encryption=on');
  await deploySite();
  expect(await secretsOnLink(lab, untilServed, at(1))).toEqual([]);
});

test("an outsider reaches only ssh, the proxy, the API and WireGuard's port", async () => {
  for (const machine of machines) {
    await untilText(async () => (await listeningPorts(lab, machine)).join(), /\b443\b/);
    const ports = await listeningPorts(lab, machine);
    expect(ports).toEqual(expect.arrayContaining([7451, 7452]));
    const expected = machine === 2 ? [80, 443, 7450, 22_222] : [22, 80, 443, 7450];
    expect(await portsOpenToOutsider(lab, at(machine), ports)).toEqual(expected);
    const udp = await lab.sh(machine, 'ss -Hlun');
    expect(new Set(udp.match(/(?<=:)\d+(?= )/g))).toEqual(new Set(['7453']));
  }
});

test("status names the rules of Oracle's images, and its commands open the proxy", async () => {
  await lab.sh(
    1,
    `set -e; apt-get -qy install iptables; echo '${oracleRules}' >/root/rules.v4
    iptables-restore /root/rules.v4; install -D /root/rules.v4 /etc/iptables/rules.v4`,
  );
  const status = (): Promise<string> => lab.sh(1, 'musterctl status');
  const said = await untilText(status, /Visitors cannot reach the proxy/);
  expect(await portsOpenToOutsider(lab, at(1), [22, 80, 443])).toEqual([22]);

  await lab.sh(1, /iptables -I .*/.exec(said)?.[0] ?? 'false');

  await untilServed();
  await untilText(status, /^(?![^]*iptables)/);
  await lab.sh(1, 'iptables -F');
});

test('with UDP blocked, a single host that grows fails until the user chooses clear text', async () => {
  for (const machine of machines.toReversed())
    await lab.sh(machine, 'musterctl leave --force --yes');
  await lab.sh(
    3,
    `nft 'table inet provider { chain i { type filter hook input priority 0; udp dport 7453 drop; }; }'`,
  );
  expect(await laptop.sh('musterctl setup --yes --name second m1')).not.toContain('ncryption');

  const setup = 'musterctl setup --yes --name second m1 m2 m3';
  const failure = { status: 1, stderr: expect.stringMatching(/--no-encryption[^]*UDP port 7453/) };
  expect(await laptop.try(setup)).toMatchObject(failure);
  expect(await laptop.try(setup)).toMatchObject(failure);
  expect(await lab.sh(1, 'musterctl status')).toContain('clear text between public addresses');

  await laptop.sh(`${setup} --no-encryption`);
  await untilText(() => lab.sh(1, 'musterctl status'), /^(?![^]*clear text)/);
  await deploySite();
  expect(await secretsOnLink(lab, untilServed, at(1))).toEqual(['secret-page']);
  expect(await laptop.sh('musterctl setup m1 m2 m3')).not.toContain('Set up encryption');
});
