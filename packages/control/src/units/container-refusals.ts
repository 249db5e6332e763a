import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isHolder } from '@muster/core/model/assignment';
import type { DesiredState } from '@muster/core/model/unit';
import { matchesMachineOf, parseMachineOf } from '@muster/core/options/machine-of';
import { isFileOfEnvironment } from '@muster/core/projects/environment-variables';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { unsupportedKeyReason } from '@muster/core/quadlet/podman-version';
import { unquote } from '@muster/core/quadlet/stored-text';
import { firstFewSentences } from '@muster/core/text/first-few';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { lastOption, optionValues, tryParseUnitFile } from '@muster/core/unit-file/parser';
import { expandSpecifiers, parseUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import { machinesForGlobalUnit } from '../render/global-machines.ts';

/** A unit with one of its files. `project` is null if it belongs to none. */
interface OwnedUnitFile {
  readonly name: string;
  readonly text: string;
  readonly project: string | null;
  readonly desiredState: DesiredState;
}

/**
 * Returns the check of whether new or changed units would damage other containers, or would not
 * work as written. Undefined if it could refuse none of them. `--force` overrides it.
 * @param adopted - units that will belong to the project of the written ones
 * @param isUndo - the files have run before, so only a name that was taken since then refuses them
 */
export function containerCheck(
  written: readonly OwnedUnitFile[],
  adopted: Pick<ReadonlySet<string>, 'has'> = new Set(),
  isUndo = false,
): ((snapshot: ClusterSnapshot) => string[]) | undefined {
  const units = written.filter(
    (unit) =>
      mayRunContainers(unit) &&
      (unitFactsOf(unit.name, unit.text).requirements.laterQuadletKeys ?? machineWideNames(unit))
        .length > 0,
  );
  if (units.length === 0) return undefined;
  return (snapshot) => {
    const uses = Map.groupBy(namesInUse(snapshot), ({ key }) => key);
    const sentences = units.flatMap((unit) => [
      ...machineWideNames(unit).flatMap((use) => takenName(unit, use, uses.get(use.key), adopted)),
      ...(isUndo ? [] : unsupportedKeys(snapshot, unit)),
    ]);
    return firstFewSentences([...new Set(sentences)], String);
  };
}

function mayRunContainers({ name, text, desiredState }: OwnedUnitFile): boolean {
  if (parseUnitName(name).isTemplate && desiredState === 'inactive') return false;
  return /^\[(?:Container|Pod)\]|\b(?:podman|docker)\s/m.test(text);
}

/** A unit's use of a name that all containers of a machine share. */
interface NameUse extends Pick<OwnedUnitFile, 'name' | 'project'> {
  /** The kind and the name, such as `volume data`. */
  readonly key: string;
  readonly isVolume?: true;
  readonly isDestroyed?: true;
}

function machineWideNames({ name, text, project }: OwnedUnitFile): NameUse[] {
  const file = tryParseUnitFile(text) ?? { options: [] };
  const commands = [
    ...optionValues(file, 'Container', 'PodmanArgs'),
    ...['ExecStartPre', 'ExecStart']
      .flatMap((option) => optionValues(file, 'Service', option))
      .filter((command) => /\b(?:podman|docker)\s.*\b(?:run|create)\s/s.test(command)),
  ];
  const named = (kind: string, value: string | null | undefined): NameUse[] =>
    value ? [{ name, project, key: `${kind} name ${expandSpecifiers(unquote(value), name)}` }] : [];
  return [
    ...volumesAmong(unitFactsOf(name, text).data, { name, project }),
    ...named('container', lastOption(file, 'Container', 'ContainerName')),
    ...commands.flatMap((command) =>
      named('container', /(?:^|\s)--name[=\s]+["']?([\w.%-]+)/.exec(command)?.[1]),
    ),
    ...named('pod', lastOption(file, 'Pod', 'PodName')),
  ];
}

/** Quadlet's name for a container without `ContainerName=`, which another unit could spell out. */
function defaultContainerName({ name, text, project }: OwnedUnitFile): NameUse[] {
  if (!/^\[Container\]/m.test(text) || /^ContainerName=./m.test(text)) return [];
  return [
    { name, project, key: `container name systemd-${parseUnitName(name).stem.replace('@', '_')}` },
  ];
}

function volumesAmong(data: readonly string[], user: Omit<NameUse, 'key'>): NameUse[] {
  const volumes = data.filter((source) => /^\w[^/$]*$/.test(source));
  return volumes.map((volume) => ({ ...user, key: `volume ${volume}`, isVolume: true }));
}

/** Stopped and destroyed units count, since their volumes stay, and so do those yet to be written. */
function namesInUse(snapshot: ClusterSnapshot): NameUse[] {
  const stored = [...snapshot.units.values()].map(({ name, project, hash, desiredState }) => {
    return { name, project: project?.name ?? null, hash, desiredState };
  });
  const listed = [...snapshot.projects.values()].flatMap((each) => {
    const units = currentProjectRevision(snapshot, each)?.units ?? [];
    return [...units].map(([name, unit]) => ({ ...unit, name, project: each.name }));
  });
  const ofUnits = [...stored, ...listed]
    .map((unit) => ({ ...unit, text: snapshot.files.get(unit.hash) ?? '' }))
    .filter(mayRunContainers)
    .flatMap((unit) => [...machineWideNames(unit), ...defaultContainerName(unit)]);
  const ofDestroyed = [...snapshot.pins.values()].flatMap(({ unit: name, project, data = [] }) =>
    snapshot.units.has(name)
      ? []
      : volumesAmong(data, { name, project: project ?? null, isDestroyed: true }),
  );
  return [...ofUnits, ...ofDestroyed];
}

function takenName(
  unit: OwnedUnitFile,
  { key, isVolume }: NameUse,
  uses: readonly NameUse[] = [],
  adopted: Pick<ReadonlySet<string>, 'has'>,
): string[] {
  const peers = unitFactsOf(unit.name, unit.text).machineOf.map(parseMachineOf);
  // musterctl lets an environment have a name of its production only with --share.
  const isEnvironment = isFileOfEnvironment(unit.name, unit.text);
  const production = isEnvironment ? unit.project?.replace(/^\w+-/, '') : undefined;
  const isIntended = ({ name, project, isDestroyed }: NameUse): boolean => {
    if (project === unit.project || project === production) return true;
    if (isDestroyed) return false;
    // A unit that follows the volume's user, such as its backup, is meant to share the volume.
    const isFollowed = isVolume && peers.some((peer) => matchesMachineOf(peer, name));
    return isFollowed || name === unit.name || adopted.has(name);
  };
  const [other] = uses;
  if (other === undefined || uses.some(isIntended)) return [];
  const user = `${other.isDestroyed ? 'the destroyed ' : ''}${templateOrName(other.name)}`;
  const owner = other.project === null ? '' : ` of project ${other.project}`;
  const harm = isVolume
    ? "they would overwrite each other's data: give it another name"
    : 'each start would remove the other: give it another name, with NetworkAlias= for its clients';
  return [
    `${templateOrName(unit.name)} has the ${key}, like ${user}${owner}. On one machine ${harm}, or say --force`,
  ];
}

/** The scheduler avoids an old podman where it can. This refuses the cases in which it cannot. */
function unsupportedKeys(snapshot: ClusterSnapshot, { name, text }: OwnedUnitFile): string[] {
  const { requirements } = unitFactsOf(name, text);
  // A new instance has the keys of its template.
  const stored = snapshot.units.get(name) ?? snapshot.units.get(templateOrName(name));
  const before = unitFactsOf(name, snapshot.files.get(stored?.hash ?? '')).requirements;
  const keys = requirements.laterQuadletKeys?.filter(
    (key) => before.laterQuadletKeys?.includes(key) !== true,
  );
  if (keys === undefined || keys.length === 0) return [];
  const suitable = [...machinesForGlobalUnit(requirements, snapshot)];
  const isTiedTo = (unit: string, id: string): boolean => {
    const assignment = snapshot.assignments.get(unit)?.get(id);
    return (assignment && isHolder(assignment)) || snapshot.pins.get(unit)?.machine === id;
  };
  const tied = suitable.filter(({ id }) =>
    [name, ...requirements.machineOf].some((unit) => isTiedTo(unit, id)),
  );
  const machines = requirements.isGlobal || tied.length === 0 ? suitable : tied;
  const reasons = machines.flatMap(({ hostname, podman }) => {
    const reason = unsupportedKeyReason(keys, podman);
    return reason === null ? [] : `${hostname}, which ${reason}`;
  });
  const canAvoid = !requirements.isGlobal && reasons.length < machines.length;
  if (reasons.length === 0 || canAvoid) return [];
  return [
    `${templateOrName(name)} would run on ${reasons[0]}: upgrade podman, use another machine, remove the line, or say --force`,
  ];
}
