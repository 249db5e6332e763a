import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { percentile } from '../row.ts';
import { spare, until } from './machines.ts';
import { Muster } from './muster.ts';
import type { Part, Scene, Sizes } from './part.ts';
import type { Product } from './product.ts';
import { cpuOf, memoryOf, numberIn, sum } from './resources.ts';

const betweenReadingsMs = 3000;

export function idlePart({ settleMs }: Sizes): Part {
  const figures = {
    size: { what: 'installed programs, MB' },
    own: { what: 'idle: PSS of the product on 3 servers, MB' },
    musterd: { what: 'idle: of that musterd, MB', isMusterOnly: true },
    etcd: { what: 'idle: of that etcd, MB', isMusterOnly: true },
    anonymous: { what: 'idle: of that anonymous, MB' },
    files: { what: 'idle: of that file-backed, MB' },
    all: { what: 'idle: PSS with systemd and journald, MB' },
  } as const;
  const prepare: Part['prepare'] = async ({ product, record }) => {
    await pause(settleMs - betweenReadingsMs);
    return async () => {
      await pause(betweenReadingsMs);
      const { all, own, etcd, anonymous } = memoryOf(product);
      record(figures.own, own);
      record(figures.musterd, own - etcd);
      record(figures.etcd, etcd);
      record(figures.anonymous, anonymous);
      record(figures.files, own - anonymous);
      record(figures.all, all);
      const find = `find ${product.programs} -type f -executable -printf '%s\\n'`;
      record(figures.size, sum((await product.machines.run(find)).lines.map(Number)) / 1e6);
    };
  };
  return { figures, prepare };
}

export function workerPart({ settleMs }: Sizes): Part {
  const figures = {
    own: { what: 'idle worker: PSS, MB', isMusterOnly: true },
    anonymous: { what: 'idle worker: of that anonymous, MB', isMusterOnly: true },
  } as const;
  const prepare: Part['prepare'] = async ({ product, record }) => {
    if (product instanceof Muster) await product.join(spare);
    await pause(settleMs - betweenReadingsMs);
    return async () => {
      await pause(betweenReadingsMs);
      const { own, anonymous } = memoryOf(product, [spare]);
      record(figures.own, own);
      record(figures.anonymous, anonymous);
    };
  };
  return { figures, prepare };
}

export function startPart({ starts }: Sizes): Part {
  const figures = {
    median: { what: `start of one service, median of ${starts}, ms` },
    slowest: { what: `start of one service, slowest of ${starts}, ms` },
  };
  const prepare: Part['prepare'] = async ({ product, record }) => {
    await product.startSleepers('warm', 1);
    return async () => {
      const times: number[] = [];
      for (let i = 0; i < starts; i++) times.push(await product.startSleepers(`one${i}x`, 1));
      record(figures.median, percentile(times, 0.5));
      record(figures.slowest, Math.max(...times));
    };
  };
  return { figures, prepare, isSingleUse: true };
}

export function manyPart({ many, samples, settleMs, restMs }: Sizes): Part {
  const title = `${many} services`;
  const figures = {
    launch: { what: `${title}: until all run, s` },
    cpu: { what: `${title}: CPU of 3 machines at rest, % of a core` },
    ownCpu: { what: `${title}: of that the product, %` },
    etcdCpu: { what: `${title}: of the product's CPU etcd, %`, isMusterOnly: true },
    otherCpu: { what: `${title}: CPU of the rest of the machines, %` },
    own: { what: `${title}: PSS of the product, MB` },
    all: { what: `${title}: PSS with systemd and journald, MB` },
    list: { what: `${title}: list command, median of 9, ms` },
    gone: { what: `${title}: until all are gone, s` },
  } as const;
  // All samples at rest follow one launch, because the wait before them is long.
  const rested = { muster: 0, Nomad: 0 };
  const rest = async ({ product, record }: Scene): Promise<void> => {
    await pause(settleMs);
    for (; rested[product.name] < samples; rested[product.name]++) {
      const cpu = await cpuOf(product, restMs);
      const { own, all } = memoryOf(product);
      record(figures.cpu, cpu.all);
      record(figures.ownCpu, cpu.own);
      record(figures.etcdCpu, cpu.etcd);
      // The two are read a moment apart, so finer digits of their difference are noise.
      record(figures.otherCpu, Math.max(0, Number((cpu.all - cpu.own).toFixed(1))));
      record(figures.own, own);
      record(figures.all, all);
    }
  };
  const prepare: Part['prepare'] = async (scene) => {
    const { product, record } = scene;
    const { machines } = product;
    const neededMb = 1000 + many * product.serviceMb;
    await until(`${neededMb} MB of free memory`, () => freeMb() >= neededMb, 20_000);
    return async () => {
      record(figures.launch, (await product.startSleepers('many', many)) / 1000);
      if (rested[product.name] < samples) {
        await rest(scene);
        for (let i = 0; i < samples; i++) record(figures.list, await listMs(product, many));
      }
      await until('the list to have all', async () => (await list(product)).running === many);
      const isGone = (): boolean => machines.copies().length === 0;
      record(
        figures.gone,
        (await machines.timed(product.destroyCommand('many'), isGone)).ms / 1000,
      );
    };
  };
  return { figures, prepare, isSingleUse: true };
}

const freeMb = (): number =>
  numberIn(readFileSync('/proc/meminfo', 'utf8'), 'MemAvailable:') / 1000;

async function list(product: Product): Promise<{ ms: number; running: number }> {
  const { began, ended, lines } = await product.machines.run(product.listCommand('many'));
  return { ms: ended - began, running: lines.filter((line) => line.includes('running')).length };
}

async function listMs(product: Product, count: number): Promise<number> {
  const times: number[] = [];
  while (times.length < 9) {
    const { ms, running } = await list(product);
    if (running !== count) throw new Error(`the list shows ${running} of ${count} as running`);
    times.push(ms);
  }
  return percentile(times, 0.5);
}
