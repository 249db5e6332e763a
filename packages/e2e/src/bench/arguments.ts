import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';

/** The cases that can be measured alone. */
const cases = ['apply', 'containers', 'drain', 'join', 'names', 'outage', 'start', 'sync'] as const;

export interface Arguments {
  /** Fewer samples and a shorter idle time. The results are not saved. */
  readonly isQuick: boolean;
  /** Only this case is measured; null: all are. The results are not saved. */
  readonly only: (typeof cases)[number] | null;
  /** A directory with another build, which is measured in turn with this one. */
  readonly against: string | null;
}

export const usage = `npm run bench -- [--quick] [--only ${cases.join('|')}] [--against DIR]

How fast muster is and what it costs on four machines of a lab, with systemd alone measured in the
same run. Needs root. Results go to bench/results/; with --quick, for a first look, nowhere.
--only measures one case, and saves nothing either. --against compares with the build in DIR, which
scripts/build-release makes.`;

/** @throws {Error} one sentence for the user */
export function readArguments(args: readonly string[]): Arguments {
  const { values } = parseArgs({
    args: [...args],
    options: {
      quick: { type: 'boolean', default: false },
      only: { type: 'string' },
      against: { type: 'string' },
    },
  });
  const only = cases.find((name) => name === values.only) ?? null;
  if (only === null && values.only !== undefined) {
    throw new Error(`--only ${values.only}: the cases that can run alone are ${cases.join(', ')}`);
  }
  if (only === 'start' && values.quick)
    throw new Error('--only start has no quick form: leave out --quick');
  const { against = null } = values;
  if (against !== null && only !== null && only !== 'start') {
    throw new Error(`--only ${only}: with --against, only the case start can run alone`);
  }
  if (against !== null && !existsSync(`${against}/musterd.cjs`)) {
    throw new Error(`--against ${against}: it has no musterd.cjs; scripts/build-release makes one`);
  }
  return { isQuick: values.quick, only, against };
}
