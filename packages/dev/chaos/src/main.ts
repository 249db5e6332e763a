import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect, parseArgs } from 'node:util';
import { Lab, knownSystems } from '@muster/lab/lab';
import { checkCoverage, checkEvidence } from './checks/check.ts';
import { countsOf } from './counts.ts';
import { runDistance } from './distance.ts';
import { keepEvidence, readKeptEvidence, readSchedule } from './evidence-directory.ts';
import type { Schedule } from './evidence-directory.ts';
import { monotonicMs } from './evidence.ts';
import type { Violation } from './evidence.ts';
import { describeFault } from './faults/fault.ts';
import type { TimedFault } from './faults/fault.ts';
import {
  impossibleFaults,
  planFaults,
  planLostServer,
  planNetwork,
  planRecovery,
} from './faults/plan-faults.ts';
import { impossibleRequests } from './plan-requests.ts';
import { runChaos } from './run.ts';
import { runScenario, scenarios } from './scenarios.ts';
import { layoutFor, shapes } from './shape.ts';
import type { Setup } from './shape.ts';
import { makeCast } from './units.ts';

const usage = `usage: npm run chaos -- [OPTION…]

  --minutes M        duration (default 5); the last round is completed
  --seed S           the same seed gives the same faults and requests (default: a random one, which is printed)
  --schedule FILE    takes the faults from this file, which --print or a failed run has written
  --rounds N         number of rounds, instead of a duration
  --print            prints the schedule without running it
  --shape NAME       installed (default): the .deb, init and join, with three servers and two workers;
                     own-etcd: etcd runs beside the machines. A schedule names its own shape
  --system NAME      with own-etcd, what the machines boot: a release of Debian, trixie (default) or sid,
                     or host: the files of this system, whose systemd may not have soft reboots
  --scenario NAME    network: delay and loss, a small MTU, closed ports, a partition, little CPU and
                     wrong clocks in turn;
                     lost-server: in each round one server is lost, and nothing else fails; recovery:
                     servers are lost for good, restored and maintained, among other faults; outage: etcd
                     is unavailable for everybody, for --minutes; upgrade: every musterd is replaced,
                     one after the other; distance: deploys and drains on three servers that are far
                     apart, with jitter and 1 % loss, while visitors use a route
  --round-trip MS    between the servers of the scenario distance (default 100)
  --judge DIRECTORY  checks the saved evidence of a run again
`;

/** Unlike the other scenarios, these have rounds and are judged like a random run. */
const plans = new Map<string, typeof planFaults>([
  ['lost-server', planLostServer],
  ['network', planNetwork],
  ['recovery', planRecovery],
]);

/** At most this many violations are printed, because one cause often has many. */
const maxShown = 20;

interface Options {
  readonly minutes: number;
  readonly seed: number;
  /** null: as many as fit into `minutes`. */
  readonly rounds: number | null;
  readonly setup: Setup;
  /** Draws the faults of a round, if there is no schedule. */
  readonly plan: typeof planFaults;
  /** null: faults and requests follow from the seed. */
  readonly schedule: Schedule | null;
}

const began = monotonicMs();

function say(text: string): void {
  const seconds = ((monotonicMs() - began) / 1000).toFixed(0).padStart(5);
  process.stdout.write(`chaos ${seconds} s: ${text}\n`);
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      minutes: { type: 'string', default: '5' },
      seed: { type: 'string' },
      schedule: { type: 'string' },
      rounds: { type: 'string' },
      print: { type: 'boolean', default: false },
      judge: { type: 'string' },
      shape: { type: 'string' },
      system: { type: 'string' },
      scenario: { type: 'string' },
      'round-trip': { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) {
    process.stdout.write(usage);
    return 0;
  }
  if (values.judge !== undefined) {
    const evidence = readKeptEvidence(values.judge);
    for (const line of countsOf(evidence)) say(line);
    return verdict(checkEvidence(evidence));
  }
  const file = values.schedule === undefined ? null : readSchedule(values.schedule);
  const setup = setupOf(values.shape ?? file?.shape ?? 'installed', values.system);
  const plan = plans.get(values.scenario ?? '');
  if (values.scenario !== undefined && file !== null)
    throw new Error('--scenario and --schedule cannot be combined');
  const isDistance = values.scenario === 'distance';
  if (values['round-trip'] !== undefined && !isDistance)
    throw new Error('--round-trip needs --scenario distance');
  if ((plan !== undefined || isDistance) && setup.shape !== 'installed')
    throw new Error(`--scenario ${values.scenario} needs --shape installed`);
  if (values.scenario !== undefined && plan === undefined) {
    if (values.print)
      throw new Error(`--print works with no scenario but ${[...plans.keys()].join(', ')}`);
    const minutes = amount('--minutes', values.minutes);
    if (!isDistance) return runNamedScenario(values.scenario, { setup, minutes });
    const roundTripMs = amount('--round-trip', values['round-trip'] ?? '100');
    return verdict(await runDistance({ lab: await emptyLab(), minutes, roundTripMs, say }));
  }
  const problems = file === null ? [] : problemsOf(file, setup);
  if (problems.length > 0) throw new Error(`${values.schedule}: ${problems.join('; ')}`);
  const options: Options = {
    minutes: amount('--minutes', values.minutes),
    seed:
      values.seed === undefined
        ? (file?.seed ?? Date.now() % 1_000_000)
        : amount('--seed', values.seed),
    rounds: values.rounds === undefined ? null : amount('--rounds', values.rounds),
    setup,
    plan: plan ?? planFaults,
    schedule: file,
  };
  if (values.print) return print(options);
  return chaos(options);
}

