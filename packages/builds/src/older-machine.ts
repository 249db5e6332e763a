import type { MachineBody } from '@muster/protocol/bodies';

type System = Pick<MachineBody, 'architecture' | 'release'>;

/**
 * Machines report the number of their OS release, but not their distribution. A number such as
 * 24.04, which is a year and a month, is taken for Ubuntu's, and any other for Debian's.
 */
const ubuntuRelease = /^(\d\d)\.(04|10)$/;

/** Debian 13 came out in August 2025. Other releases of Debian are dated from this one. */
const knownDebianRelease = { number: 13, year: 2025.6 };
const yearsBetweenDebianReleases = 2;

/**
 * Returns a machine of the same architecture with an earlier OS release, if there is one. A program
 * that was built on a later release may need a newer libc than that machine has.
 */
export function findOlderMachine<T extends System>(
  { architecture, release }: System,
  machines: readonly T[],
): T | undefined {
  const year = estimateReleaseYear(release);
  return machines.find(
    (other) => other.architecture === architecture && estimateReleaseYear(other.release) < year,
  );
}

/** Returns a machine of the same architecture with another distribution, if there is one. */
export function findOtherDistribution<T extends System>(
  { architecture, release }: System,
  machines: readonly T[],
): T | undefined {
  if (release === undefined) return undefined;
  return machines.find(
    (other) =>
      other.architecture === architecture &&
      other.release !== undefined &&
      ubuntuRelease.test(other.release) !== ubuntuRelease.test(release),
  );
}

/**
 * Estimates when a release came out, as a year with a fraction. Machines do not report their libc,
 * so this date stands for its age, and puts releases of Debian and Ubuntu into one order: Debian 12
 * (2023.6) comes before Ubuntu 24.04 (2024.3), and that before Debian 13 (2025.6).
 * @returns NaN if the release is missing or no number, so that it is neither older nor newer
 */
function estimateReleaseYear(release: string | undefined): number {
  const [, ubuntuYear, ubuntuMonth] = ubuntuRelease.exec(release ?? '') ?? [];
  if (ubuntuYear !== undefined) return 2000 + Number(ubuntuYear) + Number(ubuntuMonth) / 12;

  const releasesSinceKnown = Number(release) - knownDebianRelease.number;
  return knownDebianRelease.year + yearsBetweenDebianReleases * releasesSinceKnown;
}
