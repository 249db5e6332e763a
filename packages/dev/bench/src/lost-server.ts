// The case lost-server takes about 40 minutes. It loses a server with 20 services ten times in each
// way, at a random moment between two renewals of its lease. The baseline is the time until etcd
// has ended the lease, in the slowest round. The case lost-leader cuts the power of the server that
// leads etcd and muster 30 times.
//
// Every other machine runs an ordinary service and one with `OnPartition=stop`. It counts as harmed
// if one of them or musterd gets another process, if its presence ends, or if it logs an outage of
// etcd, up to the return of the lost server.

import { setTimeout as pause } from 'node:timers/promises';
import { Cluster } from '@muster/lab/cluster';
import { runAllCommands } from '@muster/lab/fixtures/all-commands';
import type { CommandRun } from '@muster/lab/fixtures/all-commands';
import { ServerLoss } from '@muster/lab/fixtures/server-loss';
import type { Fault, Loss, LossOptions } from '@muster/lab/fixtures/server-loss';
import type { Lab } from '@muster/lab/lab';
import { percentile, seconds } from './row.ts';
import type { Row } from './row.ts';

export const unitsOnLost = 20;

interface LostServerOptions {
  readonly rounds: number;
  readonly add: (...rows: Row[]) => void;
}

const workers = 2;
const renewEveryMs = 2000;
/** The bound of docs/reference/guarantees.md for a lost machine that has led etcd. */
const leaderFailoverMs = 13_000;
const passesOfCommands = 5;
const shapes: readonly { readonly servers: number; readonly faults: readonly Fault[] }[] = [
  { servers: 3, faults: ['power cut', 'cut cable', 'hang'] },
  { servers: 5, faults: ['power cut'] },
];

/** Loses a server again and again, in each way, in clusters with three and five of them. */
export async function lostServerRows(lab: Lab, { rounds, add }: LostServerOptions): Promise<void> {
  for (const { servers, faults } of shapes) {
    const cluster = await Cluster.up(servers + workers, { servers }, lab);
    const loss = await ServerLoss.prepare(cluster);
    for (const fault of faults) {
      for (const victim of ['nothing', 'muster and etcd'] as const) {
        const options = { fault, victim, units: unitsOnLost };
        const losses: Loss[] = [];
        while (losses.length < rounds) losses.push(await measureLoss(loss, options));
        add(lossRow({ ...options, servers }, losses));
      }
    }
    if (servers === 3) add(await commandsRow(cluster, loss));
    await lab.down();
  }
}

/** Cuts the power of etcd's leader again and again. It leads muster too, which is the slowest case. */
export async function lostLeaderRows(lab: Lab, { rounds, add }: LostServerOptions): Promise<void> {
  const servers = 3;
  const loss = await ServerLoss.prepare(await Cluster.up(servers + 1, { servers }, lab));
  const options = { fault: 'power cut', victim: 'muster and etcd', units: unitsOnLost } as const;
  const losses: Loss[] = [];
  while (losses.length < rounds) losses.push(await measureLoss(loss, options));
  const row = lossRow({ ...options, servers }, losses);
  const repeated = losses.filter(({ elections }) => elections > 1).length;
  const late = losses.filter(({ movedMs }) => movedMs > leaderFailoverMs).length;
  add({
    ...row,
    measured: `${row.measured}; several elections in ${repeated}; over ${seconds(leaderFailoverMs)} in ${late}`,
    hasFailed: row.hasFailed === true || late > 0,
  });
}

/** Loses a machine at a random time between two renewals of its lease. */
export async function measureLoss(loss: ServerLoss, options: LossOptions): Promise<Loss> {
  const found = await loss.round({ ...options, before: () => pause(Math.random() * renewEveryMs) });
  const lines = [
    `${options.fault}: moved after ${seconds(found.movedMs)}, elections of etcd: ${found.elections}`,
    ...found.harms,
  ];
  for (const line of lines) process.stderr.write(`bench: ${line}\n`);
  return found;
}

/** The slowest round counts. Its floor is the time until etcd has ended the machine's lease. */
export function lossRow(
  { fault, victim, units, servers }: LossOptions & { readonly servers: number },
  losses: readonly Loss[],
): Row {
  const times = losses.map(({ movedMs }) => movedMs);
  const worst = Math.max(...times);
  const floorMs = losses[times.indexOf(worst)]?.leaseMs ?? Number.NaN;
  const harmed = losses.filter(({ harms }) => harms.length > 0).length;
  const machine = servers === 0 ? 'a machine' : `one of ${servers} servers`;
  const spread = `${seconds(Math.min(...times))} to ${seconds(worst)}, p50 ${seconds(percentile(times, 0.5))}, ${times.length} rounds`;
  return {
    what: `${fault} of ${machine} that leads ${victim}, its ${units} units active elsewhere`,
    measured: `${times.length === 1 ? seconds(worst) : spread}; others harmed in ${harmed}`,
    floor: `${seconds(floorMs)} (end of its lease)`,
    ratio: worst / floorMs,
    hasFailed: harmed > 0,
  };
}

/** Runs the same commands with all servers, and while one is off. */
async function commandsRow({ lab, machines }: Cluster, loss: ServerLoss): Promise<Row> {
  const runAll = async (servers: readonly number[]): Promise<CommandRun[]> => {
    const runs: CommandRun[] = [];
    for (let pass = 0; pass < passesOfCommands; pass += 1) {
      const server = servers[pass % 2] ?? 1;
      runs.push(...(await runAllCommands(lab, { server, worker: machines - (pass % 2) })));
    }
    return runs;
  };
  const floor = await runAll([1, 2]);
  const runs: CommandRun[] = [];
  const meanwhile = async (survivors: readonly number[]): Promise<number> =>
    runs.push(...(await runAll(survivors)));
  await loss.round({ fault: 'power cut', victim: 'muster and etcd', units: 1, meanwhile });
  const usual = (command: string): number =>
    percentile(
      floor.filter((run) => run.command === command).map(({ ms }) => ms),
      0.5,
    );
  const delayMs = Math.max(...runs.map(({ command, ms }) => ms - usual(command)));
  const failed = runs.filter(({ failure }) => failure !== null);
  for (const { command, failure } of failed) process.stderr.write(`bench: ${command}: ${failure}`);
  const total = (all: readonly CommandRun[]): number => all.reduce((sum, { ms }) => sum + ms, 0);
  return {
    what: `${runs.length} commands while one of 3 servers is off`,
    measured: `${seconds(total(runs))}; ${failed.length} failed; at most ${seconds(delayMs)} slower than usual`,
    floor: `${seconds(total(floor))} (all servers on)`,
    ratio: total(runs) / total(floor),
    hasFailed: failed.length > 0,
  };
}
