import { resolve } from 'node:path';
import { parseArgs } from 'node:util';

/** The cases, in the order in which they are measured. */
const caseNames = [
  'pure',
  'basic',
  'latency',
  'list',
  'rest',
  'conflicts',
  'affinity',
  'global',
  'churn',
  'unschedulable',
  'failing',
  'failover',
  'busy',
  'paused',
  'names',
  'services',
  'credential',
  'use',
  'checks',
] as const;

type CaseName = (typeof caseNames)[number];

const caseTexts: Readonly<Record<CaseName, string>> = {
  pure: 'the scheduler as a function, without etcd and agents',
  basic: 'launch of all units',
  latency: 'launch of one more unit, without the time that systemd takes',
  list: 'musterctl list-units',
  rest: 'CPU time, memory and writes to etcd while there are no requests',
  conflicts: 'launch of groups of 10 units that must not share a machine',
  affinity: 'launch of groups of 5 units that have to share a machine',
  global: 'launch of 5 units on every machine',
  churn: '20 launches each second; each unit is destroyed when it is active',
  unschedulable: 'launch of one more unit while many others find no machine',
  failing: 'launch of units of which every fifth start fails',
  failover: 'power cut of a tenth of the machines',
  busy: 'basic beside two busy loops',
  paused: 'basic with etcd stopped for 30 s halfway; no unit may start twice',
  names: 'a changed address reaches all machines; a lookup among 5000 names',
  services: 'launch with Check=, Route= and Files=, until all machines know all addresses',
  credential: 'a new secret for 200 and then for 2000 instances of a template',
  use: 'a round of top; one process answers for all machines',
  checks: 'writes of checks at rest and while they flap, on virtual time',
};

/** In these cases, machines fetch something from the server with their certificates. */
const memberCases: readonly CaseName[] = ['services', 'credential'];

export interface Arguments {
  /**
   * `installed` has TLS, the packaged etcd and workers. `large` adds the cluster's setting
   * `etcd=large`. `own-etcd` has this system's etcd, open to all.
   */
  readonly shape: 'installed' | 'large' | 'own-etcd';
  readonly only: ReadonlySet<CaseName>;
  /** Simulated machines at the largest size. */
  readonly machines: number;
  /** Units at the largest size. */
  readonly units: number;
  /** Number of processes that simulate the machines. */
  readonly processes: number;
  /** The average duration of a start in the simulated systemd. */
  readonly startMs: number;
  /** The TTL of the machines' leases. */
  readonly ttlSeconds: number;
  /** Fewer samples and only one small size. The results are not saved. */
  readonly isQuick: boolean;
  /** All cases run at their default sizes. Only these results are saved. */
  readonly isComplete: boolean;
  /** Directory for CPU profiles of the leader and the simulated machines; null: no profiles. */
  readonly profileIn: string | null;
}

const unitsPerMachine = 20;

export const usage = `npm run bench:scale -- [--only CASE,…] [--machines N] [--units N] [--quick]
                    [--processes N] [--start-ms N] [--ttl SECONDS] [--profile DIRECTORY]
                    [--shape installed|large|own-etcd]

Measures simulated machines with a real etcd and a real musterd that leads. By default there are
1000 machines with 20 units each, after runs with a hundredth and a tenth of both. Cases:
${caseNames.map((name) => `  ${name.padEnd(14)} ${caseTexts[name]}`).join('\n')}

conflicts, affinity and failing have a tenth of the units. services and credential have at most 100
machines. With --quick, --only, --machines or another --shape, the results are not saved.`;

/** @throws {Error} one sentence for the user */
export function readArguments(args: readonly string[]): Arguments {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: 'string', multiple: true, default: [] },
      shape: { type: 'string', default: 'installed' },
      machines: { type: 'string' },
      units: { type: 'string' },
      processes: { type: 'string', default: '2' },
      'start-ms': { type: 'string', default: '100' },
      ttl: { type: 'string', default: '8' },
      quick: { type: 'boolean', default: false },
      profile: { type: 'string' },
    },
  });
  const { quick: isQuick, shape } = values;
  if (shape !== 'installed' && shape !== 'large' && shape !== 'own-etcd')
    throw new Error(`--shape ${shape}: it must be installed, large or own-etcd`);
  const machines = count('--machines', values.machines ?? (isQuick ? '20' : '1000'));
  return {
    shape,
    only: cases(values.only, shape === 'own-etcd' ? memberCases : []),
    machines,
    units: count('--units', values.units ?? String(unitsPerMachine * machines)),
    processes: Math.min(machines, count('--processes', values.processes)),
    startMs: count('--start-ms', values['start-ms']),
    ttlSeconds: count('--ttl', values.ttl),
    isQuick,
    isComplete:
      shape === 'installed' &&
      !isQuick &&
      values.only.length === 0 &&
      values.machines === undefined,
    profileIn: values.profile === undefined ? null : resolve(values.profile),
  };
}

function count(option: string, text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value > 0) return value;
  throw new Error(`${option} ${text}: it must be a whole number above 0`);
}

function cases(texts: readonly string[], impossible: readonly CaseName[]): ReadonlySet<CaseName> {
  if (texts.length === 0) return new Set(caseNames.filter((name) => !impossible.includes(name)));
  return new Set(
    texts
      .flatMap((text) => text.split(','))
      .map((name) => {
        const found = caseNames.find((known) => known === name);
        if (found === undefined) {
          throw new Error(
            `--only ${name}: there is no such case; there are ${caseNames.join(', ')}`,
          );
        }
        if (impossible.includes(found))
          throw new Error(`--only ${name}: it needs --shape installed or large`);
        return found;
      }),
  );
}
