import type { DesiredState } from '@muster/core/model/unit';
import { versions } from './changes/shop.ts';
import type { Shop } from './changes/shop.ts';
import type { Random } from './random.ts';
import type { Repertoire, Scenario } from './specs.ts';

/** The kinds of faults of all scenarios, with the relative frequency of each. */
const commonFaults = {
  crash: 10, // musterd dies at a random call to systemd, etcd or the disk
  'crash-leader': 4, // `-leader`: the same on the machine that leads
  upgrade: 3, // musterd stops gracefully and starts again
  'power-cut': 6,
  shutdown: 5, // systemctl poweroff
  reboot: 4, // systemctl reboot
  'soft-reboot': 3,
  stall: 6, // SIGSTOP, later SIGCONT
  'stall-leader': 4,
  pause: 4, // the same for musterd and the machine's member of etcd
  cut: 8, // between a machine and etcd nothing gets through; a server keeps only its own member
  'cut-requests': 4, // only what etcd sends gets through
  'cut-answers': 4, // only what the machine sends gets through
  'cut-leader': 4,
  noise: 8, // calls to etcd are lost, delayed or sent twice
  'lost-events': 2, // a watch loses events without an error
  'broken-watches': 4,
  'hung-watches': 4, // a watch delivers nothing, without an error
  'store-away': 4, // etcd does not answer any machine
  'store-refuses': 3, // etcd refuses connections
  'store-leader-change': 4,
  compaction: 4, // etcd forgets its history
  'bus-away': 5, // systemd does not answer
  'bus-noise': 5, // calls to systemd fail, are delayed or lose their answer
  'slow-units': 4,
  'unit-ends': 6, // a process of a unit exits or crashes
  'hand-stop': 5, // systemctl stop on the machine, without muster
  'hand-start': 4,
  'held-write': 6, // a write of assignments reaches etcd late
  'held-state': 4, // a write of unit states reaches etcd late
} as const;
/** The faults that only a check notices. */
const programFaults = {
  'copy-hangs': 25, // one copy answers no probe until it is restarted
  'database-away': 12, // all copies of a template answer 500
} as const;
/** `missing-program` is a power cut while other machines lack programs. It replaces half of them. */
export const faultKinds = { ...commonFaults, ...programFaults, 'missing-program': 0 };
export type FaultKind = keyof typeof faultKinds;

export interface Fault {
  readonly kind: FaultKind;
  /** Virtual ms since the round began. */
  readonly at: number;
  readonly ms: number;
  /** Index of the machine that has the fault. */
  readonly machine: number;
  /** Takes the machine that leads muster or etcd instead, if there is one. Default: by the kind. */
  readonly aim?: 'leader' | 'etcd-leader' | 'drawn';
  /** Seed of the random choices that are made while the fault is injected. */
  readonly seed: number;
}

/**
 * The kinds of requests, with the relative frequency of each. `renew` destroys the unit and submits
 * it again at once.
 */
const operationKinds = {
  set: 6,
  start: 4,
  stop: 2,
  restart: 2,
  destroy: 2,
  renew: 1,
  metadata: 1,
  'rolling-set': 3,
  'rolling-restart': 2,
  move: 2,
  drain: 1.5,
  'forced-drain': 0.5,
  uncordon: 2,
  cordon: 0.5,
  rebalance: 1,
  forget: 0.5,
} as const;

/** The scenario `sticky` has more of what takes a unit off its machine. */
const stickyOperations = { ...operationKinds, move: 7, forget: 7, renew: 3, 'forced-drain': 2 };
/** Each restart allows another run, so with many of them a repeated run would go unnoticed. */
const onceOperations = { ...stickyOperations, restart: 0.3, 'rolling-restart': 0.2 };
const operationsOf = {
  all: operationKinds,
  sticky: stickyOperations,
  once: onceOperations,
  'lost-server': operationKinds,
  projects: operationKinds,
};
/**
 * The requests for units with good and bad files. `apply` changes a file of the project's directory,
 * `rename` a name, `resize` a number of instances, and `prune` removes a file or brings it back.
 * `scale` adds an instance by hand.
 */
