import { neededImages, optionValues, parseUnitFile, splitArguments } from '@muster/core';
import type { QuadletSource, RunningContainer } from '@muster/core';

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
  // A path that the unit itself mounts without a name is meant to be temporary.
  const declared = ['Volume', 'Mount', 'PodmanArgs']
    .flatMap((option) => optionValues(file, 'Container', option))
    .flatMap(splitArguments)
    .flatMap((word) => word.split(/[:,=]/))
    .map((path) => path.replace(/\/+$/, ''));
  // podman names an anonymous volume with 64 hex digits, and removes it with the container.
  const unkeptVolumes = (found.Mounts ?? [])
    .filter(({ Name = '' }) => /^[0-9a-f]{64}$/.test(Name))
    .map(({ Destination }) => Destination.replace(/\/+$/, ''))
    .filter((path) => !declared.includes(path));
  return { image: found.ImageName, imageId: found.Image, unkeptVolumes: unkeptVolumes.sort() };
}
