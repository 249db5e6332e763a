import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { isHolder } from '../model/assignment.ts';
import type { StickyPinFields } from '../model/pin.ts';
import type { RevisionContent } from '../model/project.ts';
import type { Unit } from '../model/unit.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import { templateOrName, parseUnitName } from '../unit-file/unit-name.ts';
import type { DueUnitWrite } from './pending-writes.ts';

/** The work that a rollout still has to do. */
interface Work extends Pick<RevisionContent, 'units'> {
  readonly due: readonly DueUnitWrite[];
  /** The unit file texts of `units`, by hash. */
  readonly files: ClusterSnapshot['files'];
  /** The units that the revision no longer wants, whether or not it destroys them. */
  readonly dropped: readonly Unit[];
}

/** A dropped unit with the directories and volumes that it has on one machine. */
interface Predecessor {
  readonly unit: Unit;
  readonly machine: string;
  readonly data: readonly string[];
}

/**
 * Detects renamed units in a revision: new sticky units that use a directory or volume of a dropped
 * unit. The function is pure, so a dry run and each step of the leader get the same result.
 * @returns the pin of each renamed unit, or null if the revision wants its predecessor back
 */
export function pinsOfRenamedUnits(
  snapshot: ClusterSnapshot,
  change: Work,
): ReadonlyMap<string, StickyPinFields | null> {
  const pins = new Map<string, StickyPinFields | null>();
  if (change.dropped.length === 0 && snapshot.pins.size === 0) return pins;
  const newcomers = newStickyUnits(snapshot, change);
  if (newcomers.size === 0) return pins;
  const index = indexByData(change.dropped.flatMap((unit) => predecessorOf(snapshot, unit) ?? []));
  const choices = [...newcomers].map(([name, data]) => {
    const candidates = sharing(index, data).filter((each) => mayPrecede(snapshot, each, name));
    return { name, candidates, namesake: candidates.find((each) => isSameInstance(each, name)) };
  });
  // No two instances of a template may inherit the data of the same old unit.
  const taken = new Set<string>();
  const keyOf = (renamed: string, { unit }: Predecessor): string =>
    `${templateOrName(renamed)} ${unit.name}`;
  for (const { name, namesake } of choices) if (namesake) taken.add(keyOf(name, namesake));
  for (const { name, candidates, namesake } of choices) {
    const chosen = namesake ?? candidates.find((each) => !taken.has(keyOf(name, each)));
    if (chosen !== undefined) {
      taken.add(keyOf(name, chosen));
      pins.set(name, pinFrom(snapshot, name, chosen, candidates));
    } else if (previousDataOwners(snapshot, name).some((each) => change.units.has(each))) {
      pins.set(name, null);
    }
  }
  return pins;
}

/** Returns the old units that have to stop before this unit may take over their data. */
export function previousDataOwners(
  { pins }: Pick<ClusterSnapshot, 'pins'>,
  name: string,
): readonly string[] {
  return pins.get(name)?.inheritedFrom ?? [];
}

/** Returns the renamed units that wait to take over this unit's data. They may not exist yet. */
export function renamedUnitsOf({ pins }: Pick<ClusterSnapshot, 'pins'>, name: string): string[] {
  return [...pins.values()]
    .filter((pin) => pin.inheritedFrom?.includes(name))
    .map(({ unit }) => unit);
}

/** Returns the data paths of the sticky units that are new or wait to inherit, sorted by unit. */
function newStickyUnits(snapshot: ClusterSnapshot, change: Work): Map<string, readonly string[]> {
  const created = change.due.filter(({ current }) => current === null).map(({ name }) => name);
  const waiting = [...snapshot.pins.keys()].filter(
    (name) => previousDataOwners(snapshot, name).length > 0,
  );
  const found = new Map<string, readonly string[]>();
  for (const name of [...created, ...waiting].sort()) {
    const hash = change.units.get(name)?.hash;
    const facts = hash === undefined ? null : unitFactsIn(change, name, hash);
    if (facts?.isSticky === true && !parseUnitName(name).isTemplate) found.set(name, facts.data);
  }
  return found;
}

/**
 * Locates a unit's data: on its pinned machine, or else where it runs. Null if global or unplaced.
 */
function predecessorOf(snapshot: ClusterSnapshot, unit: Unit): Predecessor | null {
  const { name, hash } = unit;
  const copies = [...(snapshot.assignments.get(name)?.values() ?? [])];
  const machine = (snapshot.pins.get(name) ?? copies.find(isHolder))?.machine;
  if (machine === undefined || unitFactsIn(snapshot, name, hash).isGlobal) return null;
  const data = [unit, ...copies].flatMap((each) => unitFactsIn(snapshot, name, each.hash).data);
  return { unit, machine, data };
}

/** The choice of predecessors is stable: a unit that was passed over once is not chosen later. */
function mayPrecede({ pins }: ClusterSnapshot, { unit }: Predecessor, renamed: string): boolean {
  const pin = pins.get(renamed);
  if (pin?.inheritedFrom === undefined) return true;
  return pin.inheritedFrom.includes(unit.name) || unit.createRevision > pin.modRevision;
}

function isSameInstance({ unit }: Predecessor, renamed: string): boolean {
  const { instance } = parseUnitName(renamed);
  return instance !== null && parseUnitName(unit.name).instance === instance;
}

/** Builds a pin that waits for all old units with the same data there, and their predecessors. */
function pinFrom(
  snapshot: ClusterSnapshot,
  renamed: string,
  { unit, machine }: Predecessor,
  candidates: readonly Predecessor[],
): StickyPinFields {
  const there = candidates.filter((each) => each.machine === machine).map(({ unit }) => unit.name);
  const ending = [renamed, ...there]
    .flatMap((name) => previousDataOwners(snapshot, name))
    .filter((name) => name !== renamed && !snapshot.units.has(name));
  const { hostname } = snapshot.machines.get(machine) ?? snapshot.pins.get(unit.name) ?? {};
  const inheritedFrom = [...new Set([...there, ...ending])].sort();
  return { machine, ...(hostname === undefined ? {} : { hostname }), inheritedFrom };
}

/** Maps `PATH` to the units that use that path, and `PATH/` to those that use a path below it. */
type DataIndex = ReadonlyMap<string, ReadonlySet<Predecessor>>;

function indexByData(predecessors: readonly Predecessor[]): DataIndex {
  const index = new Map<string, Set<Predecessor>>();
  for (const each of predecessors.toSorted((a, b) => (a.unit.name < b.unit.name ? -1 : 1))) {
    const above = each.data.flatMap(parentsOf).map((parent) => `${parent}/`);
    for (const key of [...each.data, ...above])
      index.set(key, (index.get(key) ?? new Set<Predecessor>()).add(each));
  }
  return index;
}

/** Returns the units that use these data paths. Exact matches and rarely used paths come first. */
function sharing(index: DataIndex, data: readonly string[]): Predecessor[] {
  const usersOf = (keys: readonly string[]): Predecessor[] =>
    keys
      .map((key) => [...(index.get(key) ?? [])])
      .sort((a, b) => a.length - b.length)
      .flat();
  const nested = data.flatMap((path) => [`${path}/`, ...parentsOf(path)]);
  return [...new Set([...usersOf(data), ...usersOf(nested)])];
}

/** Real paths are not deeper than this, and the cost grows with the square of the depth. */
const maxDepth = 32;

function parentsOf(path: string): string[] {
  const parts = path.split('/', maxDepth);
  return parts.slice(2).map((_, i) => parts.slice(0, i + 2).join('/'));
}
