import type { UnitFile } from '../unit-file/parser.ts';
import { followQuadletRefs, quadletTypeIn, splitEmbedded } from './stored-text.ts';

export const noQuadletReason = 'has no Quadlet (podman 4.4 or later)';

/** The first podman version for each file type that was added to Quadlet later, newest first. */
const laterTypes = [
  { type: 'pod', major: 5, minor: 0 },
  { type: 'image', major: 4, minor: 8 },
] as const;

type LaterQuadletType = (typeof laterTypes)[number]['type'];

/** The requirements that a unit places on its machine's podman. */
export interface PodmanRequirements {
  /** The unit was written as a Quadlet file, so its machine needs podman's generator. */
  readonly needsQuadlet: boolean;
  /** The newest Quadlet file type that the unit uses. Absent if all versions support its types. */
  readonly laterQuadletType?: LaterQuadletType;
}

/** Returns the newest type among a Quadlet file and the files that it names. */
export function newestQuadletTypeUsed(file: UnitFile): LaterQuadletType | undefined {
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
  const version = /^(\d+)\.(\d+)/.exec(podman);
  if (first === undefined || version === null) return null;
  const ahead = Number(version[1]) - first.major || Number(version[2]) - first.minor;
  if (ahead >= 0) return null;
  return `has podman ${version[0]}, and .${first.type} files need ${first.major}.${first.minor} or later`;
}
