import { parseArgs } from 'node:util';
import { availableParallelism } from 'node:os';
import { faultKinds } from './plan.ts';
import type { FaultKind } from './plan.ts';
import { scenarios } from './specs.ts';
import type { Scenario } from './specs.ts';

export interface Arguments {
  readonly first: number;
  readonly seeds: number;
  /** Virtual minutes with faults, for each seed. */
  readonly minutes: number;
  readonly scenario: Scenario;
  /** Kinds of faults that are left out. */
  readonly without: ReadonlySet<FaultKind>;
  /** Print the whole trace. */
  readonly trace: boolean;
  /** Search for the faults that the violation needs. */
  readonly shrink: boolean;
  /** Number of parallel processes. */
  readonly jobs: number;
}

const usualMinutes: Partial<Record<Scenario, string>> = {
  changes: '0.75',
  deploys: '3',
  files: '0.15',
  routes: '0.25',
  'blue-green': '0.5',
  rollouts: '0.5',
  restores: '0.5',
  data: '1',
  stateful: '3',
  timers: '3',
};

export const usage = `npm run sim -- [--seeds N] [--first S] [--minutes M] [--faults KIND,… | --without KIND,…]
            [--scenario ${scenarios.join('|')}] [--shrink] [--trace] [--jobs J]

Simulates a cluster with random faults for each seed, and checks invariants at every step. The same
seed always gives the same run. Kinds of faults:
  ${Object.keys(faultKinds).join('\n  ')}`;

/** @throws {Error} one sentence for the user */
export function readArguments(args: readonly string[]): Arguments {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seeds: { type: 'string', default: '100' },
      first: { type: 'string', default: '1' },
      minutes: { type: 'string' },
      scenario: { type: 'string', default: 'all' },
      faults: { type: 'string' },
      without: { type: 'string' },
      trace: { type: 'boolean', default: false },
      shrink: { type: 'boolean', default: false },
      jobs: { type: 'string', default: String(availableParallelism()) },
    },
  });
  const seeds = count('--seeds', values.seeds);
  const only = values.faults === undefined ? null : kinds('--faults', values.faults);
  const left = kinds('--without', values.without ?? '');
  const all = Object.keys(faultKinds) as FaultKind[];
  const without = all.filter((kind) => left.has(kind) || only?.has(kind) === false);
  const scenario = scenarios.find((name) => name === values.scenario);
  if (scenario === undefined)
    throw new Error(`--scenario ${values.scenario}: it must be one of ${scenarios.join(', ')}`);
  return {
    seeds,
    scenario,
    first: count('--first', values.first),
    minutes: minutes(values.minutes ?? usualMinutes[scenario] ?? '20'),
    without: new Set(without),
    trace: values.trace,
    shrink: values.shrink,
    jobs: Math.min(seeds, count('--jobs', values.jobs)),
  };
}

function count(option: string, text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value > 0) return value;
  throw new Error(`${option} ${text}: it must be a whole number above 0`);
}

function minutes(text: string): number {
  const value = Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  throw new Error(`--minutes ${text}: it must be a number above 0, such as 0.5 or 20`);
}

function kinds(option: string, text: string): Set<FaultKind> {
  const names = text.split(',').filter((name) => name !== '');
  const unknown = names.find((name) => !Object.hasOwn(faultKinds, name));
  if (unknown === undefined) return new Set(names as FaultKind[]);
  throw new Error(`${option}: there is no fault ${unknown}`);
}
