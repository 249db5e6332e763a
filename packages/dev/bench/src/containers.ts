import type { Cluster } from '@muster/lab/cluster';
import {
  container,
  countReloads,
  podmanCluster,
  pushImage,
  untilPrinted,
} from '@muster/lab/fixtures/podman-cluster';
import type { Lab } from '@muster/lab/lab';
import { seconds } from './row.ts';
import type { AddRows, Row } from './row.ts';

/** Measures containers on two machines with podman and a registry. */
export async function containerRows(lab: Lab, add: AddRows): Promise<void> {
  const cluster = await podmanCluster(2, lab);
  const [first, second] = [await lab.machine(1), await lab.machine(2)];
  await lab.sh(1, `musterctl cordon ${first.id}`);
  add(await startRow(cluster));
  add(...(await conversionRows(cluster)));
  await pushImage(lab, 'big', 600);
  const launch = (tag: string): Promise<void> => {
    const file = container(tag, 'PublishPort=8080:80', '[X-Fleet]', 'OnPartition=stop');
    return cluster.launch([{ name: 'web.service', file, replace: true }]);
  };
  const move = () => lab.sh(1, `musterctl uncordon ${first.id} && musterctl drain ${second.id}`);
  await launch('1');
  await launch('big');
  add(row('new image of 600 MB, from stopped to started', await gapMs(lab, 2, 2)));
  await move();
  add(row('stop-first move with it, from stopped to started', await gapMs(lab, 2, 1)));
}

function row(what: string, ms: number): Row {
  return { what, measured: seconds(ms), floor: null, ratio: null };
}

function many(count: number): { name: string; file: string }[] {
  return Array.from({ length: count }, (_, i) => ({
    name: `many-${i}.service`,
    file: container('1', `Environment=N=${i}`, '[Install]', 'WantedBy=default.target'),
  }));
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return performance.now() - began;
}

async function startRow(cluster: Cluster): Promise<Row> {
  const units = many(20);
  const ms = await timed(() => cluster.launch(units));
  const reloads = await countReloads(cluster.lab, 2);
  await cluster.destroy(units.map(({ name }) => name));
  const what = `20 new containers up on one machine, ${reloads} daemon-reloads`;
  return { ...row(what, ms), hasFailed: reloads !== 0 };
}

async function conversionRows(cluster: Cluster): Promise<Row[]> {
  const units = many(200);
  const api = await cluster.api(2);
  const answers: Promise<number>[] = [];
  const ask = () => answers.push(timed(() => api.version()).catch(() => Infinity));
  const timer = setInterval(ask, 100);
  const ms = await timed(() => cluster.launch(units, 'loaded')).finally(() => clearInterval(timer));
  await cluster.destroy(units.map(({ name }) => name));
  return [
    row('200 Quadlet files loaded on one machine, each', ms / units.length),
    row('slowest answer of its musterd meanwhile', Math.max(...(await Promise.all(answers)))),
  ];
}

/** Reads the times from the journals, once the new copy answers. The machines share a clock. */
async function gapMs(lab: Lab, from: number, to: number): Promise<number> {
  await untilPrinted(lab, to, 'timeout 2 busybox wget -qO- "http://$(hostname):8080/"', 'big');
  const last = async (machine: number, word: string): Promise<number> => {
    const journal = 'journalctl --sync && journalctl -u web -o short-unix';
    return (
      parseFloat(await lab.sh(machine, `${journal} | grep ': ${word} web' | tail -n 1`)) * 1_000
    );
  };
  return (await last(to, 'Started')) - (await last(from, 'Stopped'));
}
