import type { Unit } from '@muster/core/model/unit';
import type { Model } from '../model/model.ts';

/**
 * Sorts units into the order in which they are placed: those with `Replaces=`, those that have left
 * or lost a machine (`isMoving`), the others by name, and finally those with `MachineOf=`. Each unit
 * comes after its peers and its replacers. Within a cycle, the order is merely deterministic.
 */
export function placementOrder(
  { affinity, replacements }: Model,
  units: readonly Unit[],
  isMoving: (unit: Unit) => boolean,
): Unit[] {
  const byName = new Map(units.map((unit) => [unit.name, unit]));
  const peersOf = (name: string): readonly string[] => affinity.of(name);
  const ranks: [moving: string[], plain: string[], followers: string[]] = [[], [], []];
  for (const [name, unit] of byName) {
    ranks[isMoving(unit) ? 0 : peersOf(name).length === 0 ? 1 : 2].push(name);
  }
  const ordered = new Set<string>();
  const replacers = replacements.replacers.map(({ name }) => name);
  const whatReplacersNeed = (name: string): string[] => [
    ...peersOf(name),
    ...replacements.replacersOf(name).map((replacer) => replacer.name),
  ];
  for (const name of replacers) addAfterNeeds(name, ordered, whatReplacersNeed);
  // All units with `Replaces=` are ordered by now, so only `MachineOf=` peers can be missing.
  for (const name of ranks.flatMap((rank) => rank.sort())) {
    if (peersOf(name).length === 0) ordered.add(name);
    else addAfterNeeds(name, ordered, peersOf);
  }
  return [...ordered].flatMap((name) => byName.get(name) ?? []);
}

function addAfterNeeds(
  root: string,
  ordered: Set<string>,
  needsOf: (name: string) => readonly string[],
): void {
  const path: { readonly name: string; readonly needs: string[] }[] = [];
  const onPath = new Set<string>();
  const enter = (name: string): void => {
    if (ordered.has(name) || onPath.has(name)) return;
    path.push({ name, needs: needsOf(name).toReversed() });
    onPath.add(name);
  };
  enter(root);
  for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
    const next = top.needs.pop();
    if (next === undefined) {
      path.pop();
      ordered.add(top.name);
    } else enter(next);
  }
}
