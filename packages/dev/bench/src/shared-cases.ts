import type { Cluster } from '@muster/lab/cluster';
import { measureApply } from './apply.ts';
import type { Arguments, SharedCase } from './arguments.ts';
import { drainRow } from './drain.ts';
import { failoverRows } from './failover.ts';
import { latencyRows } from './latency.ts';
import { destroyAll, launch, launchRows, restartMusterd, singleLaunchRows } from './launch.ts';
import { listRow } from './list.ts';
import { musterctlOf } from './musterctl.ts';
import { step } from './progress.ts';
import { idleMemoryRows, restRows } from './rest.ts';
import type { AddRows } from './row.ts';

const present = 2500;
const few = 10;

/** Measures one case of `--only` on the cluster of `--shape`. */
export async function measureSharedCase(
  cluster: Cluster,
  name: SharedCase,
  isQuick: boolean,
  add: AddRows,
): Promise<void> {
  await restartMusterd(cluster);
  if (name === 'apply') await measureApply(cluster, isQuick, add);
  else if (name === 'drain') add(await drainRow(cluster, isQuick ? 120 : 500, { hasNames: true }));
  else add(...(await latencyRows(cluster, { samples: 100, present: 0 })));
}

/** Measures what a run without `--only` has. Without `--all`, the run must fit into 10 minutes. */
export async function measureCluster(
  cluster: Cluster,
  { isQuick, isAll }: Arguments,
  add: AddRows,
): Promise<void> {
  const samples = isQuick ? 20 : 100;
  const restSeconds = isAll ? 60 : 30;
  const musterctl = await musterctlOf(cluster);
  add(...(await idleMemoryRows(cluster)));
  await restartMusterd(cluster);
  add(...(await latencyRows(cluster, { samples, present: 0 })));
  await launch(cluster, few);
  add(listRow(musterctl, few));
  await destroyAll(cluster, few);
  if (isAll) {
    for (const total of isQuick ? [500] : [500, 2000])
      add(...(await launchRows(cluster, total, 2)));
  } else {
    add(...(await singleLaunchRows(cluster, isQuick ? 500 : 2000)));
  }
  step(`launching units until there are ${present}`);
  await launch(cluster, present);
  add(listRow(musterctl, present));
  add(...(await latencyRows(cluster, { samples, present })));
  add(...(await restRows(cluster, { forSeconds: isQuick ? 15 : restSeconds, present })));
  step(`destroying ${present} units`);
  await destroyAll(cluster, present);
  if (isAll) {
    await measureApply(cluster, isQuick, add);
    add(await drainRow(cluster, 500));
  }
  step('power cuts and a poweroff');
  await failoverRows(cluster, add);
}
