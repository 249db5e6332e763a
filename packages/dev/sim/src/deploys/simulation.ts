import { openFakeRegistry } from '@muster/registry/fake-registry';
import { Random } from '../random.ts';
import type { Outcome, SimulationOptions } from '../run.ts';
import { DeployChecker } from './checker.ts';
import { DeploysRig } from './rig.ts';
import { User } from './user.ts';
import type { RequestOptions } from './user.ts';

/** The requests and the faults of the scenario, with their relative frequencies. */
const requests = { edit: 12, applyAgain: 1, undo: 2, retry: 3, setSecret: 3 };
const faults = { 'leader dies': 3, crash: 1, 'power cut': 1, reboot: 2, 'etcd outage': 2 };

/** A rollout has to end this long after the last request and the last repair. */
const endMs = 180_000;

/** Deploys good and bad folders as musterctl does without options. */
export class DeploysSimulation {
  readonly #options: SimulationOptions;
  readonly #requestOptions: RequestOptions;
  readonly #random: Random;
  readonly #rig: DeploysRig;

  /** @param requestOptions - a test replaces them to plant a defect */
  constructor(
    options: SimulationOptions,
    requestOptions: RequestOptions = { defaults: { overlays: [] } },
  ) {
    this.#options = options;
    this.#requestOptions = requestOptions;
    this.#random = new Random(options.seed);
    this.#rig = new DeploysRig(options.print);
  }

  async run(): Promise<Outcome> {
    const rig = this.#rig;
    const { clock, store } = rig.cluster;
    await rig.cluster.start();
    const observer = openFakeRegistry(store, { machineId: 'checker', clock });
    const checker = new DeployChecker(rig, await observer.units.cluster());
    rig.onStep = () => checker.check();
    const user = new User(rig, checker, this.#random.fork('user'), this.#requestOptions);
    await user.deploy();
    await this.#awaitEnd(checker);
    while (rig.now < this.#options.minutes * 60_000 && rig.violation === null) {
      await this.#round(user, checker);
      await this.#awaitEnd(checker);
    }

    const { violation } = rig;
    const trace = violation === null ? [] : rig.trace.last(60);
    await observer.close();
    await rig.cluster.stop();
    return {
      seed: this.#options.seed,
      violation,
      trace,
      // --shrink cannot leave out the faults of this scenario.
      faults: 0,
      digest: rig.trace.digest(),
      virtualMs: rig.now,
      counts: rig.counts,
    };
  }

  /** A round has a few requests in quick succession. Half of the rounds have no fault, for V4. */
  async #round(user: User, checker: DeployChecker): Promise<void> {
    const rig = this.#rig;
    const random = this.#random;
    const hasFaults = random.chance(0.5);
    for (let left = random.pick([1, 1, 2, 3, 4]); left > 0; left -= 1) {
      await user[random.weighted(requests)]();
      await rig.pass(random.spread(50, 12_000));
      if (!hasFaults) continue;
      this.#repair();
      await this.#cause(random.weighted(faults), checker);
      await rig.pass(random.spread(500, 25_000));
      if (random.chance(0.7)) this.#repair();
    }
    this.#repair();
  }

  async #cause(fault: keyof typeof faults, checker: DeployChecker): Promise<void> {
    const rig = this.#rig;
    if (fault === 'etcd outage') return rig.takeStoreAway(true);
    const leader = rig.up.find(({ id }) => fault === 'leader dies' && id === checker.leader);
    if (leader !== undefined) rig.count('deaths of the leader');
    const machine = leader ?? this.#random.pick(rig.up);
    const isCrash = fault === 'crash' || (fault === 'leader dies' && this.#random.chance(0.5));
    await rig.stop(machine, isCrash ? 'crash' : 'power cut');
    if (fault === 'reboot') rig.start(machine);
  }

  #repair(): void {
    const rig = this.#rig;
    rig.takeStoreAway(false);
    for (const machine of rig.down) rig.start(machine);
  }

  async #awaitEnd(checker: DeployChecker): Promise<void> {
    const rig = this.#rig;
    const deadline = rig.now + endMs;
    do await rig.pass(1_000);
    while (!checker.hasEnded && rig.violation === null && rig.now < deadline);
    if (checker.hasEnded) rig.settled();
    else rig.report('V2', `the rollout does not end: ${checker.rollout?.why}`);
  }
}
