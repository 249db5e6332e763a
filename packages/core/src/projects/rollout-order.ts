import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Project, ProjectRevision } from '../model/project.ts';
import type { Unit } from '../model/unit.ts';
import { stronglyConnectedComponents } from '../runtime/strongly-connected.ts';
import { globMatches } from '../text/glob.ts';
import { templateOf } from '../unit-file/unit-name.ts';
import type { DueUnit, DueUnits } from './due-units.ts';
import { predecessorsOf } from './heirs.ts';
import { lastCompleted } from './rollout-scope.ts';
import { storedFacts } from '../unit-facts/unit-facts.ts';
import type { UnitFacts } from '../unit-facts/unit-facts.ts';
import { isPeer, readPeer } from '../options/machine-of.ts';

export interface Rollout extends DueUnits {
  readonly project: Project;
  readonly revision: ProjectRevision;
  /** Units that this rollout has written, and that have not proven themselves yet. */
  readonly unproven: ReadonlySet<string>;
}

/**
 * Finds the due units that have to wait, because `After=` or `Before=` puts another changed unit of
 * the project first. As in systemd, an order that is a cycle is ignored. Instances that inherit
 * data wait for each other as well.
 * @returns unit → the unit that it waits for
 */
export function heldUnits(
  snapshot: ClusterSnapshot,
  rollout: Rollout,
): ReadonlyMap<string, string> {
  const ordered = rollout.due.filter((unit) => hasToBeOrdered(snapshot, rollout, unit));
  const changing = new Map(ordered.map((unit) => [unit.name, unit]));
  if (changing.size === 0) return new Map();
  const facts = factsByName(snapshot, rollout);
  const earlier = earlierUnits(facts, changing);
  const held = new Map<string, string>();
  /** Unit → those that are written together with it. */
  const companions = new Map<string, string[]>();
  for (const [name, unit] of changing) {
    for (const other of earlier.get(name) ?? []) {
      const [own, first] = [facts.get(name), facts.get(other)];
      if (own === undefined || first === undefined) continue;
      // A migration with `MachineOf=web` has no machine until a new `web` has one.
      const needsPlace =
        follows(first, name) && (unit.current?.desiredState ?? 'inactive') === 'inactive';
      // A sidekick is restarted together with its server.
      const isTied = !first.isOneshot && (follows(own, other) || follows(first, name));
      const isOpen =
        changing.has(other) || rollout.blocked.has(other) || rollout.unproven.has(other);
      if (changing.has(other) && (needsPlace || isTied)) {
        // Both are on one machine, whose systemd orders them.
        companions.set(other, [...(companions.get(other) ?? []), name]);
      } else if (!needsPlace && isOpen) {
        held.set(name, other);
      }
    }
  }
  holdHeirs(snapshot, rollout, held);
  // The loop also visits the units that it adds.
  for (const name of held.keys()) {
    for (const companion of companions.get(name) ?? [])
      if (!held.has(companion)) held.set(companion, name);
  }
  return held;
}

/**
 * An heir ends its predecessor, so the instances of a renamed template are created one after the
 * other. Additional ones come last, because they could take the machine of an heir. The same holds
 * for instances that drive dropped units away with `Replaces=`.
 */
function holdHeirs(
  snapshot: ClusterSnapshot,
  { revision, due, unproven }: Rollout,
  held: Map<string, string>,
): void {
  const heirs = [...snapshot.homes.keys()].filter(
    (name) => revision.units.has(name) && predecessorsOf(snapshot, name).length > 0,
  );
  const dropped = [...revision.dropped.keys()].filter((name) => snapshot.assignments.has(name));
  const replacers = (dropped.length === 0 ? [] : due).filter(({ name, hash }) =>
    storedFacts(snapshot, name, hash).requirements.replaces.some((pattern) =>
      dropped.some((other) => globMatches(pattern, other)),
    ),
  );
  const successors = new Set([...heirs, ...replacers.map(({ name }) => name)]);
  for (const template of new Set([...successors].map(templateOf))) {
    if (template === null) continue;
    const isInstance = (name: string): boolean => templateOf(name) === template;
    const ready = due.filter(({ name }) => isInstance(name) && !held.has(name));
    const created = ready.filter(({ current }) => current === null).map(({ name }) => name);
    const first =
      [...unproven].find(isInstance) ??
      ready.find(({ current }) => current !== null)?.name ??
      created.find((name) => successors.has(name));
    for (const name of created) if (first !== undefined && name !== first) held.set(name, first);
  }
}

/** Whether `MachineOf=` names the unit. */
function follows({ requirements }: UnitFacts, unit: string): boolean {
  return requirements.machineOf.some((peer) => isPeer(readPeer(peer), unit));
}

/** The way back to what has worked is never held up. */
function hasToBeOrdered(
  { projectRevisions }: ClusterSnapshot,
  { project, revision }: Rollout,
  unit: DueUnit,
): boolean {
  const worked = projectRevisions.get(project.name)?.get(lastCompleted(project, revision))?.units;
  const before = worked?.get(unit.name) ?? worked?.get(templateOf(unit.name) ?? '');
  if (unit.current?.desiredState !== unit.desiredState) return true;
  return unit.current.hash !== unit.hash && before?.hash !== unit.hash;
}

/** Of all units that have changed since the last completed revision. */
function factsByName(
  snapshot: ClusterSnapshot,
  { project, revision, due, unproven }: Rollout,
): Map<string, UnitFacts> {
  const lastDone = lastCompleted(project, revision);
  const listed = [...revision.units]
    .filter(([, { since }]) => since > lastDone)
    .map(([name, { hash }]) => ({ name, hash }));
  const written = [...unproven].flatMap((name) => snapshot.units.get(name) ?? []);
  const all: Pick<Unit, 'name' | 'hash'>[] = [...listed, ...written, ...due];
  return new Map(all.map((unit) => [unit.name, storedFacts(snapshot, unit.name, unit.hash)]));
}

/** For each changing unit, those that come before it. */
function earlierUnits(
  facts: ReadonlyMap<string, UnitFacts>,
  changing: ReadonlyMap<string, DueUnit>,
): ReadonlyMap<string, ReadonlySet<string>> {
  const earlier = new Map(
    [...changing.keys()].map((name) => [name, new Set(facts.get(name)?.order.after)]),
  );
  for (const [name, { order }] of facts)
    for (const later of order.before) earlier.get(later)?.add(name);
  for (const [name, others] of earlier) others.delete(name);
  for (const cycle of stronglyConnectedComponents(
    earlier.keys(),
    (name) => earlier.get(name) ?? [],
  )) {
    const members = new Set(cycle);
    for (const name of cycle) {
      earlier.set(
        name,
        new Set([...(earlier.get(name) ?? [])].filter((other) => !members.has(other))),
      );
    }
  }
  return earlier;
}
