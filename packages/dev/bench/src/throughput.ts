// The case routes puts this system's HAProxy, Traefik and Caddy in front of a Node program that
// sends 1 kB at once. It gets Traefik from conda-forge, and so needs micromamba. All three log each
// request to the journal, and have an ECDSA certificate. wrk asks them in turn, and each figure is
// the median of three turns.

import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { writing } from '@muster/lab/fixtures/fake-os';
import { longLease, untilText } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import { step } from './progress.ts';
import { percentile, seconds } from './row.ts';
import type { AddRows, Row } from './row.ts';

const repository = resolve(import.meta.dirname, '../../../..');

/** With IDLE_MS it closes idle connections without notice. `/slow` takes longer than any TCP timeout of the proxy. */
const program = `const body = 'x'.repeat(1000);
const server = require('http').createServer((request, response) => {
  if (request.url === '/slow') setTimeout(() => response.end(body), 25000);
  else if (request.method === 'POST') request.resume().on('end', () => response.end(body));
  else response.end(body);
}).listen(process.env.PORT);
const idleMs = Number(process.env.IDLE_MS);
if (idleMs) server.on('connection', (socket) => socket.setTimeout(idleMs, () => socket.destroy()));`;

/** Eight clients pause for up to 8 ms between GETs, and never retry. */
const client = `const [url, ms] = process.argv.slice(2), http = require('http');
const seen = { all: 0, failed: 0, late: 0, slowest: 0 }, end = Date.now() + Number(ms);
const get = () => new Promise((done) => http.get(url, (response) =>
  response.resume().on('close', () => done(response.complete && response.statusCode))).on('error', done));
Promise.all(Array.from({ length: 8 }, async () => {
  for (let began; (began = Date.now()) < end; seen.all++) {
    if ((await get()) !== 200) seen.failed++;
    if (Date.now() - began > 2000) seen.late++;
    seen.slowest = Math.max(seen.slowest, Date.now() - began);
    await new Promise((done) => setTimeout(done, Math.random() * 8));
  }
})).then(() => console.log(JSON.stringify(seen)));`;

/** The hosts and ports for HTTP and HTTPS. */
const proxies = {
  'with reuse': { http: 'plain.reuse.test', https: 'reuse.test' },
  'without reuse': { http: 'plain.own.test', https: 'own.test' },
  Traefik: { http: 'peer.test:8000', https: 'peer.test:8001' },
  Caddy: { http: 'peer.test:8002', https: 'peer.test:8003' },
} as const;

const peerFiles = (upstream: string) => ({
  '/opt/post.lua': 'wrk.method = "POST"\nwrk.body = string.rep("x", 1000)',
  '/opt/traefik.yaml': `global: { checkNewVersion: false, sendAnonymousUsage: false }
accessLog: {}
entryPoints: { plain: { address: ":8000" }, tls: { address: ":8001" } }
providers: { file: { filename: /opt/routers.yaml } }`,
  '/opt/routers.yaml': `http:
  routers:
    plain: { rule: Host("peer.test"), service: app, entryPoints: [plain] }
    tls: { rule: Host("peer.test"), service: app, entryPoints: [tls], tls: {} }
  services: { app: { loadBalancer: { servers: [{ url: "http://${upstream}" }] } } }
tls: { certificates: [{ certFile: /opt/peer.pem, keyFile: /opt/peer.key }] }`,
  '/opt/Caddyfile': `{
  auto_https off
}
http://peer.test:8002 {
  log
  reverse_proxy ${upstream}
}
https://peer.test:8003 {
  log
  tls /opt/peer.pem /opt/peer.key
  reverse_proxy ${upstream}
}`,
});

/** Measures what reused connections cost in faults, and then a route's speed beside Traefik and Caddy. */
export async function throughputRows(lab: Lab, add: AddRows, rounds: number): Promise<void> {
  execFileSync(`${repository}/scripts/setup`, ['wrk:wrk', 'caddy:caddy', 'haproxy:haproxy'], {
    stdio: 'inherit',
  });
  const traefik = installTraefik();
  const cluster = await Cluster.up(2, longLease, lab);
  await startRoutes(cluster);
  await measureFaults(lab, add);
  const { socket, address } = cluster.at(1);
  copyFileSync(traefik, join(dirname(socket), 'traefik'));
  const versions = await lab.sh(
    1,
    `set -e; ${writing(peerFiles(`${address}:8081`))}
    cd /opt; mv /run/muster-api/traefik .
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=peer.test -addext subjectAltName=DNS:peer.test -keyout peer.key -out peer.pem
    systemd-run -u traefik /opt/traefik --configFile=/opt/traefik.yaml
    systemd-run -u caddy-peer -E HOME=/opt caddy run --config /opt/Caddyfile
    echo $(haproxy -v | head -1 | cut -d' ' -f1,3), Traefik $(./traefik version | head -1), Caddy $(caddy version)`,
  );
  step(versions.trim());
  for (const method of ['GET', 'POST'])
    for (const scheme of ['http', 'https'] as const)
      add(...(await speedRows(lab, method, scheme, rounds)));
}

