import { parseArgs } from 'node:util';

export interface Arguments {
  /** Fewer samples and a shorter idle time. The results are not saved. */
  readonly isQuick: boolean;
  /** Only this case is measured; null: all are. The results are not saved. */
  readonly only: 'apply' | 'join' | null;
}

export const usage = `npm run bench -- [--quick] [--only apply|join]

How fast muster is and what it costs on four machines of a lab, with systemd alone measured in the
same run. Needs root. Results go to bench/results/; with --quick, for a first look, nowhere.
--only apply measures only the plan and the apply of a directory, and saves nothing either.
--only join does the same for init and join.`;

/** @throws {Error} one sentence for the user */
export function readArguments(args: readonly string[]): Arguments {
  const { values } = parseArgs({
    args: [...args],
    options: { quick: { type: 'boolean', default: false }, only: { type: 'string' } },
  });
  const { only = null } = values;
  if (only !== null && only !== 'apply' && only !== 'join') {
    throw new Error(`--only ${only}: the cases that can run alone are apply and join`);
  }
  return { isQuick: values.quick, only };
}
