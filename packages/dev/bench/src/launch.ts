import { sleeper } from '@muster/lab/cluster';
import type { Cluster } from '@muster/lab/cluster';
import type { Lab } from '@muster/lab/lab';
import { step } from './progress.ts';
import { seconds } from './row.ts';
import type { Row } from './row.ts';
import { lastCandidate, machinesOf } from './shape.ts';
import { cpuSeconds } from './usage.ts';

const names = (count: number): string[] =>
  Array.from({ length: count }, (_, i) => `bench-${String(i).padStart(5, '0')}.service`);

/**
 * Returns the ms that `systemctl start` takes for `count` units on each machine at the same time.
 */
async function systemdAlone(lab: Lab, machines: number, count: number): Promise<number> {
  const each = Array.from({ length: machines }, (_, i) => i + 1);
  const perMachine = names(count);
  const list = perMachine.join(' ');
  const file = '[Service]\\nExecStart=/bin/sleep infinity\\n';
  await Promise.all(
    each.map((m) =>
      lab.sh(m, `cd /run/systemd/system; for u in ${list}; do printf '${file}' > $u; done`),
    ),
  );
  const began = performance.now();
  await Promise.all(each.map((m) => lab.sh(m, `systemctl start ${list}`)));
  const took = performance.now() - began;
  const active = await Promise.all(
    each.map((m) => lab.sh(m, `systemctl is-active ${list} | grep -c '^active$'`)),
  );
  if (active.some((n) => Number(n) !== count)) {
    throw new Error(`systemd alone: ${active.join()} of ${count} units are active`);
  }
  await Promise.all(
    each.map((m) => lab.sh(m, `systemctl stop ${list}; cd /run/systemd/system; rm -f ${list}`)),
  );
  return took;
}

/** Launches `count` units. @returns ms from the request until the API reports all as active */
export async function launch(cluster: Cluster, count: number): Promise<number> {
  const units = names(count);
  const api = await cluster.api();
  const began = performance.now();
  const { revision: afterRevision } = await api.writeUnits(
    units.map((name) => ({ desiredState: 'launched', ...sleeper(name) })),
  );
  // On a slow computer, this takes longer than the minute that `Cluster.launch` waits.
  const request = { units, until: 'launched', afterRevision, timeoutMs: 180_000 } as const;
  for await (const line of api.wait(request)) {
    if (line.type !== 'end') continue;
    if (line.failed === 0 && line.pending.length === 0) return performance.now() - began;
    throw new Error(`of ${count} units, ${line.failed} failed and ${line.pending.length} wait`);
  }
  throw new Error(`the wait for ${count} units ended without a result`);
}

export async function destroyAll(cluster: Cluster, count: number): Promise<void> {
  await cluster.destroy(names(count));
}

/** Measures while every musterd is stopped. Afterwards the last machine that can lead does. */
export async function withoutMusterd<T>(cluster: Cluster, measure: () => Promise<T>): Promise<T> {
  const { lab } = cluster;
  const each = machinesOf(cluster);
  const leader = await lastCandidate(cluster);
  await Promise.all(each.map((m) => lab.sh(m, 'systemctl stop musterd')));
  const result = await measure();
  await lab.sh(leader, 'systemctl start musterd');
  await cluster.settled(each.filter((machine) => machine !== leader));
  await Promise.all(each.map((m) => lab.sh(m, 'systemctl start musterd')));
  await cluster.settled();
  return result;
}

/** Makes sure that machine 1, which is asked, does not lead. That is the slower case. */
export function restartMusterd(cluster: Cluster): Promise<void> {
  step('restarting musterd, so that the machine that is asked does not lead');
  return withoutMusterd(cluster, () => Promise.resolve());
}

export class LeaderChangedError extends Error {}

/** @throws {LeaderChangedError} A new leader since `withoutMusterd` would distort a comparison. */
export async function assertSameLeader(cluster: Cluster): Promise<void> {
  const { leader } = await (await cluster.api()).cluster();
  if (cluster.numbers.get(leader?.machine ?? '') === (await lastCandidate(cluster))) return;
  throw new LeaderChangedError(
    'the leader changed during the measurement: run nothing else, and try again',
  );
}

/** Measures systemd alone. @returns ms */
export function measureFloor(cluster: Cluster, total: number): Promise<number> {
  const { lab, machines } = cluster;
  return withoutMusterd(cluster, () => systemdAlone(lab, machines, total / machines));
}

/**
 * Measures systemd alone and muster in turn on the same machines, so that both have the same
 * conditions. At the `first` launch after a start of musterd, V8 has not compiled its code yet.
 */
export async function launchRows(cluster: Cluster, total: number, rounds: number): Promise<Row[]> {
  const mean = { floor: 0, first: 0, again: 0 };
  for (let round = 0; round < rounds; round += 1) {
    const during = `${total} units, round ${round + 1} of ${rounds}`;
    step(`${during}: systemd alone`);
    mean.floor += (await measureFloor(cluster, total)) / rounds;
    for (const which of ['first', 'again'] as const) {
      step(`${during}: ${which === 'first' ? 'first' : 'second'} launch by muster`);
      mean[which] += (await launch(cluster, total)) / rounds;
      await destroyAll(cluster, total);
    }
  }
  const what = `${total} units launched over ${cluster.machines} machines, all active, mean of ${rounds}`;
  return [
    launchRow(what, mean.first, mean.floor),
    launchRow(`${what}, second launch`, mean.again, mean.floor),
  ];
}

/** Measures systemd alone and then one first launch. The units stay, for the next measurements. */
export async function singleLaunchRows(cluster: Cluster, total: number): Promise<Row[]> {
  step(`${total} units: systemd alone`);
  const floorMs = await measureFloor(cluster, total);
  step(`${total} units: launch by muster`);
  const what = `${total} units launched over ${cluster.machines} machines, all active`;
  const before = await cpuSeconds(cluster);
  const row = launchRow(what, await launch(cluster, total), floorMs);
  const used = Object.entries(await cpuSeconds(cluster)).map(
    ([name, after]) => `${name} ${seconds(1000 * (after - (before[name] ?? 0)))}`,
  );
  return [
    row,
    { what: 'CPU time in that launch', measured: used.join(', '), floor: null, ratio: null },
  ];
}

function launchRow(what: string, ms: number, floorMs: number): Row {
  const ratio = ms / floorMs;
  return {
    what,
    measured: seconds(ms),
    floor: seconds(floorMs),
    ratio,
  };
}
