import {
  currentProjectRevision,
  expandSpecifiers,
  firstFewSentences,
  isHolder,
  isRolledOut,
  lastOption,
  matchesMachineOf,
  optionValues,
  parseMachineOf,
  parseUnitName,
  templateOrName,
  tryParseUnitFile,
  unitFactsOf,
  unquote,
  unsupportedKeyReason,
} from '@muster/core';
import type { ClusterSnapshot, DesiredState } from '@muster/core';
import { machinesForGlobalUnit } from '../render/global-machines.ts';

/** A unit with one of its files. `project` is null if it belongs to none. */
export interface OwnedUnitFile {
  readonly name: string;
  readonly text: string;
  readonly project: string | null;
  readonly desiredState: DesiredState;
}

/** Whether `containerRefusals` can refuse this file. If not, the cluster need not be read. */
export function needsContainerCheck(unit: OwnedUnitFile): boolean {
  if (!mayRunContainers(unit)) return false;
  const { laterQuadletKeys } = unitFactsOf(unit.name, unit.text).requirements;
  return laterQuadletKeys !== undefined || machineWideNames(unit).length > 0;
}

/**
 * Says why new or changed units would damage other containers, or would not work as written.
 * Unchanged stored units are never refused. `--force` overrides all of these.
 * @param adopted - units that will belong to the project of the written ones
 * @param isUndo - the files have run before, so only a name that was taken since then refuses them
 */
export function containerRefusals(
  snapshot: ClusterSnapshot,
  written: readonly OwnedUnitFile[],
  adopted: Pick<ReadonlySet<string>, 'has'> = new Set(),
  { isUndo = false } = {},
): string[] {
  const units = written.filter(needsContainerCheck);
  if (units.length === 0) return [];
  const users = usersByName(snapshot);
  const sentences = units.flatMap((unit) => [
    ...takenNames(unit, users, adopted),
    ...(isUndo ? [] : unsupportedKeys(snapshot, unit)),
  ]);
  return firstFewSentences([...new Set(sentences)], String);
}

function mayRunContainers({ name, text, desiredState }: OwnedUnitFile): boolean {
  if (parseUnitName(name).isTemplate && desiredState === 'inactive') return false;
  return /^\[(?:Container|Pod)\]|\b(?:podman|docker)\s/m.test(text);
}

interface MachineWideName {
  readonly kind: 'volume' | 'container name' | 'pod name';
  /** The kind and the name, such as `volume data`. */
  readonly key: string;
}

/** Returns the names that all containers of a machine share. */
function machineWideNames({ name, text }: OwnedUnitFile): MachineWideName[] {
  const file = tryParseUnitFile(text) ?? { options: [] };
  const commands = [
    ...optionValues(file, 'Container', 'PodmanArgs'),
    ...['ExecStartPre', 'ExecStart']
      .flatMap((option) => optionValues(file, 'Service', option))
      .filter((command) => /\b(?:podman|docker)\s.*\b(?:run|create)\s/s.test(command)),
  ];
  const containers = [
    lastOption(file, 'Container', 'ContainerName'),
    ...commands.map((command) => /(?:^|\s)--name[=\s]+["']?([\w.%-]+)/.exec(command)?.[1]),
  ];
  const named = (
    kind: MachineWideName['kind'],
    values: readonly (string | null | undefined)[],
  ): MachineWideName[] =>
    values.flatMap((value) =>
      value ? { kind, key: `${kind} ${expandSpecifiers(unquote(value), name)}` } : [],
    );
  const volumes = unitFactsOf(name, text).data.filter((source) => /^\w[^/$]*$/.test(source));
  return [
    ...named('volume', volumes),
    ...named('container name', containers),
    ...named('pod name', [lastOption(file, 'Pod', 'PodName')]),
  ];
}

type Users = ReadonlyMap<string, readonly OwnedUnitFile[]>;

/** Stopped units count, since their volumes stay, and so do those that a rollout has yet to write. */
function usersByName(snapshot: ClusterSnapshot): Users {
  const users = new Map<string, OwnedUnitFile[]>();
  const add = (name: string, project: string | null, { hash, desiredState }: Content): void => {
    const unit = { name, project, desiredState, text: snapshot.files.get(hash) ?? '' };
    for (const { key } of mayRunContainers(unit) ? machineWideNames(unit) : [])
      users.set(key, [...(users.get(key) ?? []), unit]);
  };
  for (const unit of snapshot.units.values()) add(unit.name, unit.project?.name ?? null, unit);
  for (const project of snapshot.projects.values()) {
    const revision = isRolledOut(project) ? null : currentProjectRevision(snapshot, project);
    for (const [name, content] of revision?.units ?? []) add(name, project.name, content);
  }
  return users;
}

interface Content {
  readonly hash: string;
  readonly desiredState: DesiredState;
}

function takenNames(
  unit: OwnedUnitFile,
  users: Users,
  adopted: Pick<ReadonlySet<string>, 'has'>,
): string[] {
  const isOwn = ({ name, project }: OwnedUnitFile): boolean =>
    project === unit.project || name === unit.name || adopted.has(name);
  const peers = unitFactsOf(unit.name, unit.text).machineOf.map(parseMachineOf);
  const isFollowed = ({ name }: OwnedUnitFile): boolean =>
    peers.some((peer) => matchesMachineOf(peer, name));
  return machineWideNames(unit).flatMap(({ kind, key }) => {
    const all = users.get(key) ?? [];
    const [other] = all;
    const isVolume = kind === 'volume';
    // A unit that follows the volume's user, such as its backup, is meant to share the volume.
    if (other === undefined || all.some(isOwn) || (isVolume && all.some(isFollowed))) return [];
    const owner = other.project === null ? '' : ` of project ${other.project}`;
    const harm = isVolume
      ? "they would overwrite each other's data: give it another name"
      : 'each start would remove the other: give it another name, with NetworkAlias= for its clients';
    return `${templateOrName(unit.name)} has the ${key}, like ${templateOrName(other.name)}${owner}. On one machine ${harm}, or say --force`;
  });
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
