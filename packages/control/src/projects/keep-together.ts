import { unitsTiedTo } from '@muster/core/data/directories';
import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Project, WantedUnit } from '@muster/core/model/project';
import { impliedMachineOf, togetherTargetName } from '@muster/core/options/implied-placement';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { shortList } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { parseUnitFile, serializeUnitFile, tryParseUnitFile } from '@muster/core/unit-file/parser';
import { templateOf } from '@muster/core/unit-file/unit-name';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';

type RequestedUnits = NonNullable<ProjectApplyRequest['units']>;

interface Content {
  readonly units: ReadonlyMap<string, WantedUnit>;
  readonly files: ReadonlyMap<string, string>;
}

/**
 * Adds `MachineOf=` to the timers, sockets and paths that need it. One that is deployed without the
 * option stays so until its file changes or it is apart from its service, so that an upgrade
 * restarts nothing. musterctl cannot do this, because `sync` recognises a commit by its unit files.
 * @param content - the requested units as they would be stored without the option
 */
export function withTriggersTied(
  snapshot: ClusterSnapshot,
  project: Project,
  requested: RequestedUnits,
  content: Content,
): RequestedUnits {
  const peers = impliedMachineOf([...content.units.keys()], (name) => {
    const unit = content.units.get(name);
    const file = tryParseUnitFile(content.files.get(unit?.hash ?? ''));
    return file && { file, isWanted: unit?.desiredState !== 'inactive' };
  });
  const triggersWith = (test: (pair: [string, string]) => boolean) =>
    new Set([...peers].filter(test).flatMap(([name]) => [name, templateOf(name)]));
  const apart = triggersWith((pair) => machinesOf(snapshot, pair).size > 1);
  // A service that comes later than its trigger could go to any machine.
  const last = currentProjectRevision(snapshot, project);
  const incomplete = triggersWith(
    ([name, peer]) =>
      last?.units.has(name) === true && content.units.has(peer) && !last.units.has(peer),
  );

  return requested.map((unit) => {
    const { name, file } = unit;
    const value = peers.get(name);
    if (value === undefined || file === undefined) return unit;
    const mayStay = !apart.has(name) && !incomplete.has(name);
    if (mayStay && isDeployedUntied(snapshot, project, name, content)) return unit;
    const tie = { section: 'X-Fleet', name: 'MachineOf', value };
    return { ...unit, file: serializeUnitFile({ options: [...parseUnitFile(file).options, tie] }) };
  });
}

/** Earlier revisions count too, because an undone commit is recognised by the files of its revision. */
function isDeployedUntied(
  snapshot: ClusterSnapshot,
  project: Project,
  name: string,
  { units }: Content,
): boolean {
  const current =
    currentProjectRevision(snapshot, project)?.units.get(name) ?? snapshot.units.get(name);
  if (current === undefined || current.desiredState !== units.get(name)?.desiredState) return false;
  if (unitFactsIn(snapshot, name, current.hash).machineOf.length > 0) return false;

  const revisions = [...(snapshot.projectRevisions.get(project.name)?.values() ?? [])];
  const versions = [current, ...revisions.map((revision) => revision.units.get(name))];
  return versions.some((version) => version?.hash === units.get(name)?.hash);
}

/**
 * Refuses `together: yes` if it could take a unit away from its data. The unit would begin empty on
 * the other machine, or stay down if it is sticky.
 */
export function scatteredDataRefusals(
  snapshot: ClusterSnapshot,
  project: string,
  wanted: Content,
): string[] {
  const target = togetherTargetName(project);
  if (!wanted.units.has(target)) return [];
  const group = unitsTiedTo(wanted, target);
  const { size } = machinesOf(snapshot, group);
  if (size <= 1) return [];

  const tied = new Set(unitsTiedTo(snapshot, target));
  const withData = group.filter((name) => {
    const hash = snapshot.units.get(name)?.hash;
    if (hash === undefined || tied.has(name)) return false;
    return snapshot.pins.has(name) || unitFactsIn(snapshot, name, hash).dataToKeep.length > 0;
  });
  if (withData.length === 0) return [];
  return [
    `"together" could take ${shortList(withData)} away from the data, because the units of ${project} are on ${size} machines: first bring them to one with "musterctl move", or say --force`,
  ];
}

function machinesOf(snapshot: ClusterSnapshot, units: readonly string[]): Set<string> {
  const places = units.flatMap((name) => [
    ...holderAssignmentsOf(snapshot, name),
    snapshot.pins.get(name),
  ]);
  return new Set(places.flatMap((place) => place?.machine ?? []));
}
