import { quote } from '@muster/lab/cluster';
import type { Cluster } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';
import type { UnitWriteRequest } from '@muster/protocol/bodies';
import { machinesOf } from './shape.ts';

const firstPort = 10_000;

/** Every Debian has Perl, which starts nearly as cheaply as `sleep` if it loads no module. */
const listenerProgram = String.raw`
  ($unix, $inet, $stream, $datagram, $socketLevel, $reuseAddress) = (1, 2, 1, 2, 1, 2);
  $SIG{PIPE} = 'IGNORE';
  socket(S, $inet, $stream, 0) && setsockopt(S, $socketLevel, $reuseAddress, 1) or die $!;
  bind(S, pack('S n x12', $inet, $ARGV[0])) && listen(S, 128) or die $!;
  socket(N, $unix, $datagram, 0);
  send(N, 'READY=1', 0, pack('S Z108', $unix, $ENV{NOTIFY_SOCKET})) or die $!;
  while (accept(C, S)) { print C "ok\n"; close C }`;

/** The client uses each address at once, and again just before the 5 s of Go's cache are over. */
const clientProgram = String.raw`
  use Socket; use POSIX ();
  ($count, $next) = @ARGV;
  $| = 1;
  $SIG{ALRM} = sub { die "no answer in 5 s\n" };
  $SIG{TERM} = sub { $isOver = 1 };
  $term = POSIX::SigSet->new(POSIX::SIGTERM);
  sub now { (POSIX::times())[0] / POSIX::sysconf(POSIX::_SC_CLK_TCK) }
  sub attempt {
    my ($kind, $i, $address) = @_;
    POSIX::sigprocmask(POSIX::SIG_BLOCK, $term);
    alarm 5;
    my $isGood = eval {
      $address or die "unknown name\n";
      socket(my $s, AF_INET, SOCK_STREAM, 0) or die "$!\n";
      connect($s, pack_sockaddr_in(${firstPort} + $i, $address)) or die "$!\n";
      <$s> eq "ok\n" or die "no answer\n";
    };
    alarm 0;
    print $isGood ? "ok\n" : "drain-$i.muster, $kind address: $@";
    POSIX::sigprocmask(POSIX::SIG_UNBLOCK, $term);
  }
  for $i (0 .. $count - 1) { sleep 1 until $isOver || gethostbyname("drain-$i.muster") }
  until ($isOver) {
    my ($at, $i) = (now(), $next++ % $count);
    my $address = gethostbyname("drain-$i.muster");
    attempt('fresh', $i, $address);
    push @cache, [$at, $i, $address];
    while (@cache && now() - $cache[0][0] >= 4.8) {
      my ($since, @entry) = @{shift @cache};
      attempt('cached', @entry) if now() - $since <= 5;
    }
    select(undef, undef, undef, 0.04);
  }`;

const log = '/run/drain-attempts';

/** Returns the service `drain-I`, which answers each connection. It needs `installPrograms`. */
export function listener(i: number, fleet: string): UnitWriteRequest {
  const service = `Type=notify\nExecStart=/usr/bin/perl /run/drain-listener.pl ${firstPort + i}`;
  const file = `[Service]\n${service}\n[X-Fleet]\nPorts=${firstPort + i}\n${fleet}\n`;
  return { name: `drain-${i}.service`, file };
}

export async function installPrograms(cluster: Cluster): Promise<void> {
  const script = `printf %s ${quote(listenerProgram)} >/run/drain-listener.pl
    printf %s ${quote(clientProgram)} >/run/drain-client.pl`;
  await Promise.all(machinesOf(cluster).map((machine) => cluster.lab.sh(machine, script)));
}

/** Starts a client on each machine, which connects to one listener after the other by its name. */
export async function startClients(cluster: Cluster, listeners: number): Promise<void> {
  const start = async (machine: number): Promise<void> => {
    const first = Math.floor((listeners * machine) / cluster.machines);
    await cluster.lab.sh(
      machine,
      `: >${log}; systemd-run -q -u bench-client -p StandardOutput=append:${log} perl /run/drain-client.pl ${listeners} ${first}`,
    );
    const probe = async () => {
      const saw = await cluster.lab.sh(machine, `head -n 1 ${log}`);
      return saw === 'ok' ? ({ done: true, value: saw } as const) : ({ done: false, saw } as const);
    };
    await waitFor(`the client on machine ${machine} to connect`, probe, 60_000);
  };
  await Promise.all(machinesOf(cluster).map(start));
}

/** @throws if a client has ended early */
export async function stopClients(
  cluster: Cluster,
): Promise<{ readonly attempts: number; readonly failures: readonly string[] }> {
  const script = `systemctl -q is-active bench-client && systemctl stop bench-client && cat ${log}`;
  const logs = await Promise.all(machinesOf(cluster).map((each) => cluster.lab.sh(each, script)));
  const lines = logs.flatMap((text) => text.split('\n'));
  return { attempts: lines.length, failures: lines.filter((line) => line !== 'ok') };
}
