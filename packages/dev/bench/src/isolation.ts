// One server has 100 isolated projects. A program of the last one connects to its own port on
// loopback, accepts and closes, which leaves the rules as large a share of the time as they can
// have. Turns with and without the tables alternate while musterd is stopped.

import { installation } from '@muster/lab/fixtures/fresh-machines';
import { untilText } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import { step } from './progress.ts';
import { percentile } from './row.ts';
import type { AddRows } from './row.ts';

const projects = 100;
const pairs = 31;
const connections = 20_000;
const portOf = (project: number): number => 8000 + 10 * project;

/** Prints the nanoseconds that the connections take. A reset leaves no socket in TIME_WAIT. */
const client = `use Socket;
my ($port, $count) = @ARGV;
my $address = pack_sockaddr_in($port, inet_aton("127.0.0.1"));
socket(my $server, AF_INET, SOCK_STREAM, 0);
bind($server, $address) && listen($server, 16) or die "listen: $!";
my $began = qx(date +%s%N);
for (1 .. $count) {
  socket(my $client, AF_INET, SOCK_STREAM, 0);
  setsockopt($client, SOL_SOCKET, SO_LINGER, pack("ii", 1, 0));
  connect($client, $address) or die "connect: $!";
  accept(my $peer, $server);
  close $client;
}
print qx(date +%s%N) - $began;`;

const withTables = 'nft -f /run/muster-isolation/ordinary.nft; systemctl start muster-isolation';
const withoutTables = 'systemctl stop muster-isolation; nft delete table inet muster';

/** Compares the rate of new connections with the rules of 100 projects to that without rules. */
export async function isolationRows(lab: Lab, add: AddRows): Promise<void> {
  await lab.up(1, { system: 'trixie', etcd: 0, netAdmin: true });
  await lab.sh(1, `${installation()}; musterctl init --address ${(await lab.machine(1)).address}`);
  step(`setting the limits of ${projects} projects`);
  await lab.sh(1, `node -e '${setAllLimits()}'`);
  const chains = 'nft list table inet muster-owned | grep -c "chain project-p"';
  await untilText(() => lab.sh(1, chains), String(projects));
  await lab.sh(1, `systemctl stop musterd; cat >/root/client.pl <<'END'\n${client}\nEND`);
  const run = (port: number, count: number): string =>
    `systemd-run -q --pipe --slice confined-p${projects}.slice perl /root/client.pl ${port} ${count}`;
  const isEnforced = (await lab.try(1, run(portOf(1), 1))).stderr.includes('Connection refused');
  const rate = async (change: string): Promise<number> =>
    (connections * 1e9) /
    Number(await lab.sh(1, `set -e; ${change}; ${run(portOf(projects), connections)}`));
  step(`${pairs} turns with the tables and without them`);
  const rates = [];
  for (let pair = 0; pair < pairs; pair++)
    rates.push({ without: await rate(withoutTables), with: await rate(withTables) });
  const median = (samples: number[]): number => percentile(samples, 0.5);
  add({
    what: `isolation: new connections a second on loopback, with ${projects} projects`,
    measured: median(rates.map((each) => each.with)).toFixed(0),
    floor: median(rates.map((each) => each.without)).toFixed(0),
    ratio: median(rates.map((each) => each.with / each.without)),
    hasFailed: !isEnforced,
  });
}

/** Returns a script for Node, because 100 starts of musterctl would take most of the run. */
function setAllLimits(): string {
  const requests = Array.from({ length: projects }, (_, i) => ({
    path: `/v1/limits/p${i + 1}`,
    body: {
      memoryBytes: 2 ** 30,
      milliCpus: 1000,
      units: 1,
      ports: [{ first: portOf(i + 1), last: portOf(i + 1) + 4 }],
      connect: [{ first: 5432, last: 5432 }],
    },
  }));
  return `const options = { socketPath: "/run/muster/muster.sock", method: "PATCH", headers: { "content-type": "application/json" } };
    const send = ([next, ...rest]) => next && http.request({ ...options, path: next.path }, (answer) => {
      if (answer.statusCode !== 200) throw new Error(next.path + ": " + answer.statusCode);
      answer.resume().on("end", () => send(rest));
    }).end(JSON.stringify(next.body));
    send(${JSON.stringify(requests)});`;
}
