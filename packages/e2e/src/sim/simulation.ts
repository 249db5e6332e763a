import { VirtualClock } from '@muster/core/testing';
import { keyOf, MemoryStore } from '@muster/registry';
import { Checker } from './checks/checker.ts';
import type { Difference } from './checks/can-take.ts';
import { DownUnits } from './checks/down-units.ts';
import { MoveChecker } from './checks/move-checker.ts';
import type { Violation } from './checks/invariants.ts';
import { sendRequest } from './client.ts';
import { injectFault } from './faults/faults.ts';
import { LastRequests } from './checks/last-requests.ts';
import { LossChecker } from './checks/loss-checker.ts';
import type { Scene } from './scene.ts';
import { SimEtcd } from './cluster/etcd.ts';
import { SimMachine } from './cluster/machine.ts';
import { Network } from './cluster/network.ts';
import { drawLosses } from './lost-server.ts';
import { drawRounds } from './plan.ts';
import type { FaultKind, Operation, Round } from './plan.ts';
import { Random } from './random.ts';
import { differences, SettledWrites } from './checks/settled.ts';
import { undrained } from './checks/settled-moves.ts';
import { drawShape } from './shape.ts';
import { drawRepertoire } from './specs.ts';
import type { Repertoire, Scenario } from './specs.ts';
import { Trace } from './trace.ts';
import { FaultHistory } from './faults/fault-history.ts';
import { World } from './world.ts';
import { HomeChecker } from './checks/home-checker.ts';
import { OnceChecker } from './checks/once-checker.ts';
import type { Defect } from './faults/planted.ts';

export interface SimulationOptions {
  readonly seed: number;
  /** Virtual minutes with faults. Settling takes additional time. */
  readonly minutes: number;
  /** Default: `all`. */
  readonly scenario?: Scenario;
  readonly without: ReadonlySet<FaultKind>;
  /** Single faults that are left out, numbered from 0 in the order of drawing. Default: none. */
  readonly skip?: ReadonlySet<number>;
  readonly defect?: Defect;
  /** Gets every line of the trace; null: the trace is not printed. */
  readonly print: ((line: string) => void) | null;
}

/** The result of one seed. */
export interface Outcome {
  readonly seed: number;
  /** null: all invariants held. */
  readonly violation: Violation | null;
  /** The lines of the trace that concern the violation. */
  readonly trace: readonly string[];
  /** Number of faults that were drawn, including those left out by `skip`. */
  readonly faults: number;
  /** Hash of the whole trace. */
  readonly digest: string;
  readonly virtualMs: number;
  readonly counts: Readonly<Record<string, number>>;
}

const prefix = '/muster/';
const leaseCheckMs = 500;
const stepMs = 250;
/** The cluster has to settle within this time after the last fault. */
const settleWithinMs = 120_000;
/** The same if a watch lost events: the registry reads all records again every 5 minutes. */
const settleAfterLossMs = 420_000;
/**
 * Time before the first check: leases of dead processes end, and unanswered writes are repeated.
 */
const firstCheckMs = 40_000;
/** A request that a fault has delayed is carried out or refused within this time. */
const lateRequestMs = 15_000;
/** A settled cluster must not write anything for this time. */
const quietMs = 45_000;

/** Runs one seed. The same seed, minutes and faults give the same trace. */
export async function simulate(options: SimulationOptions): Promise<Outcome> {
  const simulation = new Simulation(options);
  return await simulation.run();
}

class Simulation {
  readonly #options: SimulationOptions;
  readonly #random: Random;
  readonly #clock = new VirtualClock({ turns: 1 });
  readonly #trace: Trace;
  readonly #repertoire: Repertoire;
  readonly #scene: Scene;
  readonly #counts = new Map<string, number>();
  readonly #reverts = new Set<() => void>();
  #drawn = 0;
  readonly #writes: SettledWrites;
  readonly #homes: HomeChecker;
  readonly #once: OnceChecker;
  readonly #requests: LastRequests;

