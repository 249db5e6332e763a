// musterd's sampler runs in a process of its own, on the cgroups and the etcd of the machine. Each
// service counts as a project. The case times 30 samples, and then takes 288 without a pause, which
// fills the history.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, sleeper } from '@muster/lab/cluster';
import { longLease } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import type { AddRows } from '../row.ts';
import type { SamplerCost } from './main.ts';

const services = 300;
const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;

function mallocSettings(): string[] {
  return readFileSync('packaging/musterd.service', 'utf8').match(/MALLOC_\w+=\d+/g) ?? [];
}

/** Measures the cost of the 24-hour history on a machine with 300 services. */
export async function sampleRows(lab: Lab, add: AddRows): Promise<void> {
  const cluster = await Cluster.up(1, longLease, lab);
  const names = Array.from({ length: services }, (_, index) => `sampled-${index}.service`);
  await cluster.launch(names.map((name) => sleeper(name)));
  const { pid, id } = await lab.machine(1);
  const [endpoint = ''] = (await lab.status()).endpoints;
  const program = [
    'env',
    ...mallocSettings(),
    process.execPath,
    ...process.execArgv,
    '--expose-gc',
    '--max-semi-space-size=2',
    join(import.meta.dirname, 'main.ts'),
  ];
  const cost: SamplerCost = JSON.parse(
    await lab.net(...program, `/proc/${pid}/root`, endpoint, id, ...names),
  );
  const common = { floor: null, ratio: null, hasFailed: cost.fullHistories !== services };
  add(
    {
      what: `samples of ${services} services: CPU`,
      measured: `${cost.cpuMs.toFixed(1)} ms a minute, ${(cost.cpuMs / 600).toFixed(3)} % of a core`,
      ...common,
    },
    {
      what: `samples of ${services} services: memory after a day`,
      measured: `${megabytes(cost.keptBytes)} of heap and buffers, ${megabytes(cost.rssBytes)} of RSS (${megabytes(cost.privateBytes)} private)`,
      ...common,
    },
  );
}
