import { Outside } from '@muster/lab/fixtures/outside';
import type { Lab } from '@muster/lab/lab';
import { nomadParts } from '../arguments.ts';
import type { Arguments } from '../arguments.ts';
import { elapsed, say, step } from '../progress.ts';
import { printTable, savedAs, saveTable } from '../report.ts';
import { packagedNode } from '../shape.ts';
import { drainPart, proxyPart, rollPart } from './change-parts.ts';
import { idlePart, manyPart, startPart, workerPart } from './cost-parts.ts';
import { deployPart } from './deploy-part.ts';
import { cutPart, restartPart } from './fault-parts.ts';
import { Machines } from './machines.ts';
import { Muster } from './muster.ts';
import { Nomad } from './nomad.ts';
import { fullSizes, quickSizes, shortSizes } from './part.ts';
import type { Figure, Part, Sizes } from './part.ts';
import type { Product } from './product.ts';
import { renderResults, shown, valuesOf } from './results.ts';
import type { Results } from './results.ts';

type PartName = (typeof nomadParts)[number];

interface Run extends Results {
  readonly parts: ReadonlyMap<PartName, Part>;
  readonly sizes: Sizes;
}

const makers: Record<PartName, (sizes: Sizes) => Part> = {
  idle: idlePart,
  start: startPart,
  drain: drainPart,
  roll3: () => rollPart(3),
  roll1: () => rollPart(1),
  proxy: proxyPart,
  many: manyPart,
  deploy: deployPart,
  restart: restartPart,
  cut: (sizes) => cutPart(sizes, 'follower', 'default'),
  'cut-follower': (sizes) => cutPart(sizes, 'follower', '8 s'),
  'cut-leader': (sizes) => cutPart(sizes, 'leader', '8 s'),
  worker: workerPart,
};

const notes = `A cell has the median, and in brackets the least and the most. Nomad's memory depends on its build:
see [the method](../../docs/internals/benchmarks.md#the-comparison-with-nomad).`;

/**
 * Measures muster and then Nomad, if the options name its executable, and reports both.
 * @returns whether all samples could be taken
 */
export async function besideNomad(lab: Lab, options: Arguments): Promise<boolean> {
  const realSizes = options.isShort ? shortSizes : fullSizes;
  const sizes = options.isQuick ? quickSizes : realSizes;
  const names = nomadParts.filter((name) => options.parts.includes(name));
  const parts = new Map(names.map((name) => [name, makers[name](sizes)]));
  const nomad = options.nomad === null ? null : new Nomad(new Machines(lab), options.nomad);
  const run: Run = { parts, sizes, samples: [], failures: [], isMusterOnly: nomad === null };
  for (const product of [new Muster(new Machines(lab)), ...(nomad === null ? [] : [nomad])]) {
    await measureProduct(product, run).catch((error: unknown) =>
      fail(run, `${product.name}, all further samples`, error),
    );
    await lab.down().catch((error: unknown) => fail(run, 'the removal of the lab', error));
  }
  const figures = [...parts.values()].flatMap((part) => Object.values(part.figures));
  const table = renderResults(figures, run, sizes.samples);
  const subject = `3 servers, musterd on Node ${packagedNode()}, ${nomad?.version ?? 'no Nomad'}`;
  const about = printTable(table, subject, options);
  const name = savedAs(options);
  if (name !== null) saveTable(name, ['--only', 'nomad'], `${about}\n\n${notes}\n\n${table}`);
  return run.failures.length === 0;
}

const applies = (figure: Figure, { name }: Product): boolean =>
  name === 'muster' || figure.isMusterOnly !== true;

async function measureProduct(product: Product, run: Run): Promise<void> {
  const parts = [...run.parts].filter(([, { figures }]) =>
    Object.values(figures).some((figure) => applies(figure, product)),
  );
  if (parts.length === 0) return;
  step(`${product.name}: booting the cluster`);
  await product.install();
  for (const [name, part] of parts) {
    const [from, to] = [run.parts.get('cut')?.figures['time'], part.figures['time']];
    // muster has the same timers in both rows, so its cuts count for both.
    if (product.name === 'muster' && name === 'cut-follower' && from && to) {
      for (const value of valuesOf(run, from, 'muster'))
        run.samples.push({ product: 'muster', figure: to, value });
    } else await measurePart(product, name, part, run);
  }
}

/** @throws only if no cluster can be booted any more */
async function measurePart(product: Product, name: PartName, part: Part, run: Run): Promise<void> {
  const { samples = run.sizes.samples } = part;
  const record = (figure: Figure, value: number): void => {
    if (!applies(figure, product)) return;
    run.samples.push({ product: product.name, figure, value });
    process.stdout.write(`[${elapsed()}] ${product.name}: ${figure.what}: ${shown(value)}\n`);
  };
  let taken = 0;
  const title = (): string => `${product.name}, ${name}, sample ${taken + 1} of ${samples}`;
  while (taken < samples) {
    step(`${product.name}, ${name}: setting up`);
    await product.reset().catch(async (error: unknown) => {
      fail(run, `${title()}: the cluster had to be replaced before it`, error);
      await product.machines.lab.down();
      await product.install();
      await product.untilWhole();
    });
    const outside = new Outside(product.machines.lab);
    try {
      const takeSample = await part.prepare({ product, outside, record });
      do {
        step(title());
        await takeSample();
      } while (++taken < samples && part.isSingleUse !== true);
    } catch (error) {
      fail(run, title(), error);
      taken++;
    } finally {
      await outside.close();
    }
  }
}

function fail({ failures }: Results, what: string, error: unknown): void {
  const text = error instanceof Error ? error.message : String(error);
  const line = `${what}: ${text.replaceAll(/\s+/g, ' ').trim()}`;
  failures.push(line);
  say(`FAILED: ${line}`);
}
