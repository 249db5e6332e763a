import { currentFactsOf, currentFileOf, machineOfTies } from '../data/directories.ts';
import type { UnitsWithFiles } from '../data/directories.ts';
import type { DesiredState } from '../model/unit.ts';
import { nameOfTriggeredUnit } from '../options/companions.ts';
import {
  awaitedMountsOf,
  awaitedMountsSection,
  dependenciesIn,
  enclosingSlices,
  handlersOf,
  requiredMounts,
} from '../options/dependencies.ts';
import type { UnitDependency } from '../options/dependencies.ts';
import { hasPlacementOption } from '../options/implied-placement.ts';
import { fleetSection, readUnitListOption } from '../options/option-values.ts';
import { groupBy } from '../runtime/group-by.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import { parseUnitName, templateOf } from '../unit-file/unit-name.ts';
import { unitsInheritingStop } from './partition-heirs.ts';

/**
 * systemd resolves a dependency on its own machine, so the units of a project that depend on each
 * other have to share one. This file judges dependencies against the units that the project has.
 * All others are taken for the host's.
 */

/** The units of one project. */
export interface ProjectUnits extends UnitsWithFiles {
  readonly units: ReadonlyMap<
    string,
    { readonly hash: string; readonly desiredState: DesiredState }
  >;
}

/**
 * | kind       | `unit` is                                       | musterd makes                |
 * | ---------- | ----------------------------------------------- | ---------------------------- |
 * | `mount`    | a mount that `of` requires                      | `unit` follow `of`           |
 * | `slice`    | a slice that `of` runs in                       | `unit` follow `of`           |
 * | `started`  | the unit that the trigger `of` starts           | `of` follow `unit`           |
 * | `required` | in `Requires=`, and no service                  | nothing: the plan only warns |
 * | `wanted`   | in `Wants=`, or has `of` in `WantedBy=`         | nothing: the plan only warns |
 */
interface Dependency extends UnitDependency {
  readonly kind: 'mount' | 'slice' | 'started' | 'required' | 'wanted';
  readonly of: string;
}

/** The file of a unit without any of these has no dependency, and need not be parsed. */
const mayDepend =
  /^(?:Wants|Upholds|Requires\w*|BindsTo|Slice|\w+By|\w+Directory|RootImage|Volume|Where|On(?:Failure|Success))=|^\[(?:Timer|Path|Socket)\]/m;

/** Returns the units that are to be on a machine, and whose file may name another unit. */
function dependentUnits(project: ProjectUnits): (readonly [name: string, file: UnitFile])[] {
  const parsed = new Map<string, UnitFile | null>();
  return [...project.units].flatMap(([name, { hash, desiredState }]) => {
    if (desiredState === 'inactive' || parseUnitName(name).isTemplate) return [];
    const file = parsed.getOrInsertComputed(hash, () =>
      mayDepend.test(project.files.get(hash) ?? '') ? currentFileOf(project, name) : null,
    );
    return file === null ? [] : [[name, file] as const];
  });
}

function dependenciesWithin(project: ProjectUnits): Dependency[] {
  const isWanted = (name: string): boolean =>
    (project.units.get(name)?.desiredState ?? 'inactive') !== 'inactive';
  const all = dependentUnits(project).flatMap(([of, file]): Dependency[] => {
    const as = (kind: Dependency['kind'], found: readonly UnitDependency[]): Dependency[] =>
      found.map((each) => ({ ...each, kind, of }));
    const triggered = nameOfTriggeredUnit(file, of) ?? '';
    return [
      ...as('mount', of.endsWith('.automount') ? [] : requiredMounts(file, of)),
      ...as('slice', enclosingSlices(file, of)),
      ...as('started', [{ unit: triggered, line: `its start of ${triggered}` }]),
      // `parseRequirements` warns of the other types of units.
      ...as('required', dependenciesIn(file, of, 'Unit', ['Requires', 'BindsTo'])).filter(
        ({ unit }) => /\.(?:target|slice|automount|swap)$/.test(unit),
      ),
      ...as('wanted', dependenciesIn(file, of, 'Unit', ['Wants', 'Upholds'])),
      ...dependenciesIn(file, of, 'Install', ['WantedBy', 'RequiredBy']).map(
        ({ unit, line }): Dependency => {
          return { kind: 'wanted', of: unit, unit: of, line: `${line} of ${of}` };
        },
      ),
    ];
  });
  const within = all.filter(({ of, unit }) => of !== unit && isWanted(of) && isWanted(unit));
  return [...groupBy(within, ({ of, unit }) => `${of} ${unit}`).values()].map(([first]) => first);
}

