import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { HandoverStep, ProjectRevision } from '../model/project.ts';
import { isUpgraded } from '../model/releases.ts';
import { isEmptyTeardown, teardownsOverlap } from '../options/teardown.ts';
import type { Teardown } from '../options/teardown.ts';
import { isDown } from '../status/activity.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import type { UnitFacts } from '../unit-facts/unit-facts.ts';
import { templateOrName } from '../unit-file/unit-name.ts';
import type { DueUnitWrite } from './pending-writes.ts';
import { renamedUnitsOf } from './renamed-units.ts';
import type { RolloutScope } from './rollout-scope.ts';

/** The units that a revision writes and removes. */
interface Change extends Pick<ProjectRevision, 'planned'> {
  readonly due: readonly DueUnitWrite[];
  /** The unit file texts of `due`, by hash. */
  readonly files: ClusterSnapshot['files'];
  /** The units that are to be destroyed, or are destroyed and may still be ending. */
  readonly dropped: readonly string[];
}

interface OldCopy {
  readonly unit: string;
  readonly machine: string;
  readonly teardown: Teardown;
}

/**
 * Finds the dropped units whose stop would undo the work of a due unit on the same machine. Pure.
 * @returns a step for each such due unit, sorted by its name
 */
export function findTeardownClashes(snapshot: ClusterSnapshot, change: Change): HandoverStep[] {
  if (change.due.length === 0 || !isUpgraded(snapshot)) return [];
  const sockets = Map.groupBy(droppedSockets(snapshot, change.dropped), (each) => each.triggered);
  const old = change.dropped.flatMap((name) =>
    copiesWithTeardown(snapshot, name, sockets.get(name) ?? []),
  );
  if (old.length === 0) return [];
  const due = change.due.filter(({ desiredState }) => desiredState !== 'inactive');
  return due
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .flatMap(({ name, hash, current }) => {
      const { isGlobal, teardown } = unitFactsIn(change, name, hash);
      const copies = snapshot.assignments.get(name);
      const before = copies && current && unitFactsIn(snapshot, name, current.hash).teardown;
      const ends = old
        .filter(
          ({ machine }) =>
            isGlobal || copies?.has(machine) || change.planned?.get(name) === machine,
        )
        .filter((copy) => teardownsOverlap(copy.teardown, teardown))
        // Units that have run side by side with the overlap, as instances may, are no replacements.
        .filter((copy) => before == null || !teardownsOverlap(copy.teardown, before))
        .map(({ unit }) => unit);
      return ends.length === 0 ? [] : { ends: [...new Set(ends)], starts: [name] };
    });
}

/** Reads the sockets from the revisions, because they may have ended before their services. */
function droppedSockets(snapshot: ClusterSnapshot, dropped: readonly string[]): UnitFacts[] {
  return dropped
    .filter((name) => name.endsWith('.socket'))
    .flatMap((name) => {
      const revisions = [...snapshot.projectRevisions.values()].flatMap((all) => [...all.values()]);
      const hashes = new Set(revisions.flatMap(({ units }) => units.get(name)?.hash ?? []));
      return [...hashes].map((hash) => unitFactsIn(snapshot, name, hash));
    });
}

/** @param sockets - the dropped sockets that this unit has got from systemd, and keeps open */
function copiesWithTeardown(
  snapshot: ClusterSnapshot,
  name: string,
  sockets: readonly UnitFacts[],
): OldCopy[] {
  // A unit whose data a new one inherits ends first anyway, but only after that one is written.
  if (renamedUnitsOf(snapshot, name).length > 0) return [];
  const assigned = [...(snapshot.assignments.get(name)?.values() ?? [])];
  const reported = [...(snapshot.states.get(name)?.values() ?? [])];
  return [
    ...assigned.filter(({ desiredState }) => desiredState === 'launched'),
    // Until the file of a destroyed unit is gone, a dependent one can start it again.
    ...reported.filter((state) => !isDown(state) || !snapshot.units.has(name)),
  ]
    .filter(({ machine }) => snapshot.machines.get(machine)?.awaySince === null)
    .flatMap(({ unit, machine, hash }) =>
      [unitFactsIn(snapshot, unit, hash), ...sockets].map(({ teardown }) => ({
        unit,
        machine,
        teardown,
      })),
    )
    .filter(({ teardown }) => !isEmptyTeardown(teardown));
}

/** The progress of a rollout, as far as the order of its stops and starts depends on it. */
interface Rollout {
  readonly revision: ProjectRevision;
  readonly scope: RolloutScope;
  /** The due units that wait for nothing else. */
  readonly ready: readonly DueUnitWrite[];
  readonly notYetAvailable: ReadonlySet<string>;
}

/**
 * Decides which dropped units end before a new one is written. The instances of a template are
 * replaced one after the other.
 * @returns in `waiting`, for each unit that must not be written yet, the unit that it waits for
 */
export function planTeardowns(
  snapshot: ClusterSnapshot,
  { revision, scope, ready, notYetAvailable }: Rollout,
): { readonly going: ReadonlySet<string>; readonly waiting: ReadonlyMap<string, string> } {
  const dropped = [...scope.toDestroy.map(({ name }) => name), ...scope.destroyed];
  const steps = findTeardownClashes(snapshot, {
    ...revision,
    files: snapshot.files,
    due: ready,
    dropped,
  });
  const going = new Set<string>();
  const waiting = new Map<string, string>();
  const busy = new Set([...notYetAvailable].map(templateOrName));
  for (const {
    ends,
    starts: [name = ''],
  } of steps) {
    waiting.set(name, ends[0] ?? '');
    if (!busy.has(templateOrName(name))) for (const old of ends) going.add(old);
    busy.add(templateOrName(name));
  }
  // The loop also visits the units that it adds.
  for (const name of waiting.keys()) {
    for (const other of ready)
      if (!waiting.has(other.name) && needs(snapshot, other, name)) waiting.set(other.name, name);
  }
  return { going, waiting };
}

/** Whether systemd would refuse to start the unit while the other one is missing. */
function needs(snapshot: ClusterSnapshot, { name, hash }: DueUnitWrite, other: string): boolean {
  const { restartedBy, triggered } = unitFactsIn(snapshot, name, hash);
  return triggered === other || restartedBy.includes(other);
}
