import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { ProjectRevision } from '../model/project.ts';
import { movesUnderWay } from '../model/move.ts';
import type { UnitState } from '../model/unit-state.ts';
import { portsConflict } from '../options/ports.ts';
import { isServing } from '../status/condition.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import { templateOf } from '../unit-file/unit-name.ts';
import { renamedUnitsOf } from './renamed-units.ts';
import type { RolloutScope } from './rollout-scope.ts';

/**
 * Finds the pruned instances that may hold a port which their file does not name, as a program does
 * that ignores `$PORT`. If a revision gives that port to a remaining instance on the same machine,
 * the pruned one has to end first, and the scheduler cannot know it.
 *
 * Only an instance whose run has never passed its check counts, and only beside one that does not
 * serve either. So no request is lost if the guess is wrong.
 * @returns for each such instance, even if it is destroyed and still ending, those that it blocks
 */
export function findUndeclaredPortHolders(
  snapshot: ClusterSnapshot,
  revision: ProjectRevision,
  { toDestroy, destroyed }: RolloutScope,
): Map<string, string[]> {
  const statesOf = (name: string): UnitState[] => [...(snapshot.states.get(name)?.values() ?? [])];
  const portsOf = (name: string, hash: string) =>
    unitFactsIn(snapshot, name, hash).requirements.resources?.ports ?? [];
  const blocks = (pruned: UnitState, name: string, hash: string): boolean => {
    const own = snapshot.states.get(name)?.get(pruned.machine);
    if (own === undefined || isServing(own)) return false;
    // With specifiers, the old file gives each instance another port, which is not new either.
    const declared = [pruned.unit, name].flatMap((unit) => portsOf(unit, pruned.hash));
    return portsOf(name, hash).some((port) => !declared.some((each) => portsConflict(each, port)));
  };

  const moving = new Set(movesUnderWay(snapshot.moves).flatMap(({ units }) => units));
  // A handover or a move decides by itself when its units end.
  const launched = toDestroy
    .filter(({ desiredState }) => desiredState === 'launched')
    .filter(({ name }) => revision.dropped.get(name) === 'last' && !moving.has(name))
    .filter(({ name }) => renamedUnitsOf(snapshot, name).length === 0);
  const holders = new Map<string, string[]>();
  for (const pruned of [...launched.map(({ name }) => name), ...destroyed]) {
    const [template, copies] = [templateOf(pruned), statesOf(pruned)];
    if (template === null || copies.length === 0) continue;
    if (copies.some((copy) => isServing(copy) || copy.check?.hasPassed === true)) continue;
    const hasCheck = ({ hash }: UnitState): boolean =>
      unitFactsIn(snapshot, pruned, hash).requirements.check !== null;
    if (snapshot.units.has(pruned) && !copies.every(hasCheck)) continue;
    const blocked = [...revision.units]
      .filter(([name, unit]) => templateOf(name) === template && unit.desiredState === 'launched')
      .filter(([name, { hash }]) => copies.some((copy) => blocks(copy, name, hash)))
      .map(([name]) => name);
    if (blocked.length > 0) holders.set(pruned, blocked);
  }
  return holders;
}
