import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { followQuadletRefs, quadletTypeIn, splitEmbedded, unquote } from './stored-text.ts';

export const noQuadletReason = 'has no Quadlet (podman 4.4 or later)';

/** The first podman version for each file type that was added to Quadlet later, newest first. */
const laterTypes = [
  { type: 'pod', major: 5, minor: 0 },
  { type: 'image', major: 4, minor: 8 },
] as const;

type LaterQuadletType = (typeof laterTypes)[number]['type'];

/** Keys that an earlier podman misreads without an error (the first two), or refuses. */
const laterKeys = [
  { key: 'Network=NAME.container', value: /\.container$/, major: 5, minor: 3 },
  { key: 'Notify=healthy', value: /^healthy$/i, major: 5, minor: 0 },
  { key: 'NetworkAlias=', value: /./, major: 5, minor: 2 },
  { key: 'Secret=', value: /./, major: 4, minor: 5 },
  { key: 'HealthCmd=', value: /./, major: 4, minor: 5 },
] as const;

/** The requirements that a unit places on its machine's podman. */
export interface PodmanRequirements {
  /** The unit was written as a Quadlet file, so its machine needs podman's generator. */
  readonly needsQuadlet: boolean;
  /** The newest Quadlet file type that the unit uses. Absent if all versions support its types. */
  readonly laterQuadletType?: LaterQuadletType;
  /** The keys that not every podman supports. Machines with an older one are a last resort. */
  readonly laterQuadletKeys?: readonly string[];
}

/** Returns what a Quadlet file needs beyond the first version of Quadlet. */
export function laterQuadletFeatures(file: UnitFile): Omit<PodmanRequirements, 'needsQuadlet'> {
  const type = newestQuadletTypeUsed(file);
  const keys = laterKeys.flatMap(({ key, value }) => {
    const all = optionValues(file, 'Container', key.replace(/=.*/, '')).map(unquote);
    const effective = all.slice(key.startsWith('Notify=') ? -1 : all.lastIndexOf('') + 1);
    return effective.some((each) => value.test(each)) ? key : [];
  });
  return {
    ...(type !== undefined && { laterQuadletType: type }),
    ...(keys.length > 0 && { laterQuadletKeys: keys }),
  };
}

/** Returns the newest type among a Quadlet file and the files that it names. */
function newestQuadletTypeUsed(file: UnitFile): LaterQuadletType | undefined {
  const { own, embedded } = splitEmbedded(file);
  const names = [...followQuadletRefs(own, (name) => embedded.get(name)).keys()];
  return laterTypes.find(
    ({ type }) => quadletTypeIn(file) === type || names.some((name) => name.endsWith(`.${type}`)),
  )?.type;
}

/**
 * Explains why a machine's podman cannot run the unit. Null if it can, or may be able to.
 * @param podman - the machine's podman version, or undefined if it has no Quadlet
 */
export function podmanMismatch(
  needs: PodmanRequirements,
  podman: string | undefined,
): string | null {
  if (!needs.needsQuadlet) return null;
  if (podman === undefined) return noQuadletReason;
  const first = laterTypes.find(({ type }) => type === needs.laterQuadletType);
  return first === undefined ? null : tooOld(podman, first, `.${first.type} files need`);
}

/** Explains which of these `laterQuadletKeys` a podman does not support. Null if it has them all. */
export function unsupportedKeyReason(
  keys: readonly string[] | undefined,
  podman: string | undefined,
): string | null {
  const reasons = laterKeys
    .filter(({ key }) => keys?.includes(key))
    .flatMap((first) => tooOld(podman ?? '', first, `${first.key} needs`) ?? []);
  return reasons[0] ?? null;
}

function tooOld(
  podman: string,
  { major, minor }: { readonly major: number; readonly minor: number },
  whatNeeds: string,
): string | null {
  const version = /^(\d+)\.(\d+)/.exec(podman);
  if (version === null) return null;
  const ahead = Number(version[1]) - major || Number(version[2]) - minor;
  return ahead >= 0
    ? null
    : `has podman ${version[0]}, and ${whatNeeds} ${major}.${minor} or later`;
}
