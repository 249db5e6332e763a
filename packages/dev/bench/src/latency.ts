import { sleeper } from '@muster/lab/cluster';
import type { Cluster } from '@muster/lab/cluster';
import { step } from './progress.ts';
import { percentile, seconds } from './row.ts';
import type { Row } from './row.ts';

/** Launches one unit after the other. @returns ms from each PUT until the API reports `active` */
export async function startLatencies(cluster: Cluster, samples: number): Promise<number[]> {
  const took: number[] = [];
  for (let i = 0; i < samples; i += 1) {
    const name = `one-${i}.service`;
    const began = performance.now();
    await cluster.launch([sleeper(name)]);
    took.push(performance.now() - began);
    await cluster.destroy([name]);
  }
  return took;
}

/** Measures systemd without muster. @returns ms of each `systemctl start` on one machine */
export async function systemctlLatencies(
  cluster: Cluster,
  samples: number,
  type: 'simple' | 'exec' = 'simple',
): Promise<number[]> {
  const script = `
    cd /run/systemd/system
    for i in $(seq ${samples}); do
      printf '[Service]\\nType=${type}\\nExecStart=/bin/sleep infinity\\n' > floor-$i.service
      s=$(date +%s%N); systemctl start floor-$i.service; e=$(date +%s%N); echo $(((e-s)/1000))
      systemctl stop floor-$i.service; rm floor-$i.service
    done`;
  return (await cluster.lab.sh(2, script)).split('\n').map((line) => Number(line) / 1000);
}

/** @param present - number of other units in the cluster, for the row's name */
export async function latencyRows(
  cluster: Cluster,
  { samples, present }: { samples: number; present: number },
): Promise<Row[]> {
  const where = present === 0 ? 'idle cluster' : `${present} units present`;
  step(`starting ${samples} units one after the other, ${where}`);
  const floor = await systemctlLatencies(cluster, Math.min(samples, 50));
  // muster waits until the program is executed, which `systemctl` does only with `Type=exec`.
  const untilExec = await systemctlLatencies(cluster, Math.min(samples, 50), 'exec');
  const took = await startLatencies(cluster, samples);
  const row = (part: number, name: string): Row => {
    const measured = percentile(took, part);
    const alone = percentile(floor, part);
    return {
      what: `one more unit, PUT to active, ${name}, ${where}`,
      measured: seconds(measured),
      floor: `${seconds(alone)} (Type=exec: ${seconds(percentile(untilExec, part))})`,
      ratio: measured / alone,
    };
  };
  return [row(0.5, 'p50'), row(0.99, 'p99')];
}
