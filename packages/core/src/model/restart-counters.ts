import type { Assignment } from './assignment.ts';
import type { MachineRestartCounters, Unit } from './unit.ts';

/**
 * The counters of a unit. They carry requests that no desired state can express: "restart it" and
 * "start it again". An agent acts once for each increase that it sees, so a counter must never
 * shrink on a machine that has the unit.
 */
export type RestartCounters = Pick<Unit, 'restarts' | 'perMachine'>;

const none: MachineRestartCounters = { restarts: 0, starts: 0 };

/** Returns the counters for the unit's assignment to one machine. */
export function restartCountersFor(
  { restarts, perMachine }: RestartCounters,
  machine: string,
): MachineRestartCounters {
  const hasOwn = perMachine !== undefined && Object.hasOwn(perMachine, machine);
  const own = hasOwn ? (perMachine[machine] ?? none) : none;
  return { restarts: restarts + own.restarts, starts: own.starts };
}

/** Returns whether an assignment has the unit's present counters. */
export function hasCurrentCounters(unit: RestartCounters, assignment: Assignment): boolean {
  const { restarts, starts } = restartCountersFor(unit, assignment.machine);
  return assignment.restarts === restarts && (assignment.starts ?? 0) === starts;
}

/**
 * Returns the counters after a restart on all machines. The new count exceeds that of every
 * machine, so the per-machine counters are dropped.
 */
export function bumpRestartCounter({ restarts, perMachine }: RestartCounters): RestartCounters {
  const highest = Math.max(0, ...Object.values(perMachine ?? {}).map((own) => own.restarts));
  return { restarts: restarts + highest + 1 };
}

/**
 * Returns the counters after a restart or start on the given machines.
 * @param kept - the machines that have the unit; the counters of all others are dropped
 */
export function bumpRestartsOnMachines(
  counter: keyof MachineRestartCounters,
  { restarts, perMachine }: RestartCounters,
  { machines, kept }: { readonly machines: Iterable<string>; readonly kept: ReadonlySet<string> },
): RestartCounters {
  const counts = new Map(Object.entries(perMachine ?? {}).filter(([id]) => kept.has(id)));
  for (const id of machines) {
    const own = counts.get(id) ?? none;
    if (counter === 'restarts') counts.set(id, { restarts: own.restarts + 1, starts: 0 });
    else counts.set(id, { ...own, starts: own.starts + 1 });
  }
  if (counts.size === 0) return { restarts };
  const sorted = [...counts].sort(([a], [b]) => (a < b ? -1 : 1));
  return { restarts, perMachine: Object.fromEntries(sorted) };
}

/** Carries over a request to rerun a `Once=yes` job, unless the unit is stopped or changed. */
export function carryOverRerun(
  before: Unit | null | undefined,
  { hash, desiredState }: Pick<Unit, 'hash' | 'desiredState'>,
): Pick<Unit, 'rerun'> {
  if (before?.rerun === undefined) return {};
  return before.hash === hash && desiredState === 'launched' ? { rerun: before.rerun } : {};
}
