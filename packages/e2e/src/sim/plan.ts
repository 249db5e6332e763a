import type { DesiredState } from '@muster/core';
import type { Random } from './random.ts';
import type { Repertoire, Scenario } from './specs.ts';

/** The kinds of faults, with the relative frequency of each. */
export const faultKinds = {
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
};
const stickyFaults: readonly FaultKind[] = ['power-cut', 'shutdown', 'cut', 'held-write'];

/** A client's request. */
export interface Operation {
  readonly type: keyof typeof operationKinds;
  readonly at: number;
  readonly unit: string;
  readonly desiredState: DesiredState;
  /** Index of the unit's content in `Repertoire.specs`. */
  readonly version: number;
  /**
   * Index of the machine that gets the request. `metadata` changes the metadata of that machine.
   */
  readonly via: number;
  /** Index of the machine that is drained, cordoned or forgotten, or that a unit moves to. */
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
  readonly scenario: Scenario;
  readonly repertoire: Repertoire;
  /** Kinds of faults that are left out. The other faults of the seed stay the same. */
  readonly without: ReadonlySet<FaultKind>;
}

/** Each round begins with this time without faults. The first round submits all units in it. */
const quietStartMs = 15_000;

/** Draws all faults and requests of a run. */
export function drawRounds(random: Random, options: PlanOptions): Round[] {
  const rounds: Round[] = [];
  for (let left = options.minutes * 60_000; left > 0;) {
    const ms = Math.min(left, random.spread(60_000, 600_000));
    rounds.push(drawRound(random, ms, { ...options, isFirst: rounds.length === 0 }));
    left -= ms;
  }
  return rounds;
}

function drawRound(
  random: Random,
  ms: number,
  { machines, repertoire, without, scenario, isFirst }: PlanOptions & { isFirst: boolean },
): Round {
  const weights = drawWeights(random);
  const isDense = scenario === 'sticky' || scenario === 'once';
  if (isDense) for (const kind of stickyFaults) weights[kind] += 40;
  const faultEveryMs = isDense ? 12_000 : random.spread(8_000, 120_000);
  const faults = drawTimes(random, faultEveryMs, ms).map((at): Fault => {
    const kind = random.weighted<FaultKind>(weights);
    return {
      kind,
      at,
      ms: isDense ? random.between(2_000, 30_000) : durationOf(kind, random),
      machine: random.below(machines),
      seed: random.below(0x1_0000_0000),
    };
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
  const weights = { ...faultKinds } as Record<FaultKind, number>;
  for (const kind of Object.keys(weights) as FaultKind[]) {
    weights[kind] *= random.chance(0.3) ? 5 : random.chance(0.4) ? 0 : 1;
  }
  // At least one weight has to be above zero.
  weights.crash += 0.1;
  return weights;
}

/** Draws times with random gaps of `everyMs` on average. */
function drawTimes(random: Random, everyMs: number, endMs: number): number[] {
  const found: number[] = [];
  const gap = (): number => -Math.log(1 - random.next()) * everyMs;
  for (let at = quietStartMs + gap(); at < endMs; at += gap()) found.push(at);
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
  { machines, repertoire, scenario }: Pick<PlanOptions, 'scenario' | 'machines' | 'repertoire'>,
): Operation {
  const units = [...repertoire.specs.keys()];
  return {
    type: random.weighted<Operation['type']>(operationsOf[scenario]),
    at,
    unit: random.pick(units),
    desiredState: random.weighted<DesiredState>({ launched: 8, loaded: 1, inactive: 1 }),
    version: random.below(3),
    via: random.below(machines),
    machine: random.below(machines),
  };
}