const changeOperations = {
  apply: 22,
  rename: 3,
  resize: 2,
  prune: 1,
  undo: 4,
  retry: 5,
  scale: 2,
  reboot: 2,
  'rolling-set': 3,
  'rolling-restart': 1.5,
  set: 0.5,
  start: 2,
  stop: 1.5,
  restart: 2,
  destroy: 0.5,
  move: 1.5,
  drain: 1,
  uncordon: 1.5,
  rebalance: 0.5,
} as const;
const stickyFaults: readonly FaultKind[] = ['power-cut', 'shutdown', 'cut', 'held-write'];
const changeFaults = ['power-cut', 'crash-leader', 'crash', 'unit-ends'] as const;

/** A client's request. */
export interface Operation {
  readonly type: keyof typeof operationKinds | keyof typeof changeOperations;
  readonly at: number;
  readonly unit: string;
  readonly desiredState: DesiredState;
  /** Index of the unit's content in `Repertoire.specs`. */
  readonly version: number;
  /**
   * Index of the machine that gets the request. `metadata` changes the metadata of that machine.
   */
  readonly via: number;
  /** Index of the machine that is drained, cordoned, rebooted or forgotten, or that a unit moves to. */
  readonly machine: number;
}

/**
 * A period with faults and requests. Then everything is repaired, and the cluster has to settle.
 */
export interface Round {
  readonly ms: number;
  readonly faults: readonly Fault[];
  readonly operations: readonly Operation[];
}

export interface PlanOptions {
  readonly machines: number;
  readonly minutes: number;
  readonly scenario: Exclude<
    Scenario,
    | 'data'
    | 'deploys'
    | 'stateful'
    | 'timers'
    | 'files'
    | 'restores'
    | 'routes'
    | 'blue-green'
    | 'rollouts'
  >;
  /** The units without those of `shop`. */
  readonly repertoire: Repertoire;
  readonly shop: Shop;
  /** Kinds of faults that are left out. The other faults of the seed stay the same. */
  readonly without: ReadonlySet<FaultKind>;
}

type RoundOptions = PlanOptions & { readonly isFirst: boolean };
type CommonScenario = keyof typeof operationsOf;

/** Each round begins with this time without faults. The first round submits all units in it. */
const quietStartMs = 15_000;
/** The same for the scenario `changes`. */
const shortStartMs = 6_000;

/** A machine that is away for this long loses its units. */
const failoverMs = 40_000;

/** Draws all faults and requests of a run. */
export function drawRounds(random: Random, options: PlanOptions): Round[] {
  const rounds: Round[] = [];
  for (let left = options.minutes * 60_000; left > 0;) {
    const ms = Math.min(left, random.spread(60_000, 600_000));
    const { scenario } = options;
    const within = { ...options, isFirst: rounds.length === 0 };
    const parts = [
      ...(scenario === 'changes' ? [] : [drawRound(random, ms, { ...within, scenario })]),
      ...(options.shop.families.length === 0 ? [] : [drawChanges(random, ms, within)]),
    ];
    const faults = parts.flatMap((part) => part.faults);
    rounds.push({ ms, faults, operations: parts.flatMap((part) => part.operations) });
    left -= ms;
  }
  return rounds;
}

/** Draws the requests for the shop, and the faults of its programs. */
function drawChanges(
  random: Random,
  ms: number,
  { machines, shop, without, scenario, isFirst }: RoundOptions,
): Round {
  const isAlone = scenario === 'changes';
  const weights: Partial<Record<FaultKind, number>> = {
    ...(isAlone ? drawWeights(random) : {}),
    ...programFaults,
  };
  if (isAlone) for (const kind of changeFaults) weights[kind] = (weights[kind] ?? 0) + 20;
  const faultEveryMs = isAlone ? random.spread(6_000, 40_000) : 60_000;
  const faults = drawTimes(random, faultEveryMs, ms, shortStartMs).map((at): Fault => ({
    kind: random.weighted(weights as Record<FaultKind, number>),
    at,
    ms: random.between(2_000, 25_000),
    machine: random.below(machines),
    seed: random.below(0x1_0000_0000),
  }));
  const draw = (at: number): Operation => ({
    type: random.weighted(changeOperations),
    at,
    unit: random.pick(random.pick(shop.families).units),
    desiredState: 'launched',
    version: random.below(versions),
    via: random.below(machines),
    machine: random.below(machines),
  });
  const everyMs = isAlone ? random.spread(2_500, 8_000) : random.spread(5_000, 60_000);
  const first: Operation[] = isFirst ? [{ ...draw(1_000), type: 'apply', version: 0 }] : [];
  return {
    ms,
    faults: faults.filter(({ kind }) => !without.has(kind)),
    operations: [...first, ...drawTimes(random, everyMs, ms, shortStartMs).map(draw)],
  };
}

