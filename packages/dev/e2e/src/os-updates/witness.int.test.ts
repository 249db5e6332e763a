// needs: lab apt nft
import { runProgram } from '@muster/systemd/programs/run-program';
import { undoProgram } from '@muster/updates/undo/update-undo';
import script from './witness-network.sh' with { type: 'text' };

jest.setTimeout(120_000);

/** These verbs replace the program's own. Only a single server has contact with its etcd. */
const verbs = `
if (shift eq 'note') {
  my %state = (note_network(split ' ', $ARGV[0]), quorum => $ARGV[0] ? 1 : 0);
  write_file('/run/state', join "\\0", %state);
  print join(' ', grep({ $state{$_} } qw(pinged neighbours sources)), network_warning(\\%state) || ());
} else {
  my $state = { split /\\0/, read_file('/run/state'), -1 };
  print ': ', network_fault($state, !$state->{quorum}) || 'well';
}`;

/** Returns the kinds of witnesses before the update, and the verdict after it. */
async function judge(family: number, before: string, after: string): Promise<string> {
  const input = [undoProgram().replace(/^my %verbs[^]*/m, () => verbs)];
  const unshare = ['unshare', '--net', '--pid', '--kill-child', '--mount-proc'];
  const command = [...unshare, 'bash', '-c', script, 'bash', String(family), before, after];
  const { stdout, errorText } = await runProgram(command, { input, timeoutMs: 100_000 });
  return stdout + errorText;
}

const unplug = 'firewall netdev ingress drop';
const noSource = 'use_source copy:/srv';
const worker = 'servers="[$server]:2379"';

describe.each([
  ['with IPv6 only', 6],
  ['[nightly] with IPv4 only', 4],
])('%s', (_title, family) => {
  test.each([
    ['a dead interface', 'ignore_pings', unplug, 'neighbours sources: no-network'],
    ["a mirror's outage", 'ignore_pings', 'stop_mirror', 'neighbours sources: well'],
  ])('%s behind a gateway without pings', async (_, before, after, expected) => {
    expect(await judge(family, before, after)).toBe(expected);
  });

  test.each([
    [
      'a dead interface without a source',
      `ignore_pings; ${noSource}`,
      unplug,
      'neighbours: no-network',
    ],
    ['a gateway that stops answering pings', '', 'ignore_pings', 'pinged sources: well'],
    ['a firewall', '', 'firewall inet input drop', 'pinged sources: no-network'],
    [
      'a firewall that passes ARP and NDP',
      'ignore_pings',
      "firewall inet input 'meta l4proto tcp drop'",
      'neighbours sources: no-network',
    ],
    [
      'an outgoing firewall',
      'ignore_pings',
      'firewall inet output drop',
      'neighbours sources: no-network',
    ],
    ["the server's outage", `ignore_pings; ${noSource}; ${worker}`, '', 'neighbours: well'],
    ['a dead worker', `ignore_pings; ${worker}`, unplug, 'neighbours sources: no-network'],
    ['no witness', unplug, '', 'misses-lost-network: well'],
  ])('[nightly] %s', async (_, before, after, expected) => {
    expect(await judge(family, before, after)).toBe(expected);
  });
});

const tunnel = 'ip link add tunnel up type veth peer end; ip link set end up';
const proxy = 'Acquire::http::Proxy \\"http://user:secret@$host:80/\\";';

test.each([
  [
    'a proxy stands in for its sources',
    `use_source https://mirror.invalid/; echo "${proxy}" >>/run/apt.conf`,
    'pinged sources: well',
  ],
  [
    'a source may bypass the proxy',
    `echo "Acquire::http { Proxy \\"http://$server\\"; Proxy::$host DIRECT; };" >>/run/apt.conf`,
    'pinged sources: well',
  ],
  [
    'a list of mirrors is read',
    'printf "# list\\nhttp://$host/\\tpriority:1\\n" >/run/list; use_source mirror+file:/run/list',
    'pinged sources: well',
  ],
  [
    'a source on this machine is no witness',
    'ip address add $mirror dev eth0; mirror() { "$@"; }; rm /run/ready; start_mirror',
    'pinged: well',
  ],
  [
    'witnesses outside the tunnel to the servers do not count',
    `${worker}; ${tunnel}; ip route add $server dev tunnel`,
    'blames-outage: no-network',
  ],
  [
    "they count if etcd bypasses the tunnel, as with muster's encryption",
    `${worker}; ${tunnel}; ip route add $server dev tunnel table 9; ip rule add pref 2 lookup 9
    ip rule add pref 1 ipproto tcp dport 2379 lookup main`,
    'pinged sources: well',
  ],
])('%s', async (_, before, expected) => {
  expect(await judge(4, before, '')).toBe(expected);
});
