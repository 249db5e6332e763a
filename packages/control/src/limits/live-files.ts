import { readConfinedMark } from '@muster/core/confinement/mark';
import { hasProjectPrefix, projectServiceName } from '@muster/core/confinement/ownership';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import {
  dueUnitWrites,
  isRolledOut,
  currentProjectRevision,
} from '@muster/core/projects/pending-writes';
import { templateOf } from '@muster/core/unit-file/unit-name';

/** A unit with one of its files. */
export interface UnitNameAndFile {
  readonly name: string;
  /** The normalised unit file. It is empty if etcd lacks it. */
  readonly text: string;
}

/**
 * Returns every unit file that runs, or may run without a new apply, as after a rollback. The
 * leader uses no others, so the result holds until the project's record changes.
 * @param project - limits the result to the units of this confined project
 */
export function unitFilesInUse(snapshot: ClusterSnapshot, project?: string): UnitNameAndFile[] {
  const found = new Map<string, UnitNameAndFile>();
  const isAsked = (name: string, text: string): boolean =>
    project === undefined ||
    hasProjectPrefix(project, name) ||
    (name === projectServiceName(project) && readConfinedMark(text)?.project === project);
  const add = (name: string, hash: string | undefined, excerpt = ''): void => {
    if (hash === undefined) return;
    const text = snapshot.files.get(hash) ?? excerpt;
    if (isAsked(name, text)) found.set(`${hash} ${name}`, { name, text });
  };
  for (const { name, hash } of snapshot.units.values()) {
    add(name, hash);
    add(name, snapshot.placements.get(name)?.hash);
  }
  for (const [name, copies] of snapshot.assignments)
    for (const { hash } of copies.values()) add(name, hash);
  for (const [name, copies] of snapshot.states)
    for (const { hash, kept } of copies.values()) add(name, hash, kept?.excerpt);
  for (const each of snapshot.projects.values()) {
    const revision = currentProjectRevision(snapshot, each);
    if (revision === null || isRolledOut(each) || (project ?? each.name) !== each.name) continue;
    const { due, blocked } = dueUnitWrites(snapshot, each, revision);
    for (const { name, hash } of due) add(name, hash);
    for (const name of blocked.keys()) add(name, revision.units.get(name)?.hash);
  }
  return withLastHealthyVersions(snapshot, [...found.values()]);
}

/**
 * Adds each unit's last healthy version, which a rollback would use. It can outlast a destroyed
 * unit.
 */
export function withLastHealthyVersions(
  snapshot: ClusterSnapshot,
  units: readonly UnitNameAndFile[],
): UnitNameAndFile[] {
  const lastHealthy = units.flatMap(({ name }) => {
    const hash = snapshot.changes.get(templateOf(name) ?? name)?.lastHealthy.get(name);
    return hash === undefined ? [] : { name, text: snapshot.files.get(hash) ?? '' };
  });
  return [...units, ...lastHealthy];
}
