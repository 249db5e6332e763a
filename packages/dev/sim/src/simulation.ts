import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { eventKey } from '@muster/registry/store/store';
import { ChangeCheckers } from './changes/change-checkers.ts';
import { Directory } from './changes/directory.ts';
import { followFailure } from './changes/follow-ups.ts';
import { Programs } from './changes/programs.ts';
import { drawShop } from './changes/shop.ts';
import type { Shop } from './changes/shop.ts';
import { Checker } from './checks/checker.ts';
import { DownUnits } from './checks/down-units.ts';
import { MoveChecker } from './checks/move-checker.ts';
import type { Violation } from './checks/invariants.ts';
import { sendRequest } from './client.ts';
import { injectFault } from './faults/faults.ts';
import { DataSimulation } from './data/simulation.ts';
import { RestoresSimulation } from './restores/simulation.ts';
import { RoutesSimulation } from './routes/simulation.ts';
import { FilesSimulation } from './files/simulation.ts';
import { LastRequests } from './checks/last-requests.ts';
import { LossChecker } from './checks/loss-checker.ts';
import type { Scene } from './scene.ts';
import { SimEtcd } from './cluster/etcd.ts';
import { SimMachine } from './cluster/machine.ts';
import { Network } from './cluster/network.ts';
import { DeploysSimulation } from './deploys/simulation.ts';
import { drawLosses } from './lost-server.ts';
import { drawRounds } from './plan.ts';
import type { Operation, Round } from './plan.ts';
import { Random } from './random.ts';
import { SettledWrites } from './checks/settled.ts';
import { Settling } from './settling.ts';
import { drawShape } from './shape.ts';
import { drawRepertoire, firstRouteOnlySeed } from './specs.ts';
import type { Repertoire, Scenario } from './specs.ts';
import { StatefulSimulation } from './stateful/simulation.ts';
import { TimersSimulation } from './timers/simulation.ts';
import { Trace } from './trace.ts';
import { FaultHistory } from './faults/fault-history.ts';
import { World } from './world.ts';
import type { Assignment } from './world.ts';
import { PinChecker } from './checks/pin-checker.ts';
import { OnceChecker } from './checks/once-checker.ts';
import type { Outcome, SimulationOptions } from './run.ts';

/** Settling takes longer than all the rest of a seed of `changes`, so only one of so many does it. */
const thoroughEvery = 50;
const prefix = '/muster/';
const leaseCheckMs = 500;
const stepMs = 250;
const rebootMs = 2_000;

/** Runs one seed. The same seed, minutes and faults give the same trace. */
export async function simulate(options: SimulationOptions): Promise<Outcome> {
  const { scenario = 'all' } = options;
  if (scenario === 'deploys') return await new DeploysSimulation(options).run();
  if (scenario === 'data') return await new DataSimulation(options).run();
  if (scenario === 'stateful') return await new StatefulSimulation(options).run();
  if (scenario === 'timers') return await new TimersSimulation(options).run();
  if (scenario === 'restores') return await new RestoresSimulation(options).run();
  if (scenario === 'routes' || scenario === 'blue-green' || scenario === 'rollouts')
    return await new RoutesSimulation(options).run();
  const simulation =
    scenario === 'files' ? new FilesSimulation(options) : new Simulation({ ...options, scenario });
  return await simulation.run();
}

function describe(world: World, unit: string, assignment: Assignment): string {
  const { role, desiredState, hash, restartOf } = assignment;
  const version = world.specsOf(unit).findIndex((spec) => spec.hash === hash);
  return `${role} ${desiredState} v${version}${restartOf === null ? '' : ', restarted for its check'}`;
}

type CommonOptions = SimulationOptions & {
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
};

