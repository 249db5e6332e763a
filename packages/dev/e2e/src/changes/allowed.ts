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
