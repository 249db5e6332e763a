import { posix } from 'node:path';
import type { InspectedContainer, QuadletSource } from '@muster/core/interfaces/containers';
import { neededImages, splitArguments } from '@muster/core/quadlet/images';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { optionValues, parseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { PodmanError } from './podman-error.ts';
import { hasNewFile } from './volume-files.ts';

/** Runs podman, and returns its output. @throws {PodmanError} */
export type RunPodman = (...args: string[]) => Promise<string>;

interface Inspected {
  readonly Image: string;
  readonly ImageName: string;
  readonly Created: string;
  readonly State: { readonly StartedAt: string };
  readonly Mounts: readonly { Name?: string; Source: string; Destination: string }[] | null;
}

/** Returns the running container of a unit, or undefined if podman has none with an image. */
export async function inspectContainer(
  { unit, text }: Pick<QuadletSource, 'unit' | 'text'>,
  podman: RunPodman,
): Promise<InspectedContainer | undefined> {
  if (!/^\[Container\]/m.test(text)) return undefined;
  const file = parseUnitFile(text);
  const args = neededImages(file, unit)[0]?.globalArgs ?? [];
  const listed = await podman(...args, 'ps', '-q', `--filter=label=PODMAN_SYSTEMD_UNIT=${unit}`);
  const [id = ''] = listed.split('\n');
  if (id === '') return undefined;
  const [found] = JSON.parse(await podman(...args, 'container', 'inspect', id)) as Inspected[];
  if (!found?.Image) return undefined;
  // podman names an anonymous volume with 64 hex digits, and removes it with the container.
  const anonymous = new Map(
    (found.Mounts ?? [])
      .filter(({ Name = '' }) => /^[0-9a-f]{64}$/.test(Name))
      .map(({ Destination, Source }) => [posix.resolve('/', Destination), Source]),
  );
  const unkeptVolumes = undeclaredPaths(file, [...anonymous.keys()]);
  return {
    container: { image: found.ImageName, imageId: found.Image, unkeptVolumes },
    hasNewData: (path) =>
      hasNewFile(anonymous.get(path) ?? '', {
        createdAt: Date.parse(found.Created),
        startedAt: Date.parse(found.State.StartedAt),
      }),
  };
}

/**
 * Refuses a container that does not mount a `VOLUME` of its image. podman would delete those data
 * at each stop, and no pin, move or backup could know of them.
 */
export async function assertVolumesMounted(
  { unit, text, volumeCheck }: Pick<QuadletSource, 'unit' | 'text' | 'volumeCheck'>,
  podman: RunPodman,
): Promise<void> {
  if (volumeCheck === undefined || unitFactsOf(unit, text).mayLoseData) return;
  const file = parseUnitFile(text);
  const [image] = neededImages(file, unit);
  if (image === undefined) return;
  const unmountedIn = async (name: string): Promise<string[]> => {
    const output = await podman(...image.globalArgs, 'image', 'inspect', '--', name);
    const [found] = JSON.parse(output) as { Config?: { Volumes?: object } }[];
    return undeclaredPaths(file, Object.keys(found?.Config?.Volumes ?? {}));
  };
  let paths = await unmountedIn(image.name);
  if (paths.length > 0 && volumeCheck === 'added') {
    const running = await inspectContainer({ unit, text }, podman);
    const known = running === undefined ? paths : await unmountedIn(running.container.imageId);
    paths = paths.filter((path) => !known.includes(path));
  }
  const [path] = paths;
  if (path === undefined) return;
  const volume = `${parseUnitName(unit).stem.replace('@', '-')}-${posix.basename(path)}`;
  const remedy = text.includes('\n[X-Compose]\n')
    ? `list that under the service's "volumes", or under "tmpfs" if it may be lost`
    : `add Volume=${volume}:${path} to [Container] to keep them, or Tmpfs=${path} to give them up`;
  throw new PodmanError(
    `its image keeps data in ${paths.join(', ')}, which each stop would delete: ${remedy}`,
  );
}

/** A path that the unit itself mounts without a name is meant to be temporary, and is left out. */
function undeclaredPaths(file: UnitFile, paths: readonly string[]): string[] {
  const values = (option: string): string[] => optionValues(file, 'Container', option);
  const declared = ['Mount', 'Tmpfs', 'PodmanArgs']
    .flatMap((option) => values(option).flatMap(splitArguments))
    .concat(values('Volume').map((value) => value.replace(/^[^:]*:(?=\/)|["']/g, '')))
    .flatMap((word) => word.split(/[:,=]/))
    .map((path) => path.replace(/\/+$/, ''));
  const absolute = paths.map((path) => posix.resolve('/', path));
  return absolute.filter((path) => !declared.includes(path)).sort();
}
