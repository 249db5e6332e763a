import { Cluster, quote, sleeper } from '@muster/lab/cluster';
import { Outside } from '@muster/lab/fixtures/outside';
import { machines } from '@muster/lab/fixtures/shop';
import { Site } from '@muster/lab/fixtures/site';
import type { Lab, Ran } from '@muster/lab/lab';
import { fetchMetrics } from '@muster/lab/prometheus';
import { clockTime, monotonicMs } from './evidence.ts';
import type { Process, Violation } from './evidence.ts';
import { Observer } from './observer.ts';

export interface DistanceOptions {
  readonly lab: Lab;
  readonly minutes: number;
  readonly roundTripMs: number;
  readonly say: (text: string) => void;
}

/** A command, and the processes that it may end if they run when it begins. */
interface Change {
  readonly name: string;
  readonly mayEnd: (process: Process) => boolean;
  readonly run: () => Promise<Ran>;
}

const lossPercent = 1;
const proxy = 'proxy.service';
const isShop = (unit: string): boolean => unit.startsWith('web@');
const sleepers = [sleeper('lone.service', 'OnPartition=stop'), sleeper('bystander.service')];
const watched = [proxy, 'musterd.service', 'muster-etcd.service', ...sleepers.map((u) => u.name)];

/**
 * Deploys and drains in turn on three servers that are far apart, while visitors use a route. No
 * request may fail, no process may end without a reason, and muster's leader has to stay.
 */
export async function runDistance(options: DistanceOptions): Promise<readonly Violation[]> {
  const { lab, roundTripMs, say } = options;
  // Unlike the bare system, this one has HAProxy, and Node.js for the shop.
  const cluster = await Cluster.up(3, { servers: 3, system: 'trixie' }, lab);
  const outside = new Outside(lab);
  const observer = new Observer(lab.name, 3, (unit) => isShop(unit) || watched.includes(unit));
  try {
    const site = new Site(cluster, outside, { entries: machines, hosts: machines });
    await site.open();
    await site.shop.scale(3);
    await cluster.launch(sleepers);
    const seen = new Set(observer.alive().map(({ unit }) => unit));
    if (!watched.every((unit) => seen.has(unit)))
      throw new Error(`only these units have a process: ${[...seen].join(', ')}`);
    const link = { delay: roundTripMs / 2, jitter: roundTripMs / 10, loss: lossPercent };
    for (const machine of machines) await lab.link(machine, link);
    say(`each way between servers: ${link.delay} ± ${link.jitter} ms, ${lossPercent} % loss`);
    observer.start();
    return await measure(site, observer, options);
  } finally {
    observer.stop();
    await outside.close();
  }
}

async function measure(
  site: Site,
  observer: Observer,
  { minutes, say }: DistanceOptions,
): Promise<readonly Violation[]> {
  const { cluster } = site.shop;
  const began = monotonicMs();
  const electionsBefore = await electionsWon(cluster);
  const excused = new Set<string>();
  const idOf = ({ pid, startedAt }: Process): string => `${pid} ${startedAt}`;
  const violations: Violation[] = [];
  const violated = (invariant: string, text: string): number =>
    violations.push({ invariant, text });
  let changes = 0;
  while (monotonicMs() - began < minutes * 60_000) {
    const { name, mayEnd, run } = changeNumber(changes++, site);
    const from = monotonicMs();
    for (const process of observer.alive().filter(mayEnd)) excused.add(idOf(process));
    const ran = await run().catch((error) => ({ status: null, stdout: '', stderr: `${error}` }));
    const failure = ran.status === 0 ? '' : `, and FAILED: ${ran.stdout}${ran.stderr}`;
    const text = `${name} at ${clockTime(from)} took ${seconds(monotonicMs() - from)}${failure}`;
    say(text);
    if (failure !== '') violated('changes succeed', text);
  }
  const visits = site.visitors.visits(began);
  const failed = visits.filter(({ error }) => error !== null);
  const slowestMs = visits.reduce((ms, visit) => Math.max(ms, visit.at - visit.began), 0);
  const ended = observer.processes().filter((p) => p.goneAt !== null && !excused.has(idOf(p)));
  const terms = 1 + (await electionsWon(cluster)) - electionsBefore;
  say(`${changes} deploys and drains, ${violations.length} failed`);
  say(`${visits.length} requests, ${failed.length} failed, the slowest took ${seconds(slowestMs)}`);
  say(`needless restarts: ${ended.length}`);
  say(`terms of muster's leader: ${terms}`);
  say(`round trip from server 1 to server 2: ${await measureRoundTrip(cluster)}`);
  if (terms !== 1) violated('the leader stays', `there were ${terms} terms`);
  for (const { unit, machine, seenAt } of ended)
    violated('no needless restart', `${unit} on machine ${machine} ended at ${clockTime(seenAt)}`);
  for (const { id, at, error } of failed)
    violated('no request fails', `${id} at ${clockTime(at)}: ${error}`);
  return violations;
}

/** Every other change is a deploy, and the drains take the machines in turn. */
function changeNumber(number: number, { shop }: Site): Change {
  if (number % 2 === 0) {
    const run = async (): Promise<Ran> => (await shop.deploy()).ran;
    return { name: 'a deploy', mayEnd: ({ unit }) => isShop(unit), run };
  }
  const { machine, id } = shop.cluster.at((Math.floor(number / 2) % machines.length) + 1);
  const moves = (unit: string): boolean => isShop(unit) || sleepers.some((u) => u.name === unit);
  return {
    name: `a drain of machine ${machine}`,
    mayEnd: (process) => process.machine === machine && moves(process.unit),
    run: async () => {
      const ran = await shop.cluster.lab.musterctl(['drain', '--timeout', '180', id]);
      await shop.must(['uncordon', id]);
      await shop.untilServed();
      return ran;
    },
  };
}

/** A musterd that restarts counts from 0 again, but its restart is a violation already. */
async function electionsWon(cluster: Cluster): Promise<number> {
  let sum = 0;
  for (const machine of machines) {
    const metrics = await fetchMetrics(cluster.at(machine).socket);
    const won = metrics.get('muster_scheduler_elections_won_total');
    if (won === undefined) throw new Error(`machine ${machine} does not count its elections`);
    sum += won;
  }
  return sum;
}

/** Opens 200 connections to a proxy. One that takes a second longer has lost one of two packets. */
const roundTripProgram = `
  const times = [];
  for (let i = 0; i < 200; i++) {
    const began = performance.now();
    const socket = net.connect(80, process.argv[1]);
    await events.once(socket, 'connect');
    times.push(Math.round(performance.now() - began));
    socket.destroy();
  }
  const sorted = times.toSorted((a, b) => a - b);
  const lost = times.filter((ms) => ms > sorted[0] + 900).length;
  console.log('median %d ms, 90 %% from %d to %d ms, %d of 200 with a loss', sorted[100], sorted[10], sorted[189], lost);
`;

function measureRoundTrip(cluster: Cluster): Promise<string> {
  const program = quote(`(async () => {${roundTripProgram}})()`);
  return cluster.lab.sh(1, `node -e ${program} ${cluster.at(2).address}`);
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
