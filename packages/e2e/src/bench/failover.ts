import { sleeper } from '../cluster.ts';
import type { Cluster } from '../cluster.ts';
import { waitFor } from '../lab.ts';
import { seconds } from './row.ts';
import type { Row } from './row.ts';

/** Measures the time from a machine's power cut until its units are active on other machines. */
export async function failoverRow(cluster: Cluster, units: number): Promise<Row> {
  const { moved, took } = await loseMachine(cluster, units, (machine) => cluster.lab.kill(machine));
  return {
    what: `power cut of the leader's machine, its ${moved} units active elsewhere`,
    measured: seconds(took),
    floor: null,
    ratio: null,
    target: '<= 10 s (ttl 8 s)',
    isMet: took <= 10_000,
  };
}

/** Measures the same after `systemctl poweroff`, with units that end at once. */
export async function shutdownRow(cluster: Cluster, units: number): Promise<Row> {
  const { moved, took } = await loseMachine(cluster, units, (machine) =>
    cluster.lab.sh(machine, 'systemctl poweroff'),
  );
  return {
    what: `systemctl poweroff of the leader's machine, its ${moved} units active elsewhere`,
    measured: seconds(took),
    floor: null,
    ratio: null,
    target: '<= 5 s',
    isMet: took <= 5_000,
  };
}

/**
 * Launches units, takes the leader's machine down with `lose`, and boots it again.
 * @returns how many units had to move, and the ms until they were active elsewhere
 */
async function loseMachine(
  cluster: Cluster,
  units: number,
  lose: (machine: number) => Promise<unknown>,
): Promise<{ readonly moved: number; readonly took: number }> {
  const names = Array.from({ length: units }, (_, i) => `failover-${i}.service`);
  await cluster.launch(names.map((name) => sleeper(name)));
  const leader = cluster.numbers.get((await (await cluster.api()).cluster()).leader?.machine ?? '');
  const victim = leader ?? 1;
  const via = victim === 1 ? 2 : 1;
  const id = (await cluster.lab.machine(victim)).id;
  const lost = (await cluster.states(via)).filter((s) => s.machine === id).map((s) => s.unit);
  const began = performance.now();
  await lose(victim);
  await waitFor(
    `${lost.length} units of machine ${victim} to be active elsewhere`,
    async () => {
      const up = new Set(
        (await cluster.states(via))
          .filter((s) => s.machine !== id && s.activeState === 'active' && s.isCurrent)
          .map((s) => s.unit),
      );
      const missing = lost.filter((unit) => !up.has(unit));
      return missing.length === 0
        ? { done: true, value: undefined }
        : { done: false, saw: `${missing.length} missing, e.g. ${missing[0]}` };
    },
    60_000,
  );
  const took = performance.now() - began;
  await cluster.lab.untilOff(victim);
  await cluster.lab.boot(victim);
  await cluster.waitForMembers(cluster.machines, via);
  await cluster.destroy(names, via);
  return { moved: lost.length, took };
}
