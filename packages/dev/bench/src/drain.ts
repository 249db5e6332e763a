// Each drained service is a small listener with `Ports=`. A client on each machine looks up the
// next name every 40 ms. A connection without a response in 5 s has failed, and is not retried. The
// time includes the 6 s for which the last old instances stay, so that their clients can change
// over.

import { execFile } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { sleeper } from '@muster/lab/cluster';
import type { Cluster } from '@muster/lab/cluster';
import { installPrograms, listener, startClients, stopClients } from './drain-clients.ts';
import { musterctlOf } from './musterctl.ts';
import { say, step } from './progress.ts';
import { seconds } from './row.ts';
import type { Row } from './row.ts';

const machine = 2;
/** Clients may use an address for this long after the drain. */
const cacheMs = 5_000;

/** Measures how long it takes until all units of a machine run on others, without a gap. */
export async function drainRow(
  cluster: Cluster,
  units: number,
  { hasNames = false } = {},
): Promise<Row> {
  step(`launching ${units} services on one machine, and draining it`);
  const { file, args } = await musterctlOf(cluster);
  const { id } = await cluster.lab.machine(machine);
  const api = await cluster.api();
  await api.patchMetadata(id, { full: 'yes' });
  const names = Array.from({ length: units }, (_, i) => `drain-${i}.service`);
  const fleet = 'PreferMetadata=full=yes';
  if (hasNames) await installPrograms(cluster);
  await cluster.launch(
    names.map((name, i) => (hasNames ? listener(i, fleet) : sleeper(name, fleet))),
  );
  const there = (await cluster.states()).filter((state) => state.machine === id).length;
  if (there !== units) throw new Error(`drain: the machine has ${there} units, not ${units}`);
  if (hasNames) await startClients(cluster, units);
  const began = performance.now();
  const { stdout, stderr } = await promisify(execFile)(file, [...args, 'drain', id]);
  const took = performance.now() - began;
  const left = (await cluster.states()).filter((state) => state.machine === id).length;
  if (left > 0) throw new Error(`drain: ${left} units left\n${stdout}${stderr}`);
  const clients = hasNames ? await pause(cacheMs).then(() => stopClients(cluster)) : null;
  const failures = clients?.failures ?? [];
  for (const line of failures.slice(0, 10)) say(line);
  const failed =
    clients === null ? '' : `; ${failures.length} of ${clients.attempts} connections failed`;
  await api.uncordon(id);
  await api.patchMetadata(id, { full: null });
  await cluster.destroy(names);
  return {
    what: `drain of a machine with ${units} ${hasNames ? 'named ' : ''}services, which run on meanwhile`,
    measured: seconds(took) + failed,
    floor: null,
    ratio: null,
    hasFailed: failures.length > 0,
  };
}
