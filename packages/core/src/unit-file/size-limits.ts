interface NameAndValue {
  readonly name: string;
  readonly value: string;
}

/**
 * The limit of a normalised text. etcd's limit for a transaction is 1.5 MiB, and the unit file is
 * written together with other records.
 */
export const maxUnitFileBytes = 512 * 1024;

/** The maximum number of units in one request, which also limits how many musterctl reads. */
export const maxUnitsPerRequest = 100_000;

const totals = {
  /** This limit bounds memory, as parsed options stay in memory until all files are read. */
  files: { options: 1_000_000, mebibytes: 128, subject: 'the unit files have' },
  /** This limit bounds time, as each instance of a template is checked separately. */
  units: {
    options: 5_000_000,
    mebibytes: 256,
    subject: 'the units, with each instance counted, have',
  },
} as const;

/** Returns a close lower bound of an option's size in the normalised text, in bytes. */
export function optionSize({ name, value }: NameAndValue): number {
  return name.length + value.length + 2;
}

/** Enforces a limit on the total number and size of the options in one command or request. */
export class OptionSizeLimiter {
  readonly #limits: (typeof totals)[keyof typeof totals];
  #options = 0;
  #bytes = 0;

  constructor(of: keyof typeof totals) {
    this.#limits = totals[of];
  }

  /** Counts more options. Returns an error message once the limit is exceeded, else null. */
  add(more: readonly NameAndValue[]): string | null {
    const { options, mebibytes, subject } = this.#limits;
    this.#options += more.length;
    for (const option of more) this.#bytes += optionSize(option);
    if (this.#options <= options && this.#bytes <= mebibytes * 1024 ** 2) return null;
    const limit = this.#options > options ? `${options} options` : `${mebibytes} MiB of options`;
    return `${subject} more than ${limit} together: divide them`;
  }
}
