// Machine 1 has the only proxy, and machines 2 and 3 each have an instance without `RouteReuse=`.
// They lose their power in turn, and boot again. A client outside of the machines begins a GET every
// 100 ms, which takes a second. It repeats none, and one has failed if it gets no 200 within 70 s.
// `LAB_SYSTEM=trixie` gives the machines HAProxy 3.0.

import { readFile } from 'node:fs/promises';
import { Cluster, quote } from '@muster/lab/cluster';
import { Outside } from '@muster/lab/fixtures/outside';
import { untilText, waitFor } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import { say, step } from './progress.ts';
import { seconds } from './row.ts';
import type { AddRows } from './row.ts';
import { chosenSystem } from './shape.ts';

const host = 'shop.test';

const serverProgram = `require('node:http').createServer((request, response) => {
  setTimeout(() => response.end(process.argv[2]), request.url === '/slow' ? 1000 : 0);
}).listen(8080)`;

/** The client prints a line for each request, and ends after its input and its last request. */
const clientProgram = `const timer = setInterval(async () => {
  const began = performance.now();
  const result = await new Promise((resolve, reject) => {
    const signal = AbortSignal.timeout(70_000);
    const options = { host: process.argv[1], path: '/slow', headers: { host: '${host}' }, signal };
    require('node:http').get(options, resolve).on('error', reject);
  }).then(async (response) => {
    const body = await require('node:stream/consumers').text(response);
    return response.statusCode === 200 ? { machine: Number(body) } : { failure: 'status ' + response.statusCode };
  }).catch((error) => ({ failure: error.message }));
  console.log(JSON.stringify({ ...result, ms: performance.now() - began }));
}, 100);
process.stdin.on('end', () => clearInterval(timer)).resume();`;

interface Visit {
  readonly ms: number;
  /** The machine that has answered. */
  readonly machine?: number;
  readonly failure?: string;
}

/** Measures what the visitors of a service with two instances notice of power cuts. */
export async function powerCutRows(lab: Lab, add: AddRows, cuts: number): Promise<void> {
  const cluster = await Cluster.up(3, chosenSystem(), lab);
  await launchSite(cluster);
  const outside = new Outside(lab);
  const visits: Visit[] = [];
  try {
    for (let cut = 0; cut < cuts; cut++) {
      const victim = 2 + (cut % 2);
      step(`power cut ${cut + 1} of ${cuts}, of machine ${victim}`);
      const round = await visitDuringCut(cluster, outside, victim);
      say(describe(round));
      visits.push(...round);
      await lab.boot(victim);
      await cluster.settled();
    }
  } finally {
    await outside.close();
  }
  const failures = visits.flatMap(({ failure }) => failure ?? []);
  for (const failure of new Set(failures)) say(failure);
  add({
    what: `${cuts} power cuts under GETs of 1 s, with two instances`,
    measured: describe(visits),
    floor: null,
    ratio: null,
    hasFailed: failures.length > 0,
  });
}

function describe(visits: readonly Visit[]): string {
  const failed = visits.filter(({ failure }) => failure !== undefined).length;
  const longest = Math.max(...visits.map(({ ms }) => ms));
  return `${failed} of ${visits.length} requests failed; longest wait ${seconds(longest)}`;
}

async function launchSite(cluster: Cluster): Promise<void> {
  const place = (machine: number): string => `MachineID=${cluster.at(machine).id}\n`;
  const proxy = await readFile('units/proxy/proxy.service', 'utf8');
  await (await cluster.api()).patchMetadata(cluster.at(1).id, { entry: 'yes' });
  for (const machine of [2, 3])
    await cluster.lab.sh(machine, `printf %s ${quote(serverProgram)} >/srv/slow.cjs`);
  await cluster.launch([
    { name: 'proxy.service', file: `${proxy}MachineMetadata=entry=yes\n` },
    ...[2, 3].map((machine) => ({
      name: `web-${machine}.service`,
      file: `[Service]\nExecStart=node /srv/slow.cjs ${machine}\n[X-Fleet]\nPorts=8080\nRoute=http://${host}\nCheck=/\n${place(machine)}`,
    })),
  ]);
}

async function visitDuringCut(
  cluster: Cluster,
  outside: Outside,
  victim: number,
): Promise<Visit[]> {
  const { lab } = cluster;
  const { address } = cluster.at(1);
  const curl = `curl -s -m 5 -H 'Host: ${host}' http://${address}/ || true`;
  for (const machine of [2, 3])
    await untilText(() => lab.net('sh', '-c', curl), new RegExp(`^${machine}$`));
  const { child, lines } = outside.start([process.execPath, '-e', clientProgram, address]);
  const visits = (): Visit[] => lines.map((line) => JSON.parse(line) as Visit);
  const until = (what: string, isDone: () => boolean): Promise<null> =>
    waitFor(
      what,
      async () =>
        isDone() ? { done: true, value: null } : { done: false, saw: describe(visits()) },
      90_000,
    );
  await until(
    `responses of machine ${victim}`,
    () => visits().filter(({ machine }) => machine === victim).length >= 10,
  );
  await lab.kill(victim);
  await cluster.settled([victim]);
  child.stdin.end();
  await until('the last response', () => child.stdout.readableEnded);
  return visits();
}
