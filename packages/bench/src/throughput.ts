import { writing } from '@muster/lab/fixtures/fake-os';
import type { Site } from '@muster/lab/fixtures/site';
import { step } from './progress.ts';
import { percentile } from './row.ts';
import type { Row } from './row.ts';

const rounds = 15;

const unit = `[Service]
ExecStart=node -e "require('http').createServer((q, s) => s.end('ok')).listen(8081)"
[X-Fleet]
Ports=8081
Route=fast.test
Route=kept.test
`;

/** The ports of the hand-written file: with HAProxy's defaults, and with muster's way to connect. */
const floors = [
  { port: 8443, line: '' },
  { port: 8444, line: 'option http-server-close' },
] as const;

/** `kept.test` has the directive `option http-keep-alive`. */
const comparisons = [
  { name: 'both connect for each request', route: 'fast.test', floor: 'fast.test:8444' },
  { name: 'both keep their connections', route: 'kept.test', floor: 'fast.test:8443' },
  { name: 'only the floor keeps them', route: 'fast.test', floor: 'fast.test:8443' },
] as const;

function handWritten(address: string): string {
  const listens = floors.map(
    ({ port, line }) => `listen port${port}
  bind :${port} ssl crt /opt/floor.pem alpn h2,http/1.1
  ${line}
  server copy ${address}:8081`,
  );
  return `global
  log stdout format short daemon
defaults
  mode http
  log global
  option httplog
  option forwardfor
  timeout connect 5s
  timeout client 50s
  timeout server 50s
${listens.join('\n')}`;
}

/** Compares a route with hand-written files for the same HAProxy and the same copy, on machine 1. */
export async function throughputRows(site: Site): Promise<Row[]> {
  const { cluster } = site.shop;
  step('requests a second, beside HAProxy with a hand-written file');
  await cluster.launch([{ name: 'fast.service', file: unit }]);
  await cluster.lab.sh(
    1,
    `set -e; ${writing({ '/opt/floor.cfg': handWritten(cluster.at(1).address) })}
    echo 127.0.0.1 fast.test kept.test >>/etc/hosts
    echo option http-keep-alive | musterctl credential set route-haproxy.kept.test
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=fast.test -keyout /opt/floor.pem.key -out /opt/floor.pem
    systemd-run -p Type=notify haproxy -Ws -f /opt/floor.cfg`,
  );
  for (const host of ['fast.test', 'kept.test']) await site.untilLoaded(host);
  const targets = comparisons.flatMap(({ route, floor }) => [route, floor]);
  const rates = new Map<string, number[]>(targets.map((target) => [target, []]));
  for (let round = 0; round < rounds; round += 1) {
    for (const [target, samples] of rates) {
      const said = await cluster.lab.sh(1, `wrk -t 1 -c 32 -d 2s https://${target}/`);
      if (/Non-2xx|Socket errors/.test(said)) throw new Error(`requests have failed:\n${said}`);
      samples.push(Number(/Requests\/sec:\s*(\d+)/.exec(said)?.[1]));
    }
  }
  const median = (target: string): number => percentile(rates.get(target) ?? [], 0.5);
  return comparisons.map(({ name, route, floor }) => {
    const ratio = median(route) / median(floor);
    return {
      what: `requests a second of a route: ${name}`,
      measured: `${median(route)}`,
      floor: `${median(floor)}`,
      ratio,
    };
  });
}