class Simulation {
  readonly #options: CommonOptions;
  readonly #random: Random;
  readonly #clock = new VirtualClock({ turns: 1 });
  readonly #trace: Trace;
  /** The units outside of the shop. */
  readonly #others: Repertoire;
  readonly #shop: Shop;
  readonly #repertoire: Repertoire;
  readonly #directory: Directory;
  /** The cluster has to settle after each round, and each plan is compared with one from scratch. */
  readonly #isThorough: boolean;
  readonly #changes: ChangeCheckers;
  readonly #scene: Scene;
  readonly #counts = new Map<string, number>();
  readonly #reverts = new Set<() => void>();
  #drawn = 0;
  readonly #writes: SettledWrites;
  readonly #pins: PinChecker;
  readonly #once: OnceChecker;
  readonly #requests: LastRequests;

  constructor(options: CommonOptions) {
    this.#options = options;
    const clock = this.#clock;
    const random = new Random(options.seed);
    const now = (): number => clock.monotonic();
    this.#random = random;
    this.#trace = new Trace(now, options.print);
    const { say } = this.#trace;
    const { ids, servers } = drawShape(random, options.scenario);
    const count = (what: string): void => this.#count(what);
    count(`seeds with ${servers.length} servers`);
    const others = drawRepertoire(random.fork('repertoire'), ids, options.scenario);
    const hasRouteOnly = options.seed >= firstRouteOnlySeed;
    const shop = drawShop(random.fork('shop'), options.scenario, hasRouteOnly);
    this.#others = others;
    this.#shop = shop;
    this.#directory = new Directory(shop);
    this.#repertoire = {
      groups: [...others.groups, ...shop.groups],
      specs: new Map([...others.specs, ...shop.specs]),
    };
    this.#isThorough = options.scenario !== 'changes' || options.seed % thoroughEvery === 0;
    const world = new World({ now, repertoire: this.#repertoire, prefix });
    this.#writes = new SettledWrites(world);
    this.#requests = new LastRequests(now, world);
    const faults = new FaultHistory(now);
    const checker = new Checker({ now, world, faults });
    const downUnits = new DownUnits({ now, world, faults }, checker);
    const moveChecker = new MoveChecker({ now, world, faults }, checker, downUnits);
    this.#pins = new PinChecker({ now, world }, checker);
    this.#once = new OnceChecker(this.#repertoire, checker);
    this.#changes = new ChangeCheckers({ now, world, faults, shop, downUnits }, checker, count);
    const followUps = { shop, random: random.fork('follow-ups'), without: options.without };
    this.#changes.failures.onStored = ({ unit, code }) => {
      count(`failures stored: ${code}`);
      followFailure(this.#scene, unit, followUps);
    };
    const programs = new Programs({
      clock,
      random: random.fork('programs'),
      repertoire: this.#repertoire,
      runs: checker.runs,
    });
    const store = new MemoryStore({
      clock,
      onCommit: (events, revision, by) => {
        const keys = events.map(eventKey);
        this.#writes.committed(keys);
        const changes = world.commit(events, by);
        for (const { machine, unit, after } of changes) {
          const what = after === null ? 'withdrawn' : describe(world, unit, after);
          say('store', `@${revision} ${by ?? '-'}: ${machine}/${unit} ${what}`);
        }
        for (const text of world.moves.describeNew()) say('store', `@${revision} ${text}`);
        for (const text of world.changes.takeNews()) say('store', `@${revision} ${text}`);
        this.#pins.committed(changes);
        checker.committed(changes, by);
        moveChecker.committed(changes);
        this.#changes.committed(changes);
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
        prober: programs.proberOf(id),
        defect: options.defect,
        observer: {
          ran: (machine, unit, text) => {
            this.#once.ran(machine.id, unit, text);
            programs.ran(machine, unit, text);
          },
          state: (machine, unit, activeState) => {
            say(machine.id, `${unit} is ${activeState}`);
            this.#pins.stateChanged(machine.id, unit, activeState);
            checker.stateChanged(machine.id, unit, activeState);
          },
          jobRequested: (machine, unit, job) => {
            say(machine.id, `the agent requests a ${job} of ${unit}`);
            if (job !== 'start') this.#changes.names.stopping(machine.id, unit);
            checker.jobRequested(machine.id, unit, job);
          },
          checkpointSaved: (machine, note) => checker.checkpointSaved(machine.id, note),
          writeRefused: (process, keys) => {
            if (world.leader === process) return;
            const isLeaders = keys.some((key) => key.startsWith(`${prefix}assignment/`));
            if (isLeaders) this.#count('refused writes of former leaders');
          },
          planDiffered: this.#isThorough
            ? ({ id }) =>
                checker.report(
                  'P1',
                  [id],
                  `${id} leads, and its plan from scratch is a different one`,
                )
            : null,
          rebootRequested: shop.families.length === 0 ? null : (machine) => this.#reboot(machine),
        },
      });
    });
    const view = { world, faults, checker, downUnits, machines, etcd, count };
    const losses = new LossChecker({ ...view, now });
    const request = (operation: Operation): void => this.#request(operation);
    this.#scene = { ...view, clock, store, network, programs, losses, say, request };
  }

