import type { ClusterView, Difference } from '../checks/can-take.ts';
import { isRollingHeld } from '../checks/settled-moves.ts';
import { wayBackOf } from '../specs.ts';
import { split } from '../world.ts';
import { changeNameOf } from './change-records.ts';

/** Returns what is left to do of checks, rolling updates and the project. */
export function changeDifferences(view: ClusterView): Difference[] {
  return [...wrongVerdicts(view), ...missingRollbacks(view), ...unfinished(view)];
}

/**
 * Whether a copy may still cause writes: it is restarted for its check at growing intervals, has to
 * pass for some minutes after it has flapped, or is about to crash.
 */
export function isAnyRestless({ world, checker, downUnits }: ClusterView): boolean {
  return [...world.assignments].some(([key, { hash }]) => {
    const { machine, name } = split(key);
    const run = checker.runs.active(machine, name);
    if (run?.spec.program === 'crashes') return true;
    if (run === null || !downUnits.isUnhealthy(machine, name)) return false;
    const passesAgain = (run.lastPassAt ?? -Infinity) > (run.lastFailureAt ?? -Infinity);
    return passesAgain || world.specOf(name, hash)?.checkRestartSec != null;
  });
}

/** S1 */
function wrongVerdicts({ world, checker, downUnits }: ClusterView): Difference[] {
  return [...world.assignments].flatMap(([key, { hash, role }]): Difference[] => {
    const { machine, name } = split(key);
    const run = checker.runs.active(machine, name);
    if (run === null || role !== 'holder' || world.specOf(name, hash)?.check == null) return [];
    const passes = (run.lastPassAt ?? -Infinity) > (run.lastFailureAt ?? -Infinity);
    if (passes || downUnits.isUnhealthy(machine, name)) return [];
    const seen = `${machine}: ${name} fails its check, and the store does not say so`;
    return [{ invariant: 'S1', about: [name], seen }];
  });
}

/** I6: a copy that has failed with the new file goes back, unless the old file is no better. */
function missingRollbacks({ world, downUnits }: ClusterView): Difference[] {
  const holders = [...world.assignments].flatMap(([key, { hash, role, desiredState }]) => {
    const { machine, name } = split(key);
    const isToRun = role === 'holder' && desiredState === 'launched';
    return isToRun ? [{ machine, name, hash, isWell: downUnits.isWell(machine, name) }] : [];
  });
  return holders.flatMap(({ machine, name, hash, isWell }): Difference[] => {
    const spec = world.specOf(name, hash);
    const { changes } = world;
    if (isWell || spec === null || changes.failureOfFile(name, hash)?.unit !== name) return [];
    const desired = world.units.get(name);
    if (desired?.hash !== hash || !desired.isRolling || wayBackOf(spec) !== 'at-once') return [];
    const lastHealthy = changes.records.get(changeNameOf(name))?.good ?? [];
    if (!lastHealthy.some((file) => file.hash !== hash && file.units.includes(name))) return [];
    const old = holders.filter(
      (o) => changeNameOf(o.name) === changeNameOf(name) && o.hash !== hash,
    );
    if (old.length > 0 && !old.some((other) => other.isWell)) return [];
    return [{ invariant: 'I6', about: [name], seen: `${machine}: ${name} was not rolled back` }];
  });
}

/** I6 and I10: when everything runs well with its file, no change and no revision is under way. */
function unfinished(view: ClusterView): Difference[] {
  const { world, checker, downUnits } = view;
  const { project, revisions, records } = world.changes;
  const isFine = (unit: string, hash: string): boolean => {
    const places = world.assignmentsOf(unit);
    const isWell = ({ machine, assignment }: (typeof places)[number]): boolean =>
      assignment.hash === hash &&
      downUnits.isWell(machine, unit) &&
      checker.runs.last(machine, unit)?.spec.program === 'works' &&
      world.states.get(`${machine}/${unit}`)?.['flapping'] === undefined;
    return places.length > 0 && places.every(isWell);
  };
  const found: Difference[] = [];
  for (const [name, { failures }] of records) {
    const units = [...world.units].filter(
      ([unit, { desiredState }]) => changeNameOf(unit) === name && desiredState !== 'inactive',
    );
    // After a late crash, a failure is lifted only after 10 minutes.
    if (failures.some(({ code }) => code === 'crashed') && units.length > 0) continue;
    // A failed restart holds the other instances until a retry, also if the failed one is destroyed.
    const isOrphaned = failures.some(({ isRestart, unit }) => isRestart && !world.units.has(unit));
    if (isOrphaned && units.length > 0) continue;
    // A job with Once=yes that was cut off or stopped is inactive like a finished one, but waits for a person.
    const needsRestart = ({ unit }: { readonly unit: string }): boolean =>
      world.contentOf(unit)?.isOnce === true &&
      (world.units.get(unit)?.desiredState === 'loaded' ||
        world
          .assignmentsOf(unit)
          .some(({ machine }) => world.states.get(`${machine}/${unit}`)?.['problem']));
    if (failures.some(needsRestart)) continue;
    const specs = units.flatMap(([unit]) => world.contentOf(unit) ?? []);
    if (failures.length === 0 && specs.some((spec) => isRollingHeld(view, spec))) continue;
    if (units.every(([unit, { hash }]) => isFine(unit, hash)))
      found.push({ invariant: 'I10', about: [name], seen: `change/${name} is left` });
  }
  const wanted = revisions.get(project?.revision ?? 0);
  if (project === null || wanted === undefined || project.done.includes(wanted.number))
    return found;
  if (records.size === 0 && [...wanted.units].every(([unit, { hash }]) => isFine(unit, hash))) {
    const seen = `all units of revision ${wanted.number} are up, and it is not completed`;
    found.push({ invariant: 'I6', about: ['project/'], seen });
  }
  return found;
}
