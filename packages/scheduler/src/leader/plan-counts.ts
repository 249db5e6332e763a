import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { allMoves } from '../model/stored-moves.ts';

/** Figures about the cluster from the leader's latest plan, for metrics. */
export interface SchedulerGauges {
  readonly units: number;
  readonly machines: number;
  readonly unplaced: number;
  /** Machines that have assignments but no presence. */
  readonly absent: number;
  /** Whether the brake currently prevents failover. */
  readonly isBraked: boolean;
  /** The number of machines in each state of a drain or reboot, or just `cordoned`. */
  readonly maintenance: ReadonlyMap<string, number>;
  /** The number of machines whose reboot has a problem. */
  readonly rebootProblems: number;
  /** The number of machines that report that they need a reboot. */
  readonly rebootsNeeded: number;
  /** The number of moves in progress, of all kinds. */
  readonly moves: number;
  /** The snapshot, from which metrics that are too costly for each plan are computed on demand. */
  readonly snapshot: ClusterSnapshot;
}

/** Counts the machines under maintenance, the reboots, and the moves in progress, for metrics. */
export function countMaintenanceAndMoves(
  snapshot: ClusterSnapshot,
): Pick<SchedulerGauges, 'maintenance' | 'moves' | 'rebootProblems' | 'rebootsNeeded'> {
  const { maintenance: records, machines } = snapshot;
  const states = ['cordoned', 'draining', 'drained', 'waiting', 'rebooting', 'checking'];
  const maintenance = new Map(states.map((state) => [state, 0]));
  let rebootProblems = 0;
  let rebootsNeeded = 0;
  for (const { system } of machines.values()) if (system?.rebootNeed === 'yes') rebootsNeeded += 1;
  for (const { task, cordon } of records.values()) {
    if (task === undefined && cordon === undefined) continue;
    const state = task?.state ?? 'cordoned';
    maintenance.set(state, (maintenance.get(state) ?? 0) + 1);
    if (task?.type === 'reboot' && task.problem !== undefined) rebootProblems += 1;
  }
  return { maintenance, rebootProblems, rebootsNeeded, moves: allMoves(snapshot).length };
}