  async run(): Promise<Outcome> {
    const { machines } = this.#scene;
    this.#endLeases();
    for (const machine of machines) machine.start();
    const draw = this.#options.scenario === 'lost-server' ? drawLosses : drawRounds;
    const rounds = draw(this.#random.fork('rounds'), {
      machines: machines.length,
      minutes: this.#options.minutes,
      repertoire: this.#others,
      shop: this.#shop,
      scenario: this.#options.scenario,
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
    const { clock, programs, say } = this.#scene;
    say('sim', `a round of ${Math.round(round.ms / 1000)} s`);
    programs.areCalm = false;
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
    const settles = this.#isThorough && this.#options.scenario !== 'sticky';
    if (this.#violation() !== null || !settles) return;
    say('sim', 'all faults are reverted');
    programs.areCalm = true;
    for (const end of this.#reverts) end();
    this.#reverts.clear();
    for (const machine of this.#scene.machines) machine.start();
    const advance = (ms: number): Promise<void> => this.#advance(ms);
    await new Settling(this.#scene, {
      writes: this.#writes,
      requests: this.#requests,
      advance,
    }).settle();
  }

  /** To the checkers, a reboot that muster makes is the same fault as one by hand. */
  #reboot(machine: SimMachine): void {
    const { checker, machines, clock } = this.#scene;
    this.#count('reboots by muster');
    for (const unit of checker.up.get(machine.id)?.keys() ?? [])
      this.#changes.names.stopping(machine.id, unit);
    const fault = { at: 0, ms: rebootMs, machine: machines.indexOf(machine), seed: 0 };
    clock.after(rebootMs, injectFault({ kind: 'reboot', ...fault }, this.#scene));
  }

  #request(operation: Operation): void {
    const { machines, clock, losses, say, count } = this.#scene;
    losses.requested();
    this.#count(`operation ${operation.type}`);
    if (operation.type === 'restart' || operation.type === 'rolling-restart')
      this.#once.restartRequested(operation.unit);
    if (operation.type === 'retry') this.#changes.failures.retryRequested();
    if (operation.type === 'destroy')
      this.#changes.revisions.destroyRequested(this.#directory.nameOf(operation.unit));
    void sendRequest(this.#aimed(operation), {
      machines,
      repertoire: this.#repertoire,
      directory: this.#directory,
      requests: this.#requests,
      clock,
      say,
      count,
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

  async #advance(ms: number): Promise<void> {
    const { clock, losses } = this.#scene;
    const until = clock.monotonic() + ms;
    while (clock.monotonic() < until && this.#violation() === null) {
      await clock.advance(Math.min(stepMs, until - clock.monotonic()));
      losses.check();
      this.#changes.names.checkListings();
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
        'new homes by move': this.#pins.counts.move,
        'new homes by forget': this.#pins.counts.forget,
        'runs with Once=yes': this.#once.runs,
        checks: checker.checks,
      },
    };
  }
}