function installTraefik(): string {
  const prefix = join(
    process.env['XDG_CACHE_HOME'] ?? `${homedir()}/.cache`,
    'muster-bench/traefik',
  );
  if (!existsSync(`${prefix}/bin/traefik`))
    execFileSync('micromamba', ['create', '-qy', '-p', prefix, '-c', 'conda-forge', 'traefik']);
  return `${prefix}/bin/traefik`;
}

async function startRoutes(cluster: Cluster): Promise<void> {
  const { lab } = cluster;
  const on = (machine: number): string => `MachineID=${cluster.at(machine).id}`;
  let port = 8080;
  const units = ['reuse', 'own'].flatMap((kind) =>
    [
      `${on(1)}\nRoute=${kind}.test\nRoute=http://plain.${kind}.test\nRoute=http://cut.${kind}.test`,
      `${on(2)}\nRoute=http://cut.${kind}.test`,
      `${on(1)}\nRoute=http://idle.${kind}.test\n[Service]\nEnvironment=IDLE_MS=3`,
    ].map((lines) => ({
      name: `app-${++port}.service`,
      file: `[Service]\nExecStart=node /opt/app.cjs\nEnvironment=PORT=${port}\n[X-Fleet]\nPorts=${port}\nRouteReuse=${kind === 'reuse' ? 'all' : 'no'}\n${lines}\n`,
    })),
  );
  const hosts = ['', 'plain.', 'cut.', 'idle.'].map((each) => `${each}reuse.test ${each}own.test`);
  for (const machine of [1, 2])
    await lab.sh(machine, writing({ '/opt/app.cjs': program, '/opt/client.cjs': client }));
  await lab.sh(1, `echo 127.0.0.1 peer.test ${hosts.join(' ')} >>/etc/hosts`);
  const file = readFileSync(`${repository}/units/proxy/proxy.service`, 'utf8');
  await cluster.launch([...units, { name: 'proxy.service', file }]);
  await untilText(
    () => lab.sh(1, 'musterctl routes'),
    /^(?![^]*missing)(?:[^]*? (\d)\/\1 +2\/2){8}/,
  );
}

async function measureFaults(lab: Lab, add: AddRows): Promise<void> {
  const visit = async (url: string, ms: number): Promise<string> => {
    const said = await lab.sh(1, `node /opt/client.cjs ${url} ${ms}`);
    const seen = JSON.parse(said) as Record<'all' | 'failed' | 'late' | 'slowest', number>;
    return `${seen.failed} of ${seen.all} failed, ${seen.late} over 2 s, slowest ${seconds(seen.slowest)}`;
  };
  const compare = async (event: string, url: string, ms: number): Promise<void> => {
    step(event);
    const [measured, floor] = await Promise.all([
      visit(url.replace('*', 'reuse'), ms),
      visit(url.replace('*', 'own'), ms),
    ]);
    add({ what: `${event}, with and without reuse`, measured, floor, ratio: null });
  };
  await compare('a program that closes idle connections', 'http://idle.*.test/', 5000);
  const busy = untilText(
    () => lab.sh(1, 'musterctl routes --fields=route,req/s'),
    /cut.reuse.test +[1-9]/,
  );
  await Promise.all([
    compare('responses that take 25 s', 'http://plain.*.test/slow', 1000),
    compare('a power cut of one of two instances', 'http://cut.*.test/', 20_000),
    busy.then(() => lab.kill(2)),
  ]);
}

async function speedRows(
  lab: Lab,
  method: string,
  scheme: 'http' | 'https',
  rounds: number,
): Promise<Row[]> {
  step(`${method} over ${scheme}`);
  const all = Object.entries(proxies).map(([name, hosts]) => {
    return {
      name,
      url: `${scheme}://${hosts[scheme]}/`,
      rates: [] as number[],
      p99s: [] as number[],
    };
  });
  for (const { url } of all)
    await untilText(() => lab.sh(1, `curl -sk --noproxy '*' ${url} || true`), /^x+$/);
  // In a short turn over HTTPS, the p99 is that of the first requests on new connections.
  const options = method === 'POST' ? '-d 2s -s /opt/post.lua' : '-d 7s';
  for (let round = 0; round < rounds; round += 1) {
    for (const { url, rates, p99s } of all) {
      const said = await lab.sh(1, `wrk -t 1 -c 32 --latency ${options} ${url}`);
      if (/Non-2xx|Socket errors/.test(said)) throw new Error(`requests have failed:\n${said}`);
      const [, p99, unit = ''] = /^ +99% +([\d.]+)(\w+)/m.exec(said) ?? [];
      rates.push(Number(/Requests\/sec:\s*(\d+)/.exec(said)?.[1]));
      p99s.push(Number(p99) * ({ us: 0.001, ms: 1 }[unit] ?? 1000));
    }
  }
  const results = all.map(({ name, rates, p99s }) => {
    const rate = percentile(rates, 0.5);
    return { name, rate, text: `${rate}/s, p99 ${percentile(p99s, 0.5).toFixed(1)} ms` };
  });
  const peers = results.slice(2);
  return results.slice(0, 2).map(({ name, rate, text }) => ({
    what: `${method} over ${scheme}, ${name}`,
    measured: text,
    floor: peers.map((peer) => `${peer.name} ${peer.text}`).join('; '),
    ratio: rate / Math.max(...peers.map((peer) => peer.rate)),
  }));
}
