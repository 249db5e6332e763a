interface Assignment {
  readonly name: string;
  readonly value: string;
}

/**
 * The limit of a normalised text. etcd's limit for a transaction is 1.5 MiB, and the unit file is
 * written together with other records.
 */
export const maxUnitFileBytes = 512 * 1024;

/** The limit of the units in a request, and so of those that musterctl reads. */
export const maxUnitsAtOnce = 100_000;

const totals = {
  /** Parsed options stay in memory until all files are read. */
  files: { options: 1_000_000, mebibytes: 128, subject: 'the unit files have' },
  /** Each instance of a template is checked on its own, which takes time. */
  units: {
    options: 5_000_000,
    mebibytes: 256,
    subject: 'the units, with each instance counted, have',
  },
} as const;

/** Returns about how many bytes an option has in the normalised text, and never more. */
export function optionSize({ name, value }: Assignment): number {
  return name.length + value.length + 2;
}

/** Adds up the options that one command or request brings. */
export class OptionTotal {
  readonly #limits: (typeof totals)[keyof typeof totals];
  #options = 0;
  #bytes = 0;

  constructor(of: keyof typeof totals) {
    this.#limits = totals[of];
  }

  /** Returns a sentence once the total is beyond its limit, and null until then. */
  add(more: readonly Assignment[]): string | null {
    const { options, mebibytes, subject } = this.#limits;
    this.#options += more.length;
    for (const option of more) this.#bytes += optionSize(option);
    if (this.#options <= options && this.#bytes <= mebibytes * 1024 ** 2) return null;
    const limit = this.#options > options ? `${options} options` : `${mebibytes} MiB of options`;
    return `${subject} more than ${limit} together: divide them`;
  }
}