function setupOf(shape: string, systemName: string | undefined): Setup {
  if (shape === 'installed') {
    if (systemName === undefined) return { shape };
    throw new Error('--system needs --shape own-etcd: the shape installed boots a bare Debian 13');
  }
  if (shape !== 'own-etcd') throw new Error(`--shape takes ${shapes.join(' or ')}, not "${shape}"`);
  const system = knownSystems.find((each) => each === (systemName ?? 'trixie'));
  if (system !== undefined) return { shape, system };
  throw new Error(`--system takes ${knownSystems.join(' or ')}, not "${systemName}"`);
}

/** Returns the options that choose this setup. */
function argumentsFor(setup: Setup): string {
  return `--shape ${setup.shape}${'system' in setup ? ` --system ${setup.system}` : ''}`;
}

/** Returns the lab. Removes what an earlier run has left there, in case that run was killed. */
async function emptyLab(): Promise<Lab> {
  const lab = new Lab('chaos');
  await lab.down();
  return lab;
}

async function chaos(options: Options): Promise<number> {
  const { seed, minutes, setup } = options;
  const requests = options.schedule?.requests;
  const lab = await emptyLab();
  const end = monotonicMs() + minutes * 60_000;
  const rounds: (readonly TimedFault[])[] = [];
  const [name] = [...plans].find(([, plan]) => plan === options.plan) ?? [];
  const scenario = name === undefined ? '' : ` --scenario ${name}`;
  const same = `${argumentsFor(setup)}${scenario} --seed ${seed}`;
  const hint =
    options.schedule === null ? `; npm run chaos -- ${same} --print shows its schedule` : '';
  say(`shape ${setup.shape}, seed ${seed}${hint}`);
  const outcome = await runChaos({
    lab,
    setup,
    seed,
    say,
    faultsOf: (round) => {
      const isOver = options.rounds === null ? monotonicMs() > end : round > options.rounds;
      const faults = isOver ? null : faultsIn(options, round);
      if (faults !== null) rounds.push(faults);
      return faults;
    },
    requestsOf: (round) => (requests === undefined ? null : [requests[round - 1] ?? []]),
  });
  for (const line of countsOf(outcome.evidence)) say(line);
  if (outcome.violations.length === 0)
    return verdict(options.plan === planRecovery ? checkCoverage(outcome.evidence) : []);
  const directory = join(tmpdir(), `muster-chaos-${seed}-${process.pid}`);
  const schedule = {
    shape: setup.shape,
    seed,
    rounds,
    ...(requests === undefined ? {} : { requests: requests }),
  };
  await keepEvidence(directory, { outcome, schedule, lab });
  say(`the evidence was saved in ${directory}`);
  const replay = `--schedule ${directory}/schedule.json --rounds ${rounds.length} ${argumentsFor(setup)}`;
  say(`repeat with: npm run chaos -- ${replay}`);
  return verdict(outcome.violations);
}

async function runNamedScenario(
  name: string,
  options: Pick<Options, 'setup' | 'minutes'>,
): Promise<number> {
  const scenario = scenarios.find((each) => each === name);
  if (scenario === undefined)
    throw new Error(
      `--scenario takes ${[...plans.keys(), ...scenarios, 'distance'].join(' or ')}, not "${name}"`,
    );
  const touched = await runScenario({ ...options, lab: await emptyLab(), scenario, say });
  for (const line of touched) say(line);
  say(touched.length === 0 ? 'no unit was affected' : 'units were affected');
  return touched.length === 0 ? 0 : 1;
}

function verdict(violations: readonly Violation[]): number {
  for (const { invariant, text } of violations.slice(0, maxShown)) {
    say(`VIOLATION of ${invariant}: ${text}`);
  }
  say(violations.length === 0 ? 'every promise was kept' : `${violations.length} violations`);
  return violations.length === 0 ? 0 : 1;
}

function problemsOf({ rounds, requests = [] }: Schedule, setup: Setup): readonly string[] {
  const layout = layoutFor(setup);
  const { machines } = layout;
  const cast = makeCast(Array.from({ length: machines }, () => ''));
  return [
    ...rounds.flatMap((faults) => impossibleFaults(faults, layout)),
    ...impossibleRequests(requests.flat(), { cast, machines }),
  ];
}

function faultsIn(
  { seed, schedule, setup, plan }: Options,
  round: number,
): readonly TimedFault[] | null {
  if (schedule !== null) return schedule.rounds[round - 1] ?? null;
  return plan(seed, round, layoutFor(setup));
}

function print(options: Options): number {
  const rounds: (readonly TimedFault[])[] = [];
  for (let round = 1; round <= (options.rounds ?? options.minutes); round += 1) {
    const faults = faultsIn(options, round);
    if (faults === null) break;
    rounds.push(faults);
    for (const { atMs, fault } of faults) {
      process.stderr.write(
        `round ${round}, ${(atMs / 1000).toFixed(1)} s: ${describeFault(fault)}\n`,
      );
    }
  }
  process.stdout.write(
    `${JSON.stringify({ shape: options.setup.shape, seed: options.seed, rounds }, null, 1)}\n`,
  );
  return 0;
}

function amount(option: string, text: string): number {
  const value = Number(text);
  if (text !== '' && Number.isSafeInteger(Math.ceil(value)) && value >= 0) return value;
  throw new Error(`${option} takes a number, not "${text}"`);
}

main().then(
  (status) => {
    process.exitCode = status;
  },
  (error: unknown) => {
    process.stderr.write(`chaos: ${inspect(error)}\n`);
    process.exitCode = 2;
  },
);
