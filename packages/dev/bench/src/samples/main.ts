import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { usageHistoryShape } from '@muster/core/model/usage-history';
import { createClock } from '@muster/host/runtime/clock';
import { EtcdStore } from '@muster/registry/etcd/etcd-store';
import { MemoryIdentityStore } from '@muster/registry/fake-registry';
import { openRegistryOn } from '@muster/registry/registry';
import { createProjectLookup } from '@muster/telemetry/unit-projects';
import { UsageSampler } from '@muster/telemetry/usage-sampler';
import { noLog } from '../scale/simulated-machine.ts';

/* This program runs musterd's sampler alone, on a lab machine's cgroups and etcd, with a faster clock. */

export interface SamplerCost {
  /** The mean CPU time of a sample. */
  readonly cpuMs: number;
  readonly keptBytes: number;
  readonly rssBytes: number;
  /** The part of the RSS that is not mapped from files, such as Node's compiler. */
  readonly privateBytes: number;
  /** The number of projects that have a value in each interval. */
  readonly fullHistories: number;
}

const timedSamples = 30;
const [root = '', endpoint = '', machineId = '', ...units] = process.argv.slice(2);
const realClock = createClock();
const registry = openRegistryOn(new EtcdStore({ endpoints: [endpoint] }), {
  prefix: '/muster',
  machineId,
  clock: realClock,
  log: noLog,
  knownStore: new MemoryIdentityStore(),
  isEtcdManaged: false,
  machineTtlMs: 40_000,
});

async function settledMemory() {
  globalThis.gc?.();
  await sleep(1000);
  globalThis.gc?.();
  const { heapUsed, arrayBuffers, rss } = process.memoryUsage();
  const kib = /^RssAnon:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];
  return { kept: heapUsed + arrayBuffers, rss, anonymous: Number(kib) * 1024 };
}

async function measure(): Promise<SamplerCost> {
  let now = Date.now();
  const clock = { ...realClock, now: () => now, monotonic: () => now };
  const lookup = createProjectLookup(registry.units, clock);
  // Each service counts as a project of its own, which needs the most memory.
  const projectsOf = async (names: readonly string[]) =>
    new Map([...(await lookup(names)).keys()].map((name) => [name, name]));
  // musterd has a connection to etcd in any case.
  await registry.units.units(units);
  const before = await settledMemory();
  const sampler = new UsageSampler({
    manager: 'system',
    root,
    units: () => units,
    projectsOf,
    clock,
    log: noLog,
  });
  const began = process.cpuUsage();
  for (let count = 0; count < timedSamples; count++) {
    now += 60_000;
    await sampler.sample();
    await sleep(500);
  }
  const { user, system } = process.cpuUsage(began);
  for (let count = 0; count < usageHistoryShape.length; count++) {
    now += usageHistoryShape.intervalMs;
    await sampler.sample();
  }
  const after = await settledMemory();
  return {
    cpuMs: (user + system) / 1000 / timedSamples,
    keptBytes: after.kept - before.kept,
    rssBytes: after.rss - before.rss,
    privateBytes: after.anonymous - before.anonymous,
    fullHistories: units.filter((unit) => !sampler.history.read(now, unit).cpus.includes(null))
      .length,
  };
}

void measure()
  .then((cost) => process.stdout.write(JSON.stringify(cost)))
  .finally(() => void registry.close());
