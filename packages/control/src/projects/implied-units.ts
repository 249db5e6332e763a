import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Project, WantedUnit } from '@muster/core/model/project';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import {
  impliedDependencyLines,
  missingStartedInstances,
} from '@muster/core/projects/unit-dependencies';
import type { ProjectUnits } from '@muster/core/projects/unit-dependencies';
import { groupBy } from '@muster/core/runtime/group-by';
import { parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import type { UnitOption } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOf } from '@muster/core/unit-file/unit-name';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { isSameApartFromAssets } from './next-revision.ts';

/**
 * A directory implies more than it says: that a handler only waits, that a timer's instance needs
 * the instance of its service, and that a mount belongs beside its service. musterd adds this for
 * new and changed units only, so that an upgrade changes nothing that runs. musterctl cannot do it,
 * because `sync` recognises a commit by its units.
 */

type RequestedUnits = NonNullable<ProjectApplyRequest['units']>;

/** Compares requested units with those that are deployed. */
export interface DeployedUnits {
  /** Returns the unit of the current revision, or else one that the project would adopt. */
  find(name: string): WantedUnit | undefined;
  /** Whether the unit is new, or differs from the deployed one before anything is added to it. */
  isChanged(name: string): boolean;
}

/** @param plain - the requested units, without the additions of this file */
export function deployedUnitsOf(
  snapshot: ClusterSnapshot,
  project: Project,
  plain: ProjectUnits,
): DeployedUnits {
  const revision = currentProjectRevision(snapshot, project);
  const find = (name: string) => revision?.units.get(name) ?? snapshot.units.get(name);
  const differs = (name: string): boolean => {
    const [before, unit] = [find(name), plain.units.get(name)];
    return !before || !unit || !isSameApartFromAssets(snapshot, before, plain, unit);
  };
  return { find, isChanged: differs };
}

/** Makes new units `loaded` if others start them on demand. */
export function withOnDemandUnitsLoaded(
  requested: RequestedUnits,
  deployed: DeployedUnits,
): RequestedUnits {
  return requested.map((unit) =>
    unit.startHint === 'on-demand' && deployed.find(unit.name)?.desiredState !== unit.desiredState
      ? { ...unit, desiredState: 'loaded' }
      : unit,
  );
}

/** Adds the instances that a timer, socket, path or `OnFailure=` starts. */
export function withStartedInstances(
  requested: RequestedUnits,
  content: ProjectUnits,
  deployed: DeployedUnits,
  isInLastRevision: (name: string) => boolean,
): RequestedUnits {
  const names = missingStartedInstances(content)
    .filter(
      ({ instance, by }) =>
        deployed.isChanged(by) ||
        deployed.find(templateOf(instance) ?? '') === undefined ||
        isInLastRevision(instance),
    )
    .map(({ instance }) => instance);
  const added = [...new Set(names)].map((name) => ({ name, desiredState: 'loaded' as const }));
  return [...requested, ...added];
}

/** Adds the lines that keep units together with their mounts, slices and targets. */
export function withDependencyLines(
  requested: RequestedUnits,
  content: ProjectUnits,
  deployed: DeployedUnits,
): RequestedUnits {
  const lines = impliedDependencyLines(content, (name) => deployed.isChanged(name));
  return withAddedLines(requested, lines);
}

/** Appends lines to the files of units. An instance gets a file of its own only if it needs one. */
export function withAddedLines(
  requested: RequestedUnits,
  lines: ReadonlyMap<string, readonly UnitOption[]>,
): RequestedUnits {
  const texts = new Map(requested.map(({ name, file }) => [name, file]));
  const ownerOf = (name: string): string =>
    texts.get(name) === undefined ? (templateOf(name) ?? name) : name;
  if (lines.size === 0) return requested;

  // A template gets the lines that all its instances need, so that they keep sharing its file.
  const ofTemplates = new Map<string, readonly UnitOption[]>();
  const inheriting = requested.filter(
    ({ file, desiredState }) => file === undefined && desiredState !== 'inactive',
  );
  for (const [template, instances] of groupBy(inheriting, ({ name }) => ownerOf(name))) {
    const [{ name: first }] = instances;
    const own = lines.get(first) ?? [];
    const isCommon =
      instances.length === 1
        ? !mayBeSpecific(own, first)
        : instances.every(({ name }) => JSON.stringify(lines.get(name)) === JSON.stringify(own));
    ofTemplates.set(template, isCommon ? own : []);
  }
  return requested.map((unit) => {
    const { name, file } = unit;
    const added = ofTemplates.get(name) ?? lines.get(name) ?? [];
    const isInherited = file === undefined && ofTemplates.get(ownerOf(name))?.length !== 0;
    if (added.length === 0 || isInherited) return unit;
    const { options } = parseUnitFile(texts.get(ownerOf(name)) ?? '');
    return { ...unit, file: serializeUnitFile({ options: [...options, ...added] }) };
  });
}

/** Whether a line may come from `%i`, and so would be wrong for another instance of the template. */
function mayBeSpecific(lines: readonly UnitOption[], name: string): boolean {
  const { instance } = parseUnitName(name);
  return lines.some(({ value }) => value.includes(instance ?? ''));
}
