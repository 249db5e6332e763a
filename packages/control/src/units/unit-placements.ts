import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { Assignment } from '@muster/core/model/assignment';
import type { Machine } from '@muster/core/model/machine';
import { hasCurrentCounters } from '@muster/core/model/restart-counters';
import { waitsForTurn } from '@muster/core/model/rolling-update';
import type { Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';
import { forEachLimited } from '@muster/core/runtime/concurrency';
import { processActivityOf } from '@muster/core/status/activity';
import type { ActiveAndSubState } from '@muster/core/status/activity';
import { isServing } from '@muster/core/status/condition';
import { unitFailureReason } from '@muster/core/status/failure-phrases';
import { viewCatchUpTimeoutMs } from '../common/retry.ts';
import {
  currentHolderAssignments,
  isStateUpToDate,
  unitWithCopiesIn,
  unitWithCopiesOfDetail,
} from '../render/current-state.ts';
import type { UnitWithCopies } from '../render/current-state.ts';
import { maxLiveStateCopies, queryLiveUnitStates } from './live-states.ts';
import type { LiveStateOptions, UnitCopy } from './live-states.ts';

/** The machines of a stored unit, and those of them on which it is down. */
export interface UnitPlacements {
  /** Machines that are to run the unit. */
  readonly holders: ReadonlySet<string>;
  /** `Assignment.restarts` of each holder that a rolling restart has not reached yet. */
  readonly assigned?: ReadonlyMap<string, number>;
  /** Holders on which the unit has failed since its last change. */
  readonly failed: ReadonlySet<string>;
  /**
   * The other holders on which the unit is down or going down: it has finished, it was stopped
   * there, it waits for systemd to restart it, or it is flapping and not up. Also those
   * whose report was lost, because it may be down there, and a start leaves a running unit alone.
   * A oneshot without `RemainAfterExit=` is not started there, because it may have done its work,
   * or may do it before the start arrives.
   */
  readonly ended: ReadonlySet<string>;
}

export const noPlacements: UnitPlacements = {
  holders: new Set(),
  failed: new Set(),
  ended: new Set(),
};

/** For more units than this a snapshot of the whole cluster is cheaper. */
const maxPointReads = 10;
const maxParallelReads = 16;

/** The present machines by id. Only holders without a state are looked up. */
type PresentMachines = ReadonlyMap<string, Pick<Machine, 'modRevision'>>;

/** A holder whose assignment has the last change of the unit. */
interface Holder {
  readonly machine: string;
  readonly assignment: Assignment;
  /** Null if the machine has not reported on this assignment yet. */
  readonly report: UnitState | null;
}

/**
 * Derives the placements from the records of a unit. A machine that has not been assigned the last
 * change of the unit counts neither as failed nor as ended.
 * @param records - `unit` may be newer than the other records, but must be the same incarnation
 * @param live - states that were just read from the machines, and are newer than their reports
 */
export function placementsOf(
  records: UnitWithCopies,
  present: PresentMachines,
  live?: ReadonlyMap<string, ActiveAndSubState>,
): UnitPlacements {
  const down = { failed: new Set<string>(), ended: new Set<string>() };
  for (const { machine, assignment, report } of upToDateHolders(records)) {
    const now = live?.get(machine);
    const isLost = !records.states.has(machine) && mayHaveLostReport(assignment, present);
    const how = isLost ? howDownAfterLostReport(now) : howDown(report, now);
    if (how !== null) down[how].add(machine);
  }

  const all = currentHolderAssignments(records);
  const behind = all.filter(({ restarts }) => restarts < records.unit.restarts);
  const assigned = new Map(behind.map(({ machine, restarts }) => [machine, restarts]));
  return {
    holders: new Set(all.map(({ machine }) => machine)),
    ...(behind.length === 0 ? {} : { assigned }),
    ...down,
  };
}

function upToDateHolders(records: UnitWithCopies): Holder[] {
  const { unit, states } = records;
  return currentHolderAssignments(records).flatMap((assignment) => {
    const { machine } = assignment;
    const state = states.get(machine);
    const isSameContent = assignment.hash === unit.hash && hasCurrentCounters(unit, assignment);
    const isUpToDate =
      (isSameContent || waitsForTurn(unit, assignment)) &&
      assignment.desiredState === unit.desiredState;
    return isUpToDate
      ? [{ machine, assignment, report: isStateUpToDate(state, assignment) ? state : null }]
      : [];
  });
}

/**
 * Whether a holder without a state may have had one. States end with the machine's lease, and the
 * agent writes them again only after it has registered. It does not start the unit again then, as
 * it has carried out the assignment already. In contrast, a machine whose record is older than the
 * assignment has had its lease all the time, so its first start is still on its way.
 */
function mayHaveLostReport(assignment: Assignment, present: PresentMachines): boolean {
  const machine = present.get(assignment.machine);
  const assignedAt = assignment.createRevision ?? assignment.modRevision;
  return machine === undefined || machine.modRevision > assignedAt;
}

/** The unit counts as down, unless the machine has just answered that it is up or starting. */
function howDownAfterLostReport(live?: ActiveAndSubState): 'ended' | null {
  const now = live && processActivityOf(live);
  return now === 'running' || now === 'exited' || now === 'starting' ? null : 'ended';
}

/** Returns null if the unit is up or starting on the machine, or if nothing is known. */
function howDown(report: UnitState | null, live?: ActiveAndSubState): 'failed' | 'ended' | null {
  const now = live && processActivityOf(live);
  // The failure may predate the assignment, whose start is then still to come. A oneshot must not
  // be started twice, so this does not count as `failed`.
  if (report === null) return now === 'failed' || now === 'restarting' ? 'ended' : null;
  if (unitFailureReason(report) !== null || now === 'failed') return 'failed';
  // A start resets the count of restarts, which would otherwise fail the wait for a repaired unit.
  if (report.flapping !== undefined && !isServing(report)) return 'ended';
  const activity = now ?? processActivityOf(report);
  // Without a result it is not known yet whether the unit ever ran.
  if (activity === 'stopped') return now === undefined && report.result === null ? null : 'ended';
  return activity === 'stopping' || activity === 'restarting' ? 'ended' : null;
}

/** Returns the copies that may have gone down since their last report, or that have none. */
function copiesToAsk(units: readonly UnitWithCopies[]): readonly UnitCopy[] {
  const copies = units
    .filter(({ unit }) => unit.desiredState === 'launched')
    .flatMap((records) =>
      upToDateHolders(records).map((each) => ({ unit: records.unit.name, ...each })),
    )
    .filter(
      ({ report }) =>
        report === null || processActivityOf(report) === 'restarting' || howDown(report) === null,
    );
  // Drop unreported copies, as of a global unit on absent machines, if they would exceed the limit.
  return copies.length > maxLiveStateCopies
    ? copies.filter(({ report }) => report !== null)
    : copies;
}

/**
 * Reads on which machines units run or are down. The result may be stale by the time of a write,
 * which is harmless: the write then requests what has already happened.
 * @param units - as they were just read from etcd
 * @param live - used to ask the machines for current states. If null, their reports are used.
 */
export async function readPlacements(
  registry: UnitRegistry,
  units: readonly Unit[],
  live: LiveStateOptions | null,
): Promise<ReadonlyMap<string, UnitPlacements>> {
  if (units.length > maxPointReads) return placementsInView(registry, units);
  const details = await Promise.all(units.map(({ name }) => registry.detail(name)));
  const records = units.flatMap((unit, i) => {
    const detail = details[i];
    return detail == null ? [] : [{ ...unitWithCopiesOfDetail(detail), unit }];
  });

  const present = await readHoldersWithoutState(registry, records);
  const states = live && (await queryLiveUnitStates(copiesToAsk(records), live));
  return new Map(
    records.map((each) => {
      const { name } = each.unit;
      return [name, placementsOf(each, present, states?.get(name))];
    }),
  );
}

async function readHoldersWithoutState(
  registry: UnitRegistry,
  units: readonly UnitWithCopies[],
): Promise<PresentMachines> {
  const ids = units.flatMap((records) =>
    upToDateHolders(records)
      .map(({ machine }) => machine)
      .filter((id) => !records.states.has(id)),
  );

  const present = new Map<string, Machine>();
  await forEachLimited([...new Set(ids)], maxParallelReads, async (id) => {
    const machine = await registry.machine(id);
    if (machine !== null) present.set(id, machine);
  });
  return present;
}

async function placementsInView(
  registry: UnitRegistry,
  units: readonly Unit[],
): Promise<ReadonlyMap<string, UnitPlacements>> {
  const view = await registry.cluster();
  const latest = units.reduce((max, { modRevision }) => Math.max(max, modRevision), 0);
  const snapshot = await view.atLeast(latest, viewCatchUpTimeoutMs);
  return new Map(
    units.map((unit) => [
      unit.name,
      placementsOf(unitWithCopiesIn(snapshot, unit), snapshot.machines),
    ]),
  );
}
