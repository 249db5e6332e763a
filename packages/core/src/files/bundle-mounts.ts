import { createHash } from 'node:crypto';
import type { Digest } from '../model/bundle.ts';
import { quadletTypeIn } from '../quadlet/stored-text.ts';
import { lastOption } from '../unit-file/parser.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import { expandSpecifiers } from '../unit-file/unit-name.ts';
import { isServiceOptionOn } from './mounts.ts';
import type { MountLayout, BundlePath } from './mounts.ts';
import { joinPaths } from './paths.ts';

/** A container image inside a bundle. podman cannot look it up by path, so it is given a name. */
export interface ImageInBundle {
  /** `oci:PATH` or `oci-archive:PATH`, perhaps with a reference. */
  readonly source: string;
  /** The name for podman, whose tag begins with the digest of the bundle. */
  readonly name: string;
}

export const bundleImageRepository = 'localhost/muster-files';

/** The machine-specific values that are needed to mount `Files=` into a unit. */
export interface BundleMountSettings {
  readonly unit: string;
  /** Returns the digest of a source's bundle, and the bundle's path in the local store. */
  readonly bundleAt: (place: string) => { readonly digest: Digest; readonly path: string };
  readonly isUserManager: boolean;
  /** The bundle store is on a file system that is mounted `noexec`. */
  readonly isNoexec: boolean;
  /** The host file to mount as `/etc/hosts` in a unit that has its own root directory. */
  readonly hostsFile: string;
}

/**
 * Rewrites a stored unit file so that systemd or podman mounts its bundles from the local store.
 */
export function addBundleMounts(
  file: UnitFile,
  layout: MountLayout,
  placement: BundleMountSettings,
): { file: UnitFile; image: ImageInBundle | null } {
  const options = [...file.options];
  let image: ImageInBundle | null = null;
  // Paths are replaced back to front, so that the offsets of others in the line stay valid.
  for (const found of layout.paths.toReversed()) {
    const option = options[found.index];
    if (option === undefined) continue;
    const [before, after] = [option.value.slice(0, found.start), option.value.slice(found.end)];
    let value = withSharedSelinuxLabel(option.name, before + storePath(found, placement) + after);
    if (option.name === 'Image') {
      const reference = expandSpecifiers(after.replace('"', ''), placement.unit);
      image = storedImage(before.replace('"', ''), found, reference, placement);
      value = image.name;
    }
    options[found.index] = { ...option, value };
  }
  const isContainer = quadletTypeIn(file) !== null;
  const lines = isContainer
    ? containerLines(layout, placement, image !== null)
    : serviceLines(file, layout, placement);
  const section = isContainer ? 'Container' : 'Service';
  const added = lines.map(([name, value]): UnitOption => ({ section, name, value }));
  return { file: { options: [...options, ...added] }, image };
}

type Line = readonly [option: string, value: string];

function storePath({ place, inside }: BundlePath, { bundleAt }: BundleMountSettings): string {
  return joinPaths(bundleAt(place).path.replaceAll('%', '%%'), inside);
}

/** Makes a volume's SELinux label shared, as a private one would lock other containers out. */
export function withSharedSelinuxLabel(option: string, value: string): string {
  if (option !== 'Volume' && option !== 'Mount') return value;
  return value
    .replace(/(?<=[:,])Z(?=[,"]|$)/g, 'z')
    .replace(/\brelabel=private\b/g, 'relabel=shared');
}

function storedImage(
  transport: string,
  { place, inside }: BundlePath,
  reference: string,
  { bundleAt }: BundleMountSettings,
): ImageInBundle {
  const { digest, path } = bundleAt(place);
  // One bundle can contain several images, so the tag also identifies the image within the bundle.
  const part = createHash('sha256').update(`${inside} ${reference}`).digest('hex').slice(0, 12);
  return {
    source: transport + joinPaths(path, inside.replaceAll('%%', '%')) + reference,
    name: `${bundleImageRepository}:${digest}${inside + reference === '' ? '' : `-${part}`}`,
  };
}

function destinationsOf(
  { mounts }: MountLayout,
  placement: BundleMountSettings,
): { from: string; to: string }[] {
  return mounts.flatMap(({ what, destination }) =>
    typeof what === 'object' && destination !== undefined
      ? { from: storePath(what, placement), to: destination }
      : [],
  );
}

function containerLines(
  layout: MountLayout,
  placement: BundleMountSettings,
  hasImage: boolean,
): Line[] {
  const flags = placement.isNoexec ? 'ro,z,exec' : 'ro,z';
  const destinations = destinationsOf(layout, placement);
  const lines = destinations.map(({ from, to }): Line => ['Volume', `${from}:${to}:${flags}`]);
  // The image is in no registry, so podman must not pull it, whatever `Pull=` says.
  if (hasImage) lines.push(['PodmanArgs', '--pull=never']);
  return lines;
}

function serviceLines(file: UnitFile, layout: MountLayout, placement: BundleMountSettings): Line[] {
  const destinations = destinationsOf(layout, placement);
  const lines = destinations.map(({ from, to }): Line => ['BindReadOnlyPaths', `${from}:${to}`]);
  lines.push(...rootLines(file, layout, placement));
  if (lines.length === 0) return [];
  if (placement.isUserManager && !isServiceOptionOn(file, 'PrivateUsers'))
    lines.push(['PrivateUsers', 'yes']);
  if (placement.isNoexec) {
    const paths = [...(layout.root === null ? [] : ['/']), ...destinations.map(({ to }) => to)];
    lines.push(['ExecPaths', paths.map((path) => `+${path}`).join(' ')]);
  }
  return lines;
}

function rootLines(
  file: UnitFile,
  layout: MountLayout,
  { hostsFile }: BundleMountSettings,
): Line[] {
  const { root, mounts } = layout;
  if (root === null) return [];
  // `ProtectSystem=strict` would leave /root and /home writable, in spite of `ReadOnlyPaths=+/`.
  const pins = ['/root', '/home'].filter((path) => !mounts.some(({ target }) => target === path));
  const lines: Line[] = [['ReadOnlyPaths', ['+/', ...pins.map((path) => `-+${path}`)].join(' ')]];
  if (needsHostsFile(layout))
    lines.push(['BindReadOnlyPaths', `${hostsFile.replaceAll('%', '%%')}:/etc/hosts`]);
  // systemd opens an image read-only only if `ReadOnlyPaths=` has a plain `/`, without `+`.
  if (root.option === 'RootImage') lines.push(['ReadOnlyPaths', '/']);
  if (root.option === 'RootImage' && lastOption(file, 'Service', 'RootImageOptions') === null)
    lines.push(['RootImageOptions', 'ro']);
  return lines;
}

/** Whether the unit's root directory is a bundle, and it does not mount its own `/etc/hosts`. */
export function needsHostsFile({ root, mounts }: MountLayout): boolean {
  return (
    root !== null && mounts.some(({ line, target }) => line === null && target === '/etc/hosts')
  );
}
