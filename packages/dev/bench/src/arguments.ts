import { existsSync, statSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { shapes } from './shape.ts';
import type { Shape } from './shape.ts';

/** The cases that run on the cluster of `--shape`. */
const sharedCases = ['apply', 'drain', 'start'] as const;
/** The cases that boot the machines that they need. */
const ownCases = [
  'backup',
  'blue-green',
  'build',
  'containers',
  'deploy',
  'files',
  'isolation',
  'join',
  'link',
  'lost-leader',
  'lost-server',
  'move',
  'names',
  'outage',
  'power-cut',
  'route-outage',
  'routes',
  'runs',
  'samples',
  'sync',
] as const;
const cases = [...sharedCases, ...ownCases, 'nomad' as const].toSorted();
export const filesParts = ['small', 'many', 'large'] as const;
export const deployParts = ['names', 'routes', 'single'] as const;
export const blueGreenMachines = { one: 1, three: 3 } as const;
/** They run in this order: `idle` needs an unused cluster, and `worker` leaves a fourth machine in it. */
export const nomadParts = [
  'idle',
  'start',
  'drain',
  'roll3',
  'roll1',
  'proxy',
  'many',
  'deploy',
  'restart',
  'cut',
  'cut-follower',
  'cut-leader',
  'worker',
] as const;
const partsOf: Readonly<Record<string, readonly string[]>> = {
  'blue-green': Object.keys(blueGreenMachines),
  deploy: deployParts,
  files: filesParts,
  nomad: nomadParts,
};

export type FilesPart = (typeof filesParts)[number];
export type SharedCase = (typeof sharedCases)[number];
export type OwnCase = (typeof ownCases)[number];

export interface Arguments {
  /** Fewer samples and a shorter idle time. The results are not saved. */
  readonly isQuick: boolean;
  /** Also the cases for which a run of 10 minutes has no room. */
  readonly isAll: boolean;
  readonly shape: Shape;
  /** Only this case is measured; null: there is no such limit. */
  readonly only: SharedCase | OwnCase | 'nomad' | null;
  /** The parts that the case measures, if it has any. */
  readonly parts: readonly string[];
  /** A directory with another build, which is measured in turn with this one. */
  readonly against: string | null;
  /** Nomad's executable; null: only muster is measured. */
  readonly nomad: string | null;
  /** The case nomad takes three samples, and leaves out its slowest deploy. */
  readonly isShort: boolean;
}

export const usage = `npm run bench -- [--quick] [--all] [--shape SHAPE] [--only CASE] [--parts LIST] [--against DIR]
                 [--nomad PATH] [--short]

How fast muster is and what it costs in a lab, with systemd alone measured in the same run. Needs
root. Without options, it measures starts, a cluster at rest and failover in at most 10 minutes.

  --all          also repeated launches, apply, drain, containers, join, names and sync
  --quick        fewer samples, for a first look
  --shape SHAPE  installed: three servers and two workers with the .deb (default);
                 own-etcd: four machines, and an etcd beside them
  --only CASE    one of ${cases.join(', ')};
                 those that --all leaves out are long, and run only in this way
  --parts LIST   of the case files, with commas: small (20,000 files), many (176,000 files),
                 large (4 GiB); the default is all three, and with --quick small.
                 Of the case blue-green: one, three (machines); with --quick three.
                 Of the case deploy: names, routes, single (a route on one machine).
                 Of the case nomad: ${nomadParts.join(', ')}
  --nomad PATH   Nomad's executable, without which the case nomad measures only muster
  --short        the case nomad takes three samples instead of five, and leaves out the rolling
                 update of ten instances
  --against DIR  compares with the build in DIR, which scripts/build-release --deb makes

The table is saved in test-results/bench as latest.md, or as all.md with --all. With --shape own-etcd,
these names end with -own-etcd. Nothing is saved with --quick, --only or --against, except that a
whole run of the case nomad is saved as nomad.md.`;

export function hasOwnMachines(name: string | null): name is OwnCase {
  return ownCases.some((own) => own === name);
}

/** @throws {Error} one sentence for the user */
export function readArguments(args: readonly string[]): Arguments {
  const { values } = parseArgs({
    args: [...args],
    options: {
      quick: { type: 'boolean', default: false },
      all: { type: 'boolean', default: false },
      shape: { type: 'string' },
      only: { type: 'string' },
      parts: { type: 'string' },
      against: { type: 'string' },
      nomad: { type: 'string' },
      short: { type: 'boolean', default: false },
    },
  });
  const only = cases.find((name) => name === values.only) ?? null;
  if (only === null && values.only !== undefined) {
    throw new Error(`--only ${values.only}: the cases that can run alone are ${cases.join(', ')}`);
  }
  if (only === 'start' && values.quick)
    throw new Error('--only start has no quick form: leave out --quick');
  const shape = shapes.find((name) => name === (values.shape ?? 'installed'));
  if (shape === undefined) {
    throw new Error(`--shape ${values.shape}: the shapes are ${shapes.join(' and ')}`);
  }
  if (values.shape !== undefined && (hasOwnMachines(only) || only === 'nomad')) {
    throw new Error(`--only ${only} boots machines of its own: leave out --shape`);
  }
  const { against = null } = values;
  if (values.all && (only !== null || against !== null)) {
    throw new Error(`--all does not go with ${only === null ? '--against' : '--only'}`);
  }
  if (against !== null) checkComparison(against, only, shape);
  const parts = readParts(values.parts, only, values.quick);
  const nomad = readNomad(values.nomad, only);
  const { quick: isQuick, all: isAll, short: isShort } = values;
  if (isShort && only !== 'nomad') throw new Error('--short needs --only nomad');
  return { isQuick, isAll, shape, only, parts, against, nomad, isShort };
}

function readNomad(path: string | undefined, only: string | null): string | null {
  if (path === undefined) return null;
  if (only !== 'nomad') throw new Error('--nomad needs --only nomad');
  const file = existsSync(path) ? statSync(path) : null;
  if (file === null || !file.isFile() || (file.mode & 0o111) === 0)
    throw new Error(
      `--nomad ${path}: it is no executable file; conda-forge's package nomad has one`,
    );
  return path;
}

function readParts(
  list: string | undefined,
  only: string | null,
  isQuick: boolean,
): readonly string[] {
  const known = partsOf[only ?? ''] ?? filesParts;
  if (list === undefined && isQuick && only === 'blue-green') return ['three'];
  if (list === undefined) return isQuick && known === filesParts ? ['small'] : known;
  if (only === null || !(only in partsOf))
    throw new Error('--parts needs --only blue-green, files, deploy or nomad');
  const wrong = list.split(',').find((word) => !known.includes(word));
  if (wrong !== undefined) throw new Error(`--parts ${wrong}: the parts are ${known.join(', ')}`);
  return list.split(',');
}

function checkComparison(against: string, only: string | null, shape: Shape): void {
  if (only !== null && only !== 'start') {
    throw new Error(`--only ${only}: with --against, only the case start can run alone`);
  }
  const [file, option] = shape === 'installed' ? ['muster.deb', ' --deb'] : ['musterd.cjs', ''];
  if (!existsSync(`${against}/${file}`)) {
    throw new Error(
      `--against ${against}: it has no ${file}; scripts/build-release${option} makes one`,
    );
  }
}