  constructor(options: SimulationOptions) {
    this.#options = options;
    const clock = this.#clock;
    const random = new Random(options.seed);
    const now = (): number => clock.monotonic();
    this.#random = random;
    this.#trace = new Trace(now, options.print);
    const { say } = this.#trace;
    const { ids, servers } = drawShape(random, options.scenario ?? 'all');
    const count = (what: string): void => this.#count(what);
    count(`seeds with ${servers.length} servers`);
    this.#repertoire = drawRepertoire(random.fork('repertoire'), ids, options.scenario);
    const world = new World({ now, repertoire: this.#repertoire, prefix });
    this.#writes = new SettledWrites(world);
    this.#requests = new LastRequests(now, world);
    const faults = new FaultHistory(now);
    const checker = new Checker({ now, world, faults });
    const downUnits = new DownUnits({ now, world, faults }, checker);
    const moveChecker = new MoveChecker({ now, world, faults }, checker, downUnits);
    this.#homes = new HomeChecker({ now, world }, checker);
    this.#once = new OnceChecker(this.#repertoire, checker);
    const store = new MemoryStore({
      clock,
      onCommit: (events, revision, by) => {
        const keys = events.map(keyOf);
        this.#writes.committed(keys);
        const changes = world.commit(events, by);
        for (const { machine, unit, after } of changes) {
          const what = after === null ? 'withdrawn' : `${after.role} ${after.desiredState}`;
          say('store', `@${revision} ${by ?? '-'}: ${machine}/${unit} ${what}`);
        }
        for (const text of world.moves.describeNew()) say('store', `@${revision} ${text}`);
        this.#homes.committed(changes);
        checker.committed(changes, by);
        moveChecker.committed(changes);
        if (by === null) for (const key of keys) checker.recordEnded(key.slice(prefix.length));
      },
    });
    const network = new Network(clock, random.fork('network'));
    const etcd = new SimEtcd({
      servers,
      clock,
      store,
      random: random.fork('etcd'),
      say,
      count,
      onOutage: () => faults.begin('store', 'no-leader'),
    });
    const machines = ids.map((id) => {
      const metadata = { region: random.pick(['eu', 'us']) };
      return new SimMachine({
        id,
        metadata,
        clock,
        store,
        network,
        etcd,
        random: random.fork(id),
        say,
        defect: options.defect,
        observer: {
          ran: ({ id }, unit, text) => this.#once.ran(id, unit, text),
          state: (machine, unit, activeState) => {
            say(machine.id, `${unit} is ${activeState}`);
            this.#homes.stateChanged(machine.id, unit, activeState);
            checker.stateChanged(machine.id, unit, activeState);
          },
          jobRequested: (machine, unit, job) => {
            say(machine.id, `the agent requests a ${job} of ${unit}`);
            checker.jobRequested(machine.id, unit, job);
          },
          checkpointSaved: (machine, note) => checker.checkpointSaved(machine.id, note),
          writeRefused: (process, keys) => {
            if (world.leader === process) return;
            const isLeaders = keys.some((key) => key.startsWith(`${prefix}assignment/`));
            if (isLeaders) this.#count('refused writes of former leaders');
          },
          planDiffered: ({ id }) =>
            checker.report('P1', [id], `${id} leads, and its plan from scratch is a different one`),
        },
      });
    });
    const view = { world, faults, checker, downUnits, machines, etcd, count };
    const losses = new LossChecker({ ...view, now });
    const request = (operation: Operation): void => this.#request(operation);
    this.#scene = { ...view, clock, store, network, losses, say, request };
  }

  async run(): Promise<Outcome> {
    const { machines } = this.#scene;
    this.#endLeases();
    for (const machine of machines) machine.start();
    const draw = this.#options.scenario === 'lost-server' ? drawLosses : drawRounds;
    const rounds = draw(this.#random.fork('rounds'), {
      machines: machines.length,
      minutes: this.#options.minutes,
      repertoire: this.#repertoire,
      scenario: this.#options.scenario ?? 'all',
      without: this.#options.without,
    });
    for (const round of rounds) {
      await this.#round(round);
      if (this.#violation() !== null) break;
    }
    const outcome = this.#outcome();
    for (const machine of machines) machine.process?.kill();
    return outcome;
  }

  async #round(round: Round): Promise<void> {
    const { clock, say } = this.#scene;
    say('sim', `a round of ${Math.round(round.ms / 1000)} s`);
    for (const fault of round.faults) {
      this.#drawn += 1;
      if (this.#options.skip?.has(this.#drawn - 1) === true) continue;
      clock.after(fault.at, () => {
        this.#count(`fault ${fault.kind}`);
        const end = injectFault(fault, this.#scene);
        this.#reverts.add(end);
        clock.after(fault.ms, () => {
          this.#reverts.delete(end);
          end();
        });
      });
    }
    for (const operation of round.operations) {
      clock.after(operation.at, () => this.#request(operation));
    }
    await this.#advance(round.ms);
    if (this.#violation() === null && this.#options.scenario !== 'sticky') await this.#settle();
  }

  #request(operation: Operation): void {
    const { machines, clock, losses, say } = this.#scene;
    losses.requested();
    this.#count(`operation ${operation.type}`);
    if (operation.type === 'restart' || operation.type === 'rolling-restart')
      this.#once.restartRequested(operation.unit);
    void sendRequest(this.#aimed(operation), {
      machines,
      repertoire: this.#repertoire,
      requests: this.#requests,
      clock,
      say,
    });
  }

  /** Only an absent machine can be forgotten, and only through one that is present. */
  #aimed(operation: Operation): Operation {
    if (operation.type !== 'forget') return operation;
    const { machines, world } = this.#scene;
    const arePresent = machines.map(({ id }) => world.absentSince.get(id) === null);
    const [machine, via] = [arePresent.indexOf(false), arePresent.indexOf(true)];
    return machine < 0 || via < 0 ? operation : { ...operation, machine, via };
  }

  /** Reverts all faults, waits until the cluster has settled, and checks that it writes nothing. */
  async #settle(): Promise<void> {
    const { network, machines, world, checker, say } = this.#scene;
    say('sim', 'all faults are reverted');
    for (const end of this.#reverts) end();
    this.#reverts.clear();
    for (const machine of machines) machine.start();
    const within = network.lostEvents > 0 ? settleAfterLossMs : settleWithinMs;
    network.lostEvents = 0;
    if (world.moves.isAnyDraining) {
      const left = (): Promise<Difference[]> => Promise.resolve(undrained(this.#scene));
      if (!(await this.#until(within, left))) return;
    } else await this.#advance(lateRequestMs);
    await this.#uncordonAll(within);
    if (!(await this.#until(within, () => this.#differences()))) return;
    this.#writes.begin();
    await this.#advance(quietMs);
    const written = this.#writes.difference(quietMs);
    if (written === null || this.#violation() !== null) return;
    checker.report(written.invariant, written.about, written.seen);
  }

  /** Waits until there are no differences. @returns false: some are left, and were reported */
  async #until(within: number, differencesNow: () => Promise<Difference[]>): Promise<boolean> {
    const { clock, checker } = this.#scene;
    const until = clock.monotonic() + within;
    await this.#advance(firstCheckMs);
    let found = await differencesNow();
    while (found.length > 0 && clock.monotonic() < until && this.#violation() === null) {
      await this.#advance(2_000);
      found = await differencesNow();
      // A unit that fails on its new machine is then tried on others.
      if (found.length === 0) {
        await this.#advance(firstCheckMs);
        found = await differencesNow();
      }
    }
    const [first] = found;
    if (first === undefined) return true;
    const seen = `${first.seen}, ${within / 1000} s after the last fault (${found.length} differences)`;
    checker.report(first.invariant, first.about, seen);
    return false;
  }

  /** Lets all machines take new units again. A request can fail while a leader is missing. */
  async #uncordonAll(within: number): Promise<void> {
    const { world, machines, clock } = this.#scene;
    const about = { unit: '', desiredState: 'inactive', version: 0, via: 0 } as const;
    const until = clock.monotonic() + within;
    while (world.moves.closed.size > 0 && clock.monotonic() < until) {
      machines.forEach(({ id }, machine) => {
        if (!world.moves.closed.has(id)) return;
        this.#request({ type: 'uncordon', at: clock.monotonic(), machine, ...about });
      });
      await this.#advance(2_000);
    }
  }

  async #differences(): Promise<Difference[]> {
    const { checker } = this.#scene;
    return [...(await differences(this.#scene)), ...this.#requests.differences(checker)];
  }

  async #advance(ms: number): Promise<void> {
    const { clock, losses } = this.#scene;
    const until = clock.monotonic() + ms;
    while (clock.monotonic() < until && this.#violation() === null) {
      await clock.advance(Math.min(stepMs, until - clock.monotonic()));
      losses.check();
    }
  }

  #endLeases(): void {
    const { clock, store, network, etcd } = this.#scene;
    if (!network.isStoreDown && etcd.hasLeader) store.expireOverdue();
    clock.after(leaseCheckMs, () => this.#endLeases());
  }

  #violation(): Violation | null {
    return this.#scene.checker.violations[0] ?? null;
  }

  #count(what: string): void {
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + 1);
  }

  #outcome(): Outcome {
    const { checker, clock, faults } = this.#scene;
    const violation = this.#violation();
    if (violation !== null) {
      this.#trace.say('sim', `violation of ${violation.invariant}: ${violation.seen}`);
      this.#trace.say('sim', `current faults: ${faults.describe()}`);
    }
    return {
      seed: this.#options.seed,
      violation,
      trace: violation === null ? [] : this.#trace.last(40, [...violation.about, 'fault', 'sim ']),
      faults: this.#drawn,
      digest: this.#trace.digest(),
      virtualMs: clock.monotonic(),
      counts: {
        ...Object.fromEntries([...this.#counts].sort(([a], [b]) => (a < b ? -1 : 1))),
        starts: checker.starts,
        moves: checker.moves,
        'new homes by move': this.#homes.counts.move,
        'new homes by forget': this.#homes.counts.forget,
        'runs with Once=yes': this.#once.runs,
        checks: checker.checks,
      },
    };
  }
}
