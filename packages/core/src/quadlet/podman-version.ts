import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { followQuadletRefs, quadletTypeIn, splitEmbedded, unquote } from './stored-text.ts';

export const noQuadletReason = 'has no Quadlet (podman 4.4 or later)';

/** The first podman version for each file type that was added to Quadlet later, newest first. */
const laterTypes = [
  { type: 'pod', since: '5.0' },
  { type: 'image', since: '4.8' },
] as const;

type LaterQuadletType = (typeof laterTypes)[number]['type'];

/** Keys that an earlier podman misreads without an error (the first two), or refuses. */
const laterKeys = [
  { key: 'Network=NAME.container', value: /\.container$/, since: '5.3' },
  { key: 'Notify=healthy', value: /^healthy$/i, since: '5.0' },
  { key: 'NetworkAlias=', value: /./, since: '5.2' },
  { key: 'Secret=', value: /./, since: '4.5' },
  { key: 'HealthCmd=', value: /./, since: '4.5' },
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
  return first === undefined ? null : tooOld(podman, first.since, `.${first.type} files need`);
}

/** Explains which of these `laterQuadletKeys` a podman does not support. Null if it has them all. */
export function unsupportedKeyReason(
  keys: readonly string[] | undefined,
  podman = '',
): string | null {
  const used = laterKeys.filter(({ key }) => keys?.includes(key));
  return used.flatMap(({ key, since }) => tooOld(podman, since, `${key} needs`) ?? [])[0] ?? null;
}

/** Compares the major and minor numbers. A version that cannot be read counts as new enough. */
export function isPodmanBefore(podman: string, since: string): boolean {
  const rank = (text: string): number => text.split('.').reduce((sum, n) => sum * 100 + +n, 0);
  return rank(majorAndMinor(podman) ?? since) < rank(since);
}

function majorAndMinor(podman: string): string | undefined {
  return /^\d+\.\d+/.exec(podman)?.[0];
}

function tooOld(podman: string, since: string, whatNeeds: string): string | null {
  if (!isPodmanBefore(podman, since)) return null;
  return `has podman ${majorAndMinor(podman)}, and ${whatNeeds} ${since} or later`;
}
