import { parseArgs } from 'node:util';

export interface Arguments {
  /** Fewer samples and a shorter idle time. The results are not saved. */
  readonly isQuick: boolean;
  /** Only `plan` and `apply` are measured. The results are not saved. */
  readonly isOnlyApply: boolean;
}

export const usage = `npm run bench -- [--quick] [--only apply]

How fast muster is and what it costs on four machines of a lab, with systemd alone measured in the
same run. Needs root. Results go to bench/results/; with --quick, for a first look, nowhere.
--only apply measures only the plan and the apply of a directory, and saves nothing either.`;

/** @throws {Error} one sentence for the user */
export function readArguments(args: readonly string[]): Arguments {
  const { values } = parseArgs({
    args: [...args],
    options: { quick: { type: 'boolean', default: false }, only: { type: 'string' } },
  });
  if (values.only !== undefined && values.only !== 'apply') {
    throw new Error(`--only ${values.only}: the only case that can run alone is apply`);
  }
  return { isQuick: values.quick, isOnlyApply: values.only === 'apply' };
}