/** `impliedMachineOf` ties such a pair, and `companionWarnings` warns of it. */
function isTriggerOfService({ kind, unit }: Dependency): boolean {
  return kind === 'started' && !/\.(?:target|mount)$/.test(unit);
}

/** Tells which units are certainly on one machine. */
class MachineGroups {
  readonly #project: ProjectUnits;
  /** The members of a group share one set. */
  readonly #groups = new Map<string, Set<string>>();

  constructor(project: ProjectUnits) {
    this.#project = project;
    for (const [follower, peer] of machineOfTies(project)) this.join(follower, peer);
    for (const [name, { hash }] of project.units) {
      if (project.files.get(hash)?.includes('ID=') !== true) continue;
      // `MachineID=` can be the whole machine ID, or only its first 8 digits.
      const id = currentFactsOf(project, name).requirements.machineId?.slice(0, 8);
      if (id !== undefined) this.join(name, `machine ${id}`);
    }
  }

  join(a: string, b: string): void {
    const [first, second] = [this.#groupOf(a), this.#groupOf(b)];
    if (first === second) return;
    const [small, large] = first.size < second.size ? [first, second] : [second, first];
    for (const member of small) this.#groups.set(member, large.add(member));
  }

  /** Whether `unit` is on each machine that has `of`. */
  isBeside(unit: string, of: string): boolean {
    return currentFactsOf(this.#project, unit).isGlobal || this.#groupOf(unit).has(of);
  }

  #groupOf(name: string): Set<string> {
    return this.#groups.getOrInsertComputed(name, () => new Set([name]));
  }
}

/**
 * Whether a trigger follows a third unit to the machine of what it starts, as with `together: yes`.
 * systemd refuses to start a trigger that gets there first, so it has to follow both.
 */
function mayArriveFirst(
  project: ProjectUnits,
  groups: MachineGroups,
  trigger: string,
  started: string,
): boolean {
  const follows = (follower: string, peer: string): boolean => {
    const reached = new Set([follower]);
    for (const unit of reached)
      for (const next of currentFactsOf(project, unit).machineOf) reached.add(next);
    return reached.has(peer);
  };
  return (
    currentFactsOf(project, trigger).machineOf.length > 0 &&
    !currentFactsOf(project, started).isGlobal &&
    groups.isBeside(started, trigger) &&
    !follows(trigger, started) &&
    !follows(started, trigger)
  );
}

/**
 * Returns the lines that keep units together with their mounts, slices and targets, and an
 * inherited `OnPartition=`, by unit.
 *
 * A mount follows its service and never the reverse, because that could take a service away from
 * its data. So the service reaches a machine first. `Requires=` makes systemd refuse to start it
 * there without the mount, and `[X-Mounts]` makes the agent wait for the mount instead of failing.
 * @param isChanged - other units get no lines, except the mounts and slices of a changed unit
 */
export function impliedDependencyLines(
  project: ProjectUnits,
  isChanged: (unit: string) => boolean,
): Map<string, UnitOption[]> {
  const lines = new Map<string, UnitOption[]>();
  for (const unit of unitsInheritingStop(project, isChanged))
    lines.set(unit, [{ section: fleetSection, name: 'OnPartition', value: 'stop' }]);
  const all = dependenciesWithin(project);
  if (all.length === 0) return lines;

  const groups = new MachineGroups(project);
  const add = (unit: string, section: string, name: string, value: string): void =>
    void lines.getOrInsertComputed(unit, () => []).push({ section, name, value });
  const follow = (follower: string, peer: string): void => {
    const isPlaced = hasPlacementOption(currentFileOf(project, follower), follower);
    if (isPlaced || currentFactsOf(project, peer).isGlobal || groups.isBeside(peer, follower))
      return;
    add(follower, fleetSection, 'MachineOf', peer);
    groups.join(follower, peer);
  };
  for (const dependency of all) {
    const { kind, of, unit } = dependency;
    if (kind !== 'started' || !isChanged(of)) continue;
    if (mayArriveFirst(project, groups, of, unit)) add(of, fleetSection, 'MachineOf', unit);
    else if (!isTriggerOfService(dependency)) follow(of, unit);
  }

  const needs = all.filter(({ kind }) => kind === 'mount' || kind === 'slice');
  const usersOf = groupBy(needs, ({ unit }) => unit);
  const changed = new Set(needs.flatMap(({ of, unit }) => [of, unit]).filter(isChanged));
  // A nested mount is a user of the one above it, so the longer names come first.
  for (const unit of [...usersOf.keys()].sort((a, b) => b.length - a.length)) {
    const users = (usersOf.get(unit) ?? []).map(({ of }) => of);
    if (users.some((user) => changed.has(user))) changed.add(unit);
    const [peer = ''] = [...users.filter((user) => !user.endsWith('.mount')), ...users];
    const isOneGroup = users.every(
      (user) => !currentFactsOf(project, user).isGlobal && groups.isBeside(user, peer),
    );
    if (changed.has(unit) && isOneGroup) follow(unit, peer);
  }

  for (const { kind, of, unit } of needs) {
    if (kind !== 'mount' || !changed.has(of)) continue;
    const file = currentFileOf(project, of);
    // A file that was read back from the cluster has the lines already.
    if (awaitedMountsOf(file).includes(unit)) continue;
    if (!readUnitListOption(file, of, 'Unit', ['Requires']).includes(unit))
      add(of, 'Unit', 'Requires', unit);
    add(of, awaitedMountsSection, 'Unit', unit);
  }
  return lines;
}

/** An instance that systemd would make from a template of the project when `by` starts it. */
export interface StartedInstance {
  readonly instance: string;
  readonly by: string;
}

/**
 * Finds the instances that a timer, socket, path or `OnFailure=` starts, and that the project lacks.
 * A handler counts only if its template puts it on the machine of the unit that names it.
 */
export function missingStartedInstances(project: ProjectUnits): StartedInstance[] {
  const templateFor = (instance: string): string | null => {
    const template = templateOf(instance) ?? '';
    if (instance.includes('%') || project.units.has(instance)) return null;
    // systemd itself makes the instances of a template that is loaded.
    return project.units.get(template)?.desiredState === 'inactive' ? template : null;
  };
  let groups: MachineGroups | undefined;
  const isBeside = (template: string, by: string): boolean => {
    const known = (groups ??= new MachineGroups(project));
    return currentFactsOf(project, template).machineOf.some((peer) => known.isBeside(peer, by));
  };
  return dependentUnits(project).flatMap(([by, file]) => {
    const triggered = nameOfTriggeredUnit(file, by) ?? '';
    const handlers = handlersOf(file, by).filter((handler) => {
      const template = templateFor(handler);
      return template !== null && isBeside(template, by);
    });
    const instances = templateFor(triggered) === null ? handlers : [triggered, ...handlers];
    return instances.map((instance) => ({ instance, by }));
  });
}

/** A warning about a unit that may lack another unit of its project. */
export interface DependencyWarning {
  readonly unit: string;
  readonly message: string;
  /** Whether the unit only does without the other one, which may be intended. */
  readonly isOptional: boolean;
}

/** Warns of the dependencies that `impliedDependencyLines` has not settled. */
export function projectDependencyWarnings(project: ProjectUnits): DependencyWarning[] {
  const all = dependenciesWithin(project).filter((each) => !isTriggerOfService(each));
  if (all.length === 0) return [];

  const groups = new MachineGroups(project);
  const usersOf = groupBy(all, ({ unit }) => unit);
  return all.flatMap((dependency) => {
    const { kind, of, unit, line } = dependency;
    const waits = kind === 'mount' && awaitedMountsOf(currentFileOf(project, of)).includes(unit);
    if (groups.isBeside(unit, of)) {
      if (kind !== 'mount' || waits) return [];
      const message = `after a move it may start before ${unit}, and write to the root disk: add Requires=${unit} to [Unit]`;
      return { unit: of, message, isOptional: false };
    }
    const isShared = (usersOf.get(unit) ?? []).some((other) => !groups.isBeside(other.of, of));
    const effect = waits ? 'it does not start' : effects[kind];
    const message = `${line} needs ${unit} on the same machine, or ${effect}. ${remedyFor(project, dependency, isShared)}`;
    return { unit: of, message, isOptional: kind === 'wanted' };
  });
}

const effects: Readonly<Record<Dependency['kind'], string>> = {
  mount: 'it writes to the root disk',
  slice: 'it runs without the limits of that slice',
  started: 'it fails',
  required: 'it fails',
  wanted: 'systemd ignores that line',
};

/** @param isShared - whether units on several machines may need the same unit */
function remedyFor(
  project: ProjectUnits,
  { kind, of, unit }: Dependency,
  isShared: boolean,
): string {
  const everywhere = `add Global=yes to [X-Fleet] of ${unit} if every machine may have it`;
  const together = 'or "together: yes" to muster.yaml';
  if (currentFactsOf(project, of).isGlobal) return `A global unit has many machines: ${everywhere}`;
  if (kind === 'started') return `They may be apart: add MachineOf=${unit} to [X-Fleet]`;
  if (isShared) return `Its users may be on several machines: ${everywhere}, ${together}`;
  if (hasPlacementOption(currentFileOf(project, unit), unit))
    return `They may be apart: replace the placement options of ${unit} by MachineOf=${of}`;
  return `They may be apart: add MachineOf=${of} to [X-Fleet] of ${unit}, ${together}`;
}
