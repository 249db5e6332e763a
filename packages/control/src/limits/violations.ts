import { readConfinedMark } from '@muster/core/confinement/mark';
import { owningProjectOf, projectNamePrefix } from '@muster/core/confinement/ownership';
import { allProjectLimits } from '@muster/core/confinement/project-limits';
import { unitOwnedDirectories } from '@muster/core/confinement/sandbox';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry, UnitWrite } from '@muster/core/interfaces/unit-registry';
import type { ProjectLimits } from '@muster/core/model/limits';
import { builderProjectOf } from '@muster/core/projects/builder-unit';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import type { UnitFacts } from '@muster/core/unit-facts/unit-facts';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { assertNoUnitRefusals } from '../common/errors.ts';
import { unitFilesInUse } from './live-files.ts';
import type { UnitNameAndFile } from './live-files.ts';

type Owners = ReadonlyMap<string, Pick<ProjectLimits, 'ports' | 'hosts'> | null>;

/** A resource of a confined project that a unit outside the project uses. */
interface Violation {
  readonly project: string;
  readonly kind: 'prefix' | 'port' | 'host' | 'credential' | 'directory';
  readonly what: string;
}

/**
 * Finds a confined project's resource that the unit uses. Credentials and directories count,
 * because a deployer could put code into them, which the outside unit would run as root.
 */
export function findConfinementViolation(
  owners: Owners,
  { name, text }: UnitNameAndFile,
): Violation | null {
  if (owners.size === 0) return null;
  const owner = owningProjectOf(name, owners.keys());
  if (owner !== null) return { project: owner, kind: 'prefix', what: projectNamePrefix(owner) };
  const facts = unitFactsOf(name, text);
  for (const what of [...facts.credentials.map((each) => each.name), ...facts.routePasswords]) {
    const project = owningProjectOf(what, owners.keys());
    // A builder reads its project's variables in a sandbox.
    if (project !== null && project !== builderProjectOf(name))
      return { project, kind: 'credential', what };
  }
  const file = text.includes('Directory=') ? tryParseUnitFile(text) : null;
  for (const what of file === null ? [] : unitOwnedDirectories(name, file)) {
    const project = owningProjectOf(what.replace(/^\/(?:run|var\/\w+)\//, ''), owners.keys());
    if (project !== null) return { project, kind: 'directory', what };
  }
  return findPortOrDomainViolation(owners, facts);
}

export function findPortOrDomainViolation(owners: Owners, facts: UnitFacts): Violation | null {
  for (const [project, limits] of owners) {
    const route = facts.routing.routes?.find(({ host }) => limits?.hosts.includes(host));
    if (route !== undefined) return { project, kind: 'host', what: route.host };
    for (const { first, last } of limits?.ports ?? []) {
      const claim = facts.requirements.resources?.ports.find(
        ({ port }) => first <= port && port <= last,
      );
      if (claim !== undefined) return { project, kind: 'port', what: String(claim.port) };
    }
  }
  return null;
}

export function describeConfinementViolation(
  unit: string,
  { project, kind, what }: Violation,
): string {
  const remedy =
    kind === 'prefix'
      ? `only an apply of ${project} can create it or change its file`
      : `choose another ${kind}, or move the unit into that project`;
  return `${unit} has the ${kind} ${what}, which belongs to the sandboxed project ${project}: ${remedy}`;
}

/** Returns why a unit outside the confined projects must not get this file, or null if it may. */
export function confinedResourceConflict(owners: Owners, unit: UnitNameAndFile): string | null {
  const trespass = findConfinementViolation(owners, unit);
  if (trespass !== null) return describeConfinementViolation(unit.name, trespass);
  if (readConfinedMark(unit.text) === null) return null;
  return `${unit.name} has Confined= in [X-Muster], which only muster writes: remove that line, or apply the unit in its sandboxed project`;
}

/** Whether the unit is named like the project, or has a directory that is. */
export function usesProjectName(project: string, unit: UnitNameAndFile): boolean {
  return parseUnitName(unit.name).prefix === project || hasProjectDirectory(project, unit);
}

function hasProjectDirectory(project: string, { name, text }: UnitNameAndFile): boolean {
  const isPossible = text.includes('Directory=') && (name + text).includes(project);
  const file = isPossible ? tryParseUnitFile(text) : null;
  return (file === null ? [] : unitOwnedDirectories(name, file)).some(
    (path) => /^\/(?:run|var\/\w+)\/["']?([^/:"']+)/.exec(path)?.[1] === project,
  );
}

/**
 * Returns why a unit cannot use the plain name of a confined project, or null. Unlike the prefix,
 * that name may belong to outside units that had it first. The project and they never share it.
 */
export function projectNameConflict(
  snapshot: ClusterSnapshot,
  unit: UnitNameAndFile,
): string | null {
  for (const project of allProjectLimits(snapshot).keys()) {
    if (!usesProjectName(project, unit)) continue;
    const isMarked = ({ text }: UnitNameAndFile) => readConfinedMark(text)?.project === project;
    // A last healthy version may come from an earlier unit of that name, so the unit's record
    // decides.
    const isInside = (each: UnitNameAndFile): boolean => {
      const stored = snapshot.units.get(each.name);
      return stored === undefined ? isMarked(each) : stored.project?.name === project;
    };
    const users = unitFilesInUse(snapshot).filter((each) => usesProjectName(project, each));
    const other = users.find((each) => isInside(each) !== isMarked(unit));
    const uses = `${unit.name} uses the name ${project} for itself or a directory, like ${other?.name}`;
    if (other !== undefined) {
      return isMarked(unit)
        ? `${uses} outside the project: choose a name that begins with ${projectNamePrefix(project)}`
        : `${uses} of the sandboxed project ${project}: choose another name, or apply the unit in that project`;
    }
    // A deployer may have left code in the directory, which an outside unit would run as root.
    const isFirst = !users.some((each) => hasProjectDirectory(project, each));
    if (isFirst && !isMarked(unit) && hasProjectDirectory(project, unit))
      return describeConfinementViolation(unit.name, { project, kind: 'directory', what: project });
  }
  return null;
}

/**
 * Refuses unit files that use a confined project's resources. Call it before any write of a file
 * outside a revision. If limits are set concurrently, the leader places no unit with the prefix.
 * @throws {UnitsRefusedError} with the code `confined`
 */
export async function assertNoConfinementViolations(
  registry: UnitRegistry,
  writes: readonly UnitWrite[],
): Promise<void> {
  if (writes.length === 0) return;
  const owners = await registry.projects.limits();
  const mayShareName = writes.some(({ name, set }) =>
    owners.keys().some((project) => set && usesProjectName(project, { name, text: set.file })),
  );
  const snapshot = mayShareName ? (await registry.cluster()).snapshot() : null;
  const problems = writes.flatMap(({ name, set }) => {
    const unit = set && { name, text: set.file };
    const reason =
      unit &&
      (confinedResourceConflict(owners, unit) ?? (snapshot && projectNameConflict(snapshot, unit)));
    if (reason === null) return [];
    return { name, code: 'confined', message: reason, reason, line: null } as const;
  });
  assertNoUnitRefusals(problems);
}
