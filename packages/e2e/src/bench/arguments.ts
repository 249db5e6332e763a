import { parseArgs } from 'node:util';

/** The cases that can be measured alone. */
const cases = ['apply', 'containers', 'join', 'sync'] as const;

export interface Arguments {
  /** Fewer samples and a shorter idle time. The results are not saved. */
  readonly isQuick: boolean;
  /** Only this case is measured; null: all are. The results are not saved. */
  readonly only: (typeof cases)[number] | null;
}

export const usage = `npm run bench -- [--quick] [--only ${cases.join('|')}]

How fast muster is and what it costs on four machines of a lab, with systemd alone measured in the
same run. Needs root. Results go to bench/results/; with --quick, for a first look, nowhere.
--only measures one case, and saves nothing either.`;

/** @throws {Error} one sentence for the user */
export function readArguments(args: readonly string[]): Arguments {
  const { values } = parseArgs({
    args: [...args],
    options: { quick: { type: 'boolean', default: false }, only: { type: 'string' } },
  });
  const only = cases.find((name) => name === values.only) ?? null;
  if (only === null && values.only !== undefined) {
    throw new Error(`--only ${values.only}: the cases that can run alone are ${cases.join(', ')}`);
  }
  return { isQuick: values.quick, only };
}
