// The files are in a git repository, and no two have the same text. Each time counts from the start
// of musterctl. The units count as active at the latest start time that a state reports. `apply`
// returns later than `start`, because it waits until each unit has been up for `MinReadySec=`.

import { spawnSync } from 'node:child_process';
import type { Cluster } from '@muster/lab/cluster';
import { UnitRepository } from '@muster/lab/fixtures/unit-repository';
import { waitFor } from '@muster/lab/lab';
import { etcdCounters } from './etcd-counters.ts';
import { musterctlOf } from './musterctl.ts';
import type { Musterctl } from './musterctl.ts';
import { say, step } from './progress.ts';
import { percentile, seconds } from './row.ts';
import type { AddRows, Row } from './row.ts';

const project = 'bench';
const names = Array.from({ length: 1000 }, (_, i) => `file-${i}.service`);
const samples = 5;

/** Measures `plan` and `apply` of a directory in git, and `start` of such a one to compare. */
export async function measureApply(
  cluster: Cluster,
  isQuick: boolean,
  add: AddRows,
): Promise<void> {
  const bench = new DirectoryBench(cluster, await musterctlOf(cluster));
  try {
    // The plans come first, so that V8 has compiled musterd's code for both kinds of launch.
    await planRows(bench, add);
    add(...(await launchRows(bench, isQuick ? 2 : 4)));
  } finally {
    bench.repository.remove();
  }
}

async function planRows(bench: DirectoryBench, add: AddRows): Promise<void> {
  step(`plan and apply of ${names.length} files`);
  const timed = (what: string, args: readonly string[]): Row => {
    const times = Array.from({ length: samples }, () =>
      bench.run(...args, bench.repository.directory),
    );
    const took = percentile(times, 0.5);
    return {
      what: `musterctl ${args[0]}, ${names.length} files, ${what}, p50`,
      measured: `${seconds(took)} (slowest ${seconds(Math.max(...times))})`,
      floor: null,
      ratio: null,
    };
  };
  bench.commit();
  add(timed('all new', ['plan']));
  await bench.launch('apply');
  const before = await etcdCounters(bench.cluster);
  add(timed('nothing to do', ['apply', '--yes']));
  const writes = (await etcdCounters(bench.cluster)).revision - before.revision;
  add({
    what: `etcd writes of ${samples} applies with nothing to do`,
    measured: String(writes),
    floor: null,
    ratio: null,
    hasFailed: writes !== 0,
  });
  bench.commit();
  add(timed('all changed', ['plan']));
  await bench.destroy('apply');
}

type Verb = 'start' | 'apply';

async function launchRows(bench: DirectoryBench, rounds: number): Promise<Row[]> {
  const mean = { start: { upMs: 0, endedMs: 0 }, apply: { upMs: 0, endedMs: 0 } };
  for (let round = 0; round < rounds; round += 1) {
    const verbs: Verb[] = round % 2 === 0 ? ['start', 'apply'] : ['apply', 'start'];
    for (const verb of verbs) {
      step(`musterctl ${verb} of ${names.length} new units, round ${round + 1} of ${rounds}`);
      bench.commit();
      const { upMs, endedMs } = await bench.launch(verb);
      say(`${verb}: all active after ${seconds(upMs)}`);
      mean[verb].upMs += upMs / rounds;
      mean[verb].endedMs += endedMs / rounds;
      await bench.destroy(verb);
    }
  }
  const compared = (what: string, key: 'upMs' | 'endedMs') => ({
    what: `musterctl apply, ${names.length} new units, ${what}, mean of ${rounds}`,
    measured: seconds(mean.apply[key]),
    floor: `${seconds(mean.start[key])} (musterctl start)`,
    ratio: mean.apply[key] / mean.start[key],
  });
  return [compared('all active', 'upMs'), compared('until it returns', 'endedMs')];
}

/** A repository, and the cluster to which it is applied. */
class DirectoryBench {
  readonly cluster: Cluster;
  readonly repository = new UnitRepository();
  readonly #musterctl: Musterctl;
  #commits = 0;

  constructor(cluster: Cluster, musterctl: Musterctl) {
    this.cluster = cluster;
    this.#musterctl = musterctl;
  }

  /** Gives each file a text that etcd does not have yet. */
  commit(): void {
    this.#commits += 1;
    const text = (name: string): string =>
      `[Unit]\nDescription=${name}\n[Service]\nEnvironment=VERSION=${this.#commits}\nExecStart=/bin/sleep infinity\n`;
    this.repository.commit(`version ${this.#commits}`, {
      'muster.yaml': `project: ${project}\n`,
      ...Object.fromEntries(names.map((name) => [name, text(name)])),
    });
  }

  /** Runs musterctl. @returns its wall time in ms */
  run(...args: readonly string[]): number {
    const command = [...this.#musterctl.args, ...args];
    const began = performance.now();
    const ran = spawnSync(this.#musterctl.file, command, { encoding: 'utf8', maxBuffer: 1 << 26 });
    if (ran.status !== 0) throw new Error(`${args[0]} ended with ${ran.status}: ${ran.stderr}`);
    return performance.now() - began;
  }

  /** The states are read afterwards, because polling them would slow the launch down. */
  async launch(verb: Verb): Promise<{ upMs: number; endedMs: number }> {
    const began = Date.now();
    const endedMs = this.run(
      verb,
      ...(verb === 'apply' ? ['--yes'] : []),
      this.repository.directory,
    );
    const times = await this.#waitForActive(names.length);
    return { upMs: Math.max(...times) - began, endedMs };
  }

  async destroy(verb: Verb): Promise<void> {
    if (verb === 'start') return this.cluster.destroy(names);
    const { revision } = await (await this.cluster.api()).applyProject(project, { destroy: true });
    await this.#waitForActive(0);
    return this.cluster.wait(names, { until: 'absent', afterRevision: revision });
  }

  /** @returns since when each unit is active, in ms since the epoch */
  #waitForActive(count: number): Promise<number[]> {
    const own = new Set(names);
    return waitFor(
      `${count} active units`,
      async () => {
        const value = (await this.cluster.states())
          .filter(({ unit, activeState }) => own.has(unit) && activeState === 'active')
          .map(({ since }) => since);
        return value.length === count
          ? { done: true, value }
          : { done: false, saw: `${value.length}` };
      },
      60_000,
    );
  }
}
