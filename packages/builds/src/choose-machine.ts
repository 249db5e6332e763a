import { hash } from 'node:crypto';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { formatBytes } from '@muster/core/text/quantities';
import type { MachineBody } from '@muster/protocol/bodies';
import { findOlderMachine } from './older-machine.ts';
import type { BuilderSpec } from './run-builder.ts';

export type BuildMachine = Pick<
  MachineBody,
  | 'id'
  | 'hostname'
  | 'architecture'
  | 'release'
  | 'capacity'
  | 'promised'
  | 'cordon'
  | 'awaySince'
  | 'podman'
>;

interface BuildNeeds {
  readonly project: string;
  readonly architecture: string;
  /** The `memory:` of muster.yaml. Without it, the build gets what the machine has free. */
  readonly memoryBytes: number | null;
  readonly limits: BuilderSpec['limits'];
  readonly image?: BuilderSpec['image'];
}

const mebibyte = 1024 ** 2;
const leastDefaultBytes = 256 * mebibyte;
const mostDefaultBytes = 2048 * mebibyte;

export function buildElsewhereAdvice({ image }: Pick<BuilderSpec, 'image'>): string {
  return image
    ? 'build on your computer or in CI, with "images: local"'
    : 'build in CI, and apply its result without "build:"';
}

/**
 * Chooses the machine of a build, and its memory limit. It has the oldest release, because a program
 * usually runs on later releases, but not on earlier ones. An image brings its own libraries, so it
 * gets the newest podman instead. Among machines with equal room, each project
 * has a fixed order, so that builds from any computer find the cache of the last one.
 * @param measured - the usable memory of machines that have turned out to have less than expected
 * @throws {CommandFailedError} if no machine has room
 */
export function chooseBuildMachine(
  machines: readonly BuildMachine[],
  { project, architecture, memoryBytes, limits, image }: BuildNeeds,
  measured: ReadonlyMap<string, number>,
): Pick<BuilderSpec, 'machine' | 'memoryBytes'> {
  const allowed = machines.filter(({ id }) => limits?.machines.includes(id) ?? true);
  if (limits !== null && allowed.length === 0) {
    throw new CommandFailedError(
      `no machine can build within the limits of ${project}: it must match --machines and be able to enforce --connect, see "musterctl limits"`,
    );
  }
  const usable = allowed.filter((each) => canBuild(each, architecture));
  if (usable.length === 0) {
    throw new CommandFailedError(
      `no machine with ${architecture} can take the build: "musterctl list-machines" shows which are there, and which are cordoned`,
    );
  }

  const preferred = image
    ? imageBuildMachines(usable, architecture)
    : usable.filter((machine) => findOlderMachine(machine, usable) === undefined);
  const rooms = preferred.map((machine) => ({
    machine,
    free: Math.min(unreservedBytes(machine), measured.get(machine.id) ?? Infinity),
    rank: hash('sha256', `${project} ${machine.id}`),
  }));
  rooms.sort((a, b) => (a.rank < b.rank ? -1 : 1));
  const ceiling = Math.min(mostDefaultBytes, limits?.memoryBytes ?? Infinity);
  const needed = memoryBytes ?? Math.min(leastDefaultBytes, ceiling);
  const most = Math.max(...rooms.map(({ free }) => free));
  // Without `memory:`, the cache is worth a somewhat smaller limit, but not a much smaller one.
  const enough = memoryBytes ?? Math.max(needed, Math.min(most, ceiling) / 2);
  const chosen = rooms.find(({ free }) => free >= enough);
  if (chosen === undefined) {
    const kind = image ? 'newest podman' : 'oldest release of the system';
    const which = preferred.length < usable.length ? ` with the ${kind}` : '';
    throw new CommandFailedError(
      `no machine${which} has room for the build, which needs ${formatBytes(needed)} of memory, while at most ${formatBytes(most)} is free: ${buildElsewhereAdvice({ image })}`,
    );
  }
  return {
    machine: chosen.machine,
    memoryBytes: memoryBytes ?? Math.min(chosen.free, ceiling),
  };
}

/**
 * Returns the machines that may build an image, which all have the same version of podman.
 * @throws {CommandFailedError} if there is none
 */
export function imageBuildMachines(
  machines: readonly BuildMachine[],
  architecture: string,
): BuildMachine[] {
  const usable = machines.filter((each) => canBuild(each, architecture));
  const newest = usable
    .flatMap(({ podman }) => podman ?? [])
    .sort(new Intl.Collator('en', { numeric: true }).compare)
    .at(-1);
  if (newest !== undefined) return usable.filter(({ podman }) => podman === newest);
  throw new CommandFailedError(
    `no machine with ${architecture} and podman can build the image: uncordon one, or run "musterctl setup" with --install podman`,
  );
}

function canBuild(machine: BuildMachine, architecture: string): boolean {
  return (
    machine.architecture === architecture && machine.cordon === null && machine.awaySince === null
  );
}

/** Returns how much of a machine's available memory a build may take. The rest is for the services. */
export function usableMemory(availableBytes: number): number {
  return wholeMebibytes(availableBytes * 0.8);
}

function unreservedBytes({ capacity, promised }: BuildMachine): number {
  const taken = (capacity.reserved?.memoryBytes ?? 0) + (promised.memoryBytes ?? 0);
  return wholeMebibytes(Math.max(0, (capacity.memoryBytes ?? Infinity) - taken));
}

function wholeMebibytes(bytes: number): number {
  return Math.floor(bytes / mebibyte) * mebibyte;
}
