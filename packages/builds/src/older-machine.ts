import type { MachineBody } from '@muster/protocol/bodies';

type System = Pick<MachineBody, 'architecture' | 'release'>;

/** Machines report only the number of their release. Ubuntu's is a year and a month. */
const ubuntuRelease = /^(\d\d)\.(04|10)$/;

/** Returns a machine of the same architecture with an earlier OS release, if there is one. */
export function findOlderMachine<T extends System>(
  { architecture, release }: System,
  machines: readonly T[],
): T | undefined {
  return machines.find(
    (other) => other.architecture === architecture && yearOf(other.release) < yearOf(release),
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

/** Returns about when a release came out, which tells the age of its libc. NaN if it is unknown. */
function yearOf(release: string | undefined): number {
  const [, year, month] = ubuntuRelease.exec(release ?? '') ?? [];
  if (year !== undefined) return 2000 + Number(year) + Number(month) / 12;
  // Debian has a release every second summer, and 13 is that of 2025.
  return 2025.6 + 2 * (Number(release) - 13);
}
