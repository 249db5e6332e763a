import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Project, ProjectRevision } from '../model/project.ts';
import type { Unit } from '../model/unit.ts';
import { isNamedByMachineOf } from '../options/machine-of.ts';
import { stronglyConnectedComponents } from '../runtime/strongly-connected.ts';
import { globMatches } from '../text/glob.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import type { UnitFacts } from '../unit-facts/unit-facts.ts';
import { templateOf } from '../unit-file/unit-name.ts';
import type { DueUnitWrite, DueUnitWrites } from './pending-writes.ts';
import { findRenamedJobs } from './renamed-jobs.ts';
import { previousDataOwners } from './renamed-units.ts';
import { lastCompletedRevision } from './rollout-scope.ts';

interface Rollout extends DueUnitWrites {
  readonly project: Project;
  readonly revision: ProjectRevision;
  /** The units that this rollout has written, and that have not been up for `MinReadySec=` yet. */
  readonly notYetAvailable: ReadonlySet<string>;
}

/**
 * Finds the due units that have to wait, because `After=` or `Before=` puts another changed unit of
 * the project first. As in systemd, an ordering cycle is ignored. Instances that inherit data wait
 * for each other as well, and a renamed job waits for the run under its old name.
 * @returns for each waiting unit, the unit that it waits for
 */
export function unitsWaitingForOrder(
  snapshot: ClusterSnapshot,
  rollout: Rollout,
): ReadonlyMap<string, string> {
  const ordered = rollout.due.filter((unit) => hasToBeOrdered(snapshot, rollout, unit));
  const changing = new Map(ordered.map((unit) => [unit.name, unit]));
  if (changing.size === 0) return new Map();
  const facts = factsByName(snapshot, rollout);
  const earlier = earlierUnits(facts, changing);
  const held = new Map<string, string>();
  /** For each unit, the units that have to be written together with it. */
  const companions = new Map<string, string[]>();
  for (const [name, unit] of changing) {
    for (const other of earlier.get(name) ?? []) {
      const [own, first] = [facts.get(name), facts.get(other)];
      if (own === undefined || first === undefined) continue;
      // A migration with `MachineOf=web` has no machine until a new `web` has one.
      const isFollowed = isNamedByMachineOf(first.requirements.machineOf, name);
      const needsPlace = isFollowed && (unit.current?.desiredState ?? 'inactive') === 'inactive';
      // A sidecar that `MachineOf=` ties to a service is restarted together with that service.
      const isTied =
        !first.isOneshot && (isFollowed || isNamedByMachineOf(own.requirements.machineOf, other));
      const isOpen =
        changing.has(other) || rollout.blocked.has(other) || rollout.notYetAvailable.has(other);
      if (changing.has(other) && (needsPlace || isTied)) {
        // Both units are on one machine, so its systemd enforces their order.
        companions.set(other, [...(companions.get(other) ?? []), name]);
      } else if (!needsPlace && isOpen) {
        held.set(name, other);
      }
    }
  }
  for (const job of findRenamedJobs(snapshot, rollout.project, rollout.revision))
    if (job.run?.outcome === 'open' && changing.has(job.name)) held.set(job.name, job.oldName);
  holdRenamedInstances(snapshot, rollout, held);
  // The loop also visits the units that it adds.
  for (const name of held.keys()) {
    for (const companion of companions.get(name) ?? [])
      if (!held.has(companion)) held.set(companion, name);
  }
  return held;
}

/**
 * A renamed unit ends its predecessor, so the instances of a renamed template are created one at a
 * time. Additional instances come last, because they could take the machine of a renamed one. The
 * same applies to instances that evict dropped units with `Replaces=`.
 */
function holdRenamedInstances(
  snapshot: ClusterSnapshot,
  { revision, due, notYetAvailable }: Rollout,
  held: Map<string, string>,
): void {
  const renamed = [...snapshot.pins.keys()].filter(
    (name) => revision.units.has(name) && previousDataOwners(snapshot, name).length > 0,
  );
  const dropped = [...revision.dropped.keys()].filter((name) => snapshot.assignments.has(name));
  const replacers = (dropped.length === 0 ? [] : due).filter(({ name, hash }) =>
    unitFactsIn(snapshot, name, hash).requirements.replaces.some((pattern) =>
      dropped.some((other) => globMatches(pattern, other)),
    ),
  );
  const successors = new Set([...renamed, ...replacers.map(({ name }) => name)]);
  for (const template of new Set([...successors].map(templateOf))) {
    if (template === null) continue;
    const isInstance = (name: string): boolean => templateOf(name) === template;
    const ready = due.filter(({ name }) => isInstance(name) && !held.has(name));
    const created = ready.filter(({ current }) => current === null).map(({ name }) => name);
    const first =
      [...notYetAvailable].find(isInstance) ??
      ready.find(({ current }) => current !== null)?.name ??
      created.find((name) => successors.has(name));
    for (const name of created) if (first !== undefined && name !== first) held.set(name, first);
  }
}

/** Whether a unit waits for `After=`. A return to the last completed revision's file never does. */
function hasToBeOrdered(
  { projectRevisions }: ClusterSnapshot,
  { project, revision }: Rollout,
  unit: DueUnitWrite,
): boolean {
  const lastDone = lastCompletedRevision(project, revision);
  const worked = projectRevisions.get(project.name)?.get(lastDone)?.units;
  const before = worked?.get(unit.name) ?? worked?.get(templateOf(unit.name) ?? '');
  if (unit.current?.desiredState !== unit.desiredState) return true;
  return unit.current.hash !== unit.hash && before?.hash !== unit.hash;
}

/** Returns the facts of all units that have changed since the last completed revision. */
function factsByName(
  snapshot: ClusterSnapshot,
  { project, revision, due, notYetAvailable }: Rollout,
): Map<string, UnitFacts> {
  const lastDone = lastCompletedRevision(project, revision);
  const listed = [...revision.units]
    .filter(([, { since }]) => since > lastDone)
    .map(([name, { hash }]) => ({ name, hash }));
  const written = [...notYetAvailable].flatMap((name) => snapshot.units.get(name) ?? []);
  const all: Pick<Unit, 'name' | 'hash'>[] = [...listed, ...written, ...due];
  return new Map(all.map((unit) => [unit.name, unitFactsIn(snapshot, unit.name, unit.hash)]));
}

/** Returns the units that `After=` and `Before=` order ahead of each changing unit. */
function earlierUnits(
  facts: ReadonlyMap<string, UnitFacts>,
  changing: ReadonlyMap<string, DueUnitWrite>,
): ReadonlyMap<string, ReadonlySet<string>> {
  const earlier = new Map(
    [...changing.keys()].map((name) => [name, new Set(facts.get(name)?.order.after)]),
  );
  for (const [name, { order }] of facts)
    for (const later of order.before) earlier.get(later)?.add(name);
  for (const [name, others] of earlier) others.delete(name);
  const cycles = stronglyConnectedComponents(earlier.keys(), (name) => earlier.get(name) ?? []);
  for (const members of cycles.map((cycle) => new Set(cycle))) {
    for (const others of [...members].flatMap((name) => earlier.get(name) ?? []))
      for (const other of others) if (members.has(other)) others.delete(other);
  }
  return earlier;
}