function drawRound(
  random: Random,
  ms: number,
  { machines, repertoire, without, scenario, isFirst }: RoundOptions & { scenario: CommonScenario },
): Round {
  const weights = drawWeights(random);
  const isDense = scenario === 'sticky' || scenario === 'once';
  if (isDense) for (const kind of stickyFaults) weights[kind] += 40;
  const faultEveryMs = isDense ? 12_000 : random.spread(8_000, 120_000);
  const faults = drawTimes(random, faultEveryMs, ms).map((at): Fault => {
    const kind = random.weighted<FaultKind>(weights);
    const fault = {
      kind,
      at,
      ms: isDense ? random.between(2_000, 30_000) : durationOf(kind, random),
      machine: random.below(machines),
      seed: random.below(0x1_0000_0000),
    };
    const lacksPrograms = scenario === 'all' && kind === 'power-cut' && fault.seed % 2 === 0;
    return lacksPrograms ? { ...fault, kind: 'missing-program', ms: fault.ms + failoverMs } : fault;
  });
  const operations = drawTimes(random, isDense ? 3_000 : random.spread(5_000, 90_000), ms).map(
    (at) => drawOperation(random, at, { machines, repertoire, scenario }),
  );
  return {
    ms,
    faults: faults.filter(({ kind }) => !without.has(kind)),
    operations: isFirst
      ? [...firstOperations(random, repertoire, machines), ...operations]
      : operations,
  };
}

function durationOf(kind: FaultKind, random: Random): number {
  // The fault has to last until there is a write to hold, and until the write may arrive.
  if (kind.startsWith('held-')) return random.spread(10_000, 300_000);
  return random.chance(0.1) ? random.spread(60_000, 900_000) : random.spread(100, 60_000);
}

/**
 * Makes some kinds of faults frequent in a round and leaves others out. This finds more failures
 * that need a combination of faults.
 */
function drawWeights(random: Random): Record<FaultKind, number> {
  const weights = { ...commonFaults } as Record<FaultKind, number>;
  for (const kind of Object.keys(weights) as FaultKind[]) {
    weights[kind] *= random.chance(0.3) ? 5 : random.chance(0.4) ? 0 : 1;
  }
  // At least one weight has to be above zero.
  weights.crash += 0.1;
  return weights;
}

/** Draws times with random gaps of `everyMs` on average. */
function drawTimes(
  random: Random,
  everyMs: number,
  endMs: number,
  fromMs = quietStartMs,
): number[] {
  const found: number[] = [];
  const gap = (): number => -Math.log(1 - random.next()) * everyMs;
  for (let at = fromMs + gap(); at < endMs; at += gap()) found.push(at);
  return found;
}

/** Draws the requests that submit all units. */
export function firstOperations(
  random: Random,
  { specs }: Repertoire,
  machines: number,
): Operation[] {
  return [...specs.keys()].map((unit) => ({
    type: 'set',
    at: random.between(4_000, quietStartMs),
    unit,
    desiredState: 'launched',
    version: 0,
    via: random.below(machines),
    machine: 0,
  }));
}

function drawOperation(
  random: Random,
  at: number,
  {
    machines,
    repertoire,
    scenario,
  }: Pick<PlanOptions, 'machines' | 'repertoire'> & { scenario: CommonScenario },
): Operation {
  const units = [...repertoire.specs.keys()];
  return {
    type: random.weighted<keyof typeof operationKinds>(operationsOf[scenario]),
    at,
    unit: random.pick(units),
    desiredState: random.weighted<DesiredState>({ launched: 8, loaded: 1, inactive: 1 }),
    version: random.below(3),
    via: random.below(machines),
    machine: random.below(machines),
  };
}
