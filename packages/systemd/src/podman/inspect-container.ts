import { posix } from 'node:path';
import type { QuadletSource } from '@muster/core/interfaces/containers';
import type { RunningContainer } from '@muster/core/model/unit-state';
import { neededImages, splitArguments } from '@muster/core/quadlet/images';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { optionValues, parseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { PodmanError } from './podman-error.ts';

/** Runs podman, and returns its output. @throws {PodmanError} */
export type RunPodman = (...args: string[]) => Promise<string>;

interface Inspected {
  readonly Image: string;
  readonly ImageName: string;
  readonly Mounts: readonly { readonly Name?: string; readonly Destination: string }[] | null;
}

/** Returns the running container of a unit, or undefined if podman has none with an image. */
export async function inspectContainer(
  { unit, text }: Pick<QuadletSource, 'unit' | 'text'>,
  podman: RunPodman,
): Promise<RunningContainer | undefined> {
  if (!/^\[Container\]/m.test(text)) return undefined;
  const file = parseUnitFile(text);
  const args = neededImages(file, unit)[0]?.globalArgs ?? [];
  const listed = await podman(...args, 'ps', '-q', `--filter=label=PODMAN_SYSTEMD_UNIT=${unit}`);
  const [id = ''] = listed.split('\n');
  if (id === '') return undefined;
  const [found] = JSON.parse(await podman(...args, 'container', 'inspect', id)) as Inspected[];
  if (!found?.Image) return undefined;
  // podman names an anonymous volume with 64 hex digits, and removes it with the container.
  const anonymous = (found.Mounts ?? [])
    .filter(({ Name = '' }) => /^[0-9a-f]{64}$/.test(Name))
    .map(({ Destination }) => Destination);
  const unkeptVolumes = undeclaredPaths(file, anonymous);
  return { image: found.ImageName, imageId: found.Image, unkeptVolumes };
}

/**
 * Refuses a Compose service that does not mount a `VOLUME` of its image. Docker would keep those
 * data, but no pin, move or backup could know of them.
 */
export async function assertComposeVolumesListed(
  unit: string,
  text: string,
  podman: RunPodman,
): Promise<void> {
  if (!text.includes('\n[X-Compose]\n') || unitFactsOf(unit, text).mayLoseData) return;
  const file = parseUnitFile(text);
  const [image] = neededImages(file, unit);
  if (image === undefined) return;
  const output = await podman(...image.globalArgs, 'image', 'inspect', '--', image.name);
  const [found] = JSON.parse(output) as { Config?: { Volumes?: object } }[];
  const paths = undeclaredPaths(file, Object.keys(found?.Config?.Volumes ?? {})).join(', ');
  if (paths === '') return;
  throw new PodmanError(
    `its image keeps data in ${paths}, which each stop would delete: list that under the service's "volumes", or add "x-muster: { Sticky: no }" if all its data may be lost`,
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
