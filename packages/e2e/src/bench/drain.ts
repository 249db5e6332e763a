import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { sleeper } from '../lab/cluster.ts';
import type { Cluster } from '../lab/cluster.ts';
import { musterctlOf } from './musterctl.ts';
import { step } from './progress.ts';
import { seconds } from './row.ts';
import type { Row } from './row.ts';

const machine = 2;

/** Measures how long it takes until all units of a machine run on others, without a gap. */
export async function drainRow(
  cluster: Cluster,
  units: number,
  { hasNames = false } = {},
): Promise<Row> {
  // With a name, each of the 10 rounds of 50 moves waits 4 s longer for clients.
  const targetMs = hasNames ? 100_000 : 60_000;
  step(`launching ${units} services on one machine, and draining it`);
  const { file, args } = await musterctlOf(cluster);
  const { id } = await cluster.lab.machine(machine);
  const api = await cluster.api();
  await api.patchMetadata(id, { full: 'yes' });
  const names = Array.from({ length: units }, (_, i) => `drain-${i}.service`);
  const port = (i: number): string => (hasNames ? `\nPorts=${10_000 + i}` : '');
  await cluster.launch(names.map((name, i) => sleeper(name, `PreferMetadata=full=yes${port(i)}`)));
  const began = performance.now();
  const { stdout, stderr } = await promisify(execFile)(file, [...args, 'drain', id]);
  const took = performance.now() - began;
  const left = (await cluster.states()).filter((state) => state.machine === id).length;
  if (left > 0) throw new Error(`drain: ${left} units left\n${stdout}${stderr}`);
  await api.uncordon(id);
  await api.patchMetadata(id, { full: null });
  await cluster.destroy(names);
  return {
    what: `drain of a machine with ${units} ${hasNames ? 'named ' : ''}services, which run on meanwhile`,
    measured: seconds(took),
    floor: null,
    ratio: null,
    target: `<= ${targetMs / 1000} s`,
    isMet: took <= targetMs,
  };
}
