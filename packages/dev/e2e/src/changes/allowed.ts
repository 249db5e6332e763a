import type { Folder } from './machine.ts';

/** A fact that only one of the two machines has. */
export interface Difference {
  readonly only: 'after the boot' | 'with muster';
  readonly fact: string;
}

interface Allowance {
  readonly reason: string;
  readonly only: Difference['only'];
  readonly fact: RegExp;
}

/**
 * These differences are allowed on purpose. Besides them, observe.sh leaves out the results of
 * earlier runs of jobs, whether an inactive unit has failed, and the empty directories of mounts.
 */
const allowances: readonly Allowance[] = [
  {
    reason: 'muster adds this target to keep a folder on one machine. It runs nothing.',
    only: 'with muster',
    fact: /^\S+-together\.target is active$/,
  },
];

export function isAllowed({ only, fact }: Difference): boolean {
  return allowances.some((allowance) => allowance.only === only && allowance.fact.test(fact));
}

/**
 * Returns the units that may stay active although a boot would not start them: they are only
 * loaded, and an earlier version has pulled them in. systemd keeps such a unit too, unless it has
 * `StopWhenUnneeded=yes`, and muster cannot tell it from one that somebody has started and still
 * uses. The oracle stops these units by hand, and everything else has to be equal then.
 * @param wasPulledIn - whether the version before this step may have started a unit
 */
export function allowedLeftovers(
  differences: readonly Difference[],
  folders: readonly Folder[],
  wasPulledIn: (unit: string) => boolean,
): string[] {
  const isLoaded = (unit: string): boolean =>
    folders.every(({ files }) => files['muster.yaml']?.includes(` ${unit}: loaded`));
  return differences
    .filter(({ only, fact }) => only === 'with muster' && fact.endsWith(' is active'))
    .map(({ fact }) => fact.replace(' is active', ''))
    .filter((unit) => isLoaded(unit) && wasPulledIn(unit));
}
