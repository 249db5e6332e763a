import { Random } from '../random.ts';
import type { Outcome, SimulationOptions } from '../run.ts';
import { StatefulRig } from './rig.ts';
import type { ViewDefect } from './rig.ts';
import { User } from './user.ts';

/** The events of the scenario, with their relative frequencies. */
const events = {
  edit: 24,
  drain: 2,
  'forced-drain': 1,
  uncordon: 8,
  rebalance: 1,
  reboot: 3,
  'power cut': 3,
  crash: 1,
  return: 6,
  forget: 4,
  restore: 3,
};

/** Edits, drains and loses units that have data, mostly without `Sticky=yes`. */
export class StatefulSimulation {
  readonly #options: SimulationOptions;
  readonly #random: Random;
  readonly #rig: StatefulRig;
  readonly #user: User;

  constructor(options: SimulationOptions, defect: ViewDefect = (same) => same) {
    this.#options = options;
    this.#random = new Random(options.seed);
    this.#rig = new StatefulRig(options.print, defect);
    this.#user = new User(this.#rig, this.#random.fork('user'));
  }

  async run(): Promise<Outcome> {
    const rig = this.#rig;
    const { clock } = rig.cluster;
    await rig.cluster.start();
    await this.#user.deploy();
    while (clock.monotonic() < this.#options.minutes * 60_000 && rig.violation === null) {
      await rig.pass(this.#random.spread(50, 15_000));
      await this.#cause(this.#random.weighted(events));
    }
    for (const machine of rig.down) rig.start(machine);
    if (rig.violation === null) await rig.pass(15_000);

    const { violation } = rig;
    const trace = violation === null ? [] : rig.trace.last(60);
    await rig.cluster.stop();
    return {
      seed: this.#options.seed,
      violation,
      trace,
      // --shrink cannot leave out the faults of this scenario.
      faults: 0,
      digest: rig.trace.digest(),
      virtualMs: clock.monotonic(),
      counts: rig.counts,
    };
  }

  /** At most one machine is down at a time, so that its units can fail over. */
  async #cause(event: keyof typeof events): Promise<void> {
    const rig = this.#rig;
    const [down] = rig.down;
    switch (event) {
      case 'edit':
        return this.#user.edit();
      case 'restore':
        return this.#user.restoreEmpty();
      case 'forget':
        return down && this.#user.forget(down.id);
      case 'return':
        return down && rig.start(down);
      case 'reboot':
      case 'power cut':
      case 'crash': {
        if (down !== undefined) return;
        const machine = this.#random.pick(rig.up);
        await rig.stop(machine, event === 'crash' ? 'crash' : 'power cut');
        if (event === 'reboot') rig.start(machine);
        return;
      }
      case 'drain':
      case 'forced-drain':
      case 'uncordon':
      case 'rebalance':
        return this.#user.maintain(event);
    }
  }
}
