import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Handover, HandoverStep } from '@muster/core/model/project';
import { splitHandoverStep } from '@muster/core/projects/handovers';
import { templateOrName } from '@muster/core/unit-file/unit-name';

/** A copy of a new or changed unit in a preview. */
export interface PlannedUnitOnMachine {
  readonly unit: string;
  readonly machine: string;
}

/** Pairing costs a preview for each old unit or template. Above this number, all form one set. */
const maxPairings = 50;

/**
 * Says which old units make room for which new ones, and in which steps.
 * @param first - the units that have to end before the others are up
 * @param placesWithout - previews the new and changed units after the end of some old ones
 */
export function planUnitReplacements(
  snapshot: ClusterSnapshot,
  first: readonly string[],
  placesWithout: (destroyed: readonly string[]) => readonly PlannedUnitOnMachine[],
): Handover[] {
  const all = placesWithout(first);
  const before = placesWithout([]);
  const gained = placesBeyond(all, before, ({ unit }) => templateOrName(unit));
  const local = placesBeyond(all, before, (copy) => `${templateOrName(copy.unit)} ${copy.machine}`);
  const old = [...Map.groupBy(first, templateOrName).keys()];
  const newcomers = [...new Set(gained.map(({ unit }) => templateOrName(unit)))];
  const countIn = (places: readonly PlannedUnitOnMachine[], group: string): number =>
    places.filter(({ unit }) => templateOrName(unit) === group).length;
  const needing = (group: string): string[] => {
    if (old.length === 1 || newcomers.length === 1 || old.length > maxPairings) return newcomers;
    const left = placesWithout(first.filter((name) => templateOrName(name) !== group));
    const short = newcomers.filter((each) => countIn(left, each) < countIn(all, each));
    return short.length === 0 ? newcomers : short;
  };
  let sets: string[][] = [];
  for (const group of old) {
    const names = [group, ...needing(group)];
    const joined = sets.filter((set) => set.some((name) => names.includes(name)));
    sets = [...sets.filter((set) => !joined.includes(set)), [...names, ...joined.flat()]];
  }
  return sets.map((set) => {
    const isIn = (unit: string): boolean => set.includes(templateOrName(unit));
    const machinesOf = (name: string): string => holdersOf(snapshot, name).join();
    const ends = Map.groupBy(first.filter(isIn), machinesOf);
    const unplaced = ends.get('');
    ends.delete('');
    const starts = gained.map(({ unit }) => unit).filter(isIn);
    const places = local.filter(({ unit }) => isIn(unit));
    const makesRoom = (step: HandoverStep): boolean =>
      placesWithout([...(unplaced ?? []), ...step.ends]).length > before.length;
    // Fall back to steps without machines, as for global units or if room is made by moving others.
    const steps =
      (places.length === starts.length ? stepsByMachine(ends, places, makesRoom) : null) ??
      splitHandoverStep({ ends: [...ends.values()].flat(), starts });
    return { steps: unplaced === undefined ? steps : [{ ends: unplaced, starts: [] }, ...steps] };
  });
}

/** Returns the places gained. Only counts are compared, as any instance may get any place. */
function placesBeyond(
  after: readonly PlannedUnitOnMachine[],
  before: readonly PlannedUnitOnMachine[],
  keyOf: (place: PlannedUnitOnMachine) => string,
): PlannedUnitOnMachine[] {
  const had = Map.groupBy(before, keyOf);
  return [...Map.groupBy(after, keyOf)].flatMap(([key, places]) =>
    places.slice(had.get(key)?.length),
  );
}

function holdersOf(snapshot: ClusterSnapshot, name: string): string[] {
  return holderAssignmentsOf(snapshot, name)
    .filter(({ machine }) => snapshot.machines.has(machine))
    .map(({ machine }) => machine);
}

/**
 * The steps are in the order in which a rolling update would give the new units their turn.
 * @returns null if the new places are not on the machines of the old units
 */
function stepsByMachine(
  endsOn: ReadonlyMap<string, readonly string[]>,
  places: readonly PlannedUnitOnMachine[],
  makesRoom: (step: HandoverStep) => boolean,
): HandoverStep[] | null {
  const placesOn = [...Map.groupBy(places, ({ machine }) => machine)];
  if (placesOn.length !== endsOn.size || placesOn.some(([id]) => !endsOn.has(id))) return null;
  const whole = placesOn.map(([machine, there]) => {
    return { machine, ends: endsOn.get(machine) ?? [], starts: there.map(({ unit }) => unit) };
  });
  const split = whole.map(splitHandoverStep);
  // With `Conflicts=`, a machine has room only when all its old units have ended. One is previewed.
  const [sample] = split.find((steps) => steps.length > 1) ?? [];
  return (sample === undefined || makesRoom(sample) ? split.flat() : whole).sort(
    ({ starts: [a = ''] }, { starts: [b = ''] }) => Number(a > b) - Number(a < b),
  );
}
