import { parseUnitName } from '../unit-file/unit-name.ts';

/**
 * The types of Quadlet files that muster runs. Quadlet is podman's generator, which makes a service
 * of each such file. @see podman-systemd.unit(5)
 */
export const quadletSections = {
  container: 'Container',
  pod: 'Pod',
  image: 'Image',
  volume: 'Volume',
  network: 'Network',
} as const;
export type QuadletType = keyof typeof quadletSections;

/** Files of these types are units. Volumes and networks are parts of the units that name them. */
export const quadletUnitTypes = ['container', 'pod', 'image'] as const;
export type QuadletUnitType = (typeof quadletUnitTypes)[number];

export function quadletTypeOf(fileName: string): QuadletType | null {
  const { type } = parseUnitName(fileName);
  return Object.hasOwn(quadletSections, type) ? (type as QuadletType) : null;
}

/** Returns the service name that podman gives a Quadlet file: `shop-pod.service` for `shop.pod`. */
export function quadletServiceName(fileName: string): string | null {
  const type = quadletTypeOf(fileName);
  return type === null ? null : `${parseUnitName(fileName).stem}${suffixOf(type)}`;
}

/** Like `quadletServiceName`, but null for volumes and networks. */
export function quadletUnitName(fileName: string): string | null {
  const isUnit = quadletUnitTypes.some((type) => fileName.endsWith(`.${type}`));
  return isUnit ? quadletServiceName(fileName) : null;
}

/** The reverse of `quadletUnitName`. Null if no file of this type gives this unit. */
export function quadletFileName(unit: string, type: QuadletUnitType): string | null {
  const suffix = suffixOf(type);
  return unit.endsWith(suffix) ? `${unit.slice(0, -suffix.length)}.${type}` : null;
}

function suffixOf(type: QuadletType): string {
  return type === 'container' ? '.service' : `-${type}.service`;
}

const replacements: ReadonlyMap<string, string> = new Map([
  ['kube', 'write a .pod file and a .container file for each container'],
  ['build', 'build the image beforehand, and push it to a registry'],
  ['artifact', 'put the data into an image'],
  ['quadlets', 'write each part into a file of its own'],
]);

/** Returns an error message if muster does not support this type of Quadlet file, else null. */
export function unsupportedQuadletReason(fileName: string): string | null {
  const { type } = parseUnitName(fileName);
  const advice = replacements.get(type);
  return advice === undefined ? null : `.${type} files are not supported: ${advice}`;
}
