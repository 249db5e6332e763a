import { hash } from 'node:crypto';
import type { MachineBody } from '@muster/protocol/bodies';

// A bundle has no fields for builds, so a build's output has three hashes in the list `downloads`:
// the key under which it is looked up, a mark of its machine, and a mark of that machine's OS release.
// The release is no part of the key, because a sync would take another key for a new commit.

const hashLength = 64;

interface StoredBundle {
  readonly downloads: readonly string[];
}

/** Returns the `downloads` with which a new output is stored. */
export function keyAndMarks(
  key: string,
  project: string,
  machine: Pick<MachineBody, 'id' | 'release'>,
  isImage = false,
): string[] {
  return [machineMark(project, machine, isImage), osReleaseMark(project, machine), key];
}

/** Says on which machine the project has been built, and so has a cache. */
export function machineMark(
  project: string,
  { id }: Pick<MachineBody, 'id'>,
  isImage = false,
): string {
  return hash('sha256', JSON.stringify([isImage ? 'image built on' : 'built on', project, id]));
}

/** Says on which release of the OS an output has been built. */
export function osReleaseMark(project: string, { release }: Pick<MachineBody, 'release'>): string {
  return hash('sha256', JSON.stringify(['built on release', project, release]));
}

/** Returns a bundle's keys and marks, without the `PROJECT:` that an admin sees before a deployer's. */
export function hashesOf({ downloads }: StoredBundle): string[] {
  return downloads.map((entry) => entry.slice(-hashLength));
}
