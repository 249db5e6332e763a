import { applyProject } from '@muster/control/projects/apply-project';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { mergeTimerHistory } from '@muster/core/unit-facts/timer-history';
import { openFakeRegistry, silentLog } from '@muster/registry/fake-registry';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import type { MemoryMachine } from '../in-memory/cluster.ts';
import { requestForMachine } from '../machine-requests.ts';
import { Random } from '../random.ts';
import type { Outcome, SimulationOptions } from '../run.ts';
import { StatefulRig } from '../stateful/rig.ts';
import type { ViewDefect } from '../stateful/rig.ts';
import { DueTimes } from './due-times.ts';
import type { MachineEvent } from './due-times.ts';

/** The events of the scenario, with their relative frequencies. */
const events = { cut: 8, 'power cut': 4, crash: 4, reboot: 3, etcd: 4, drain: 5, rebalance: 2 };

const timers = [
  { stem: 'often', calendar: '*:*:0/10', periodMs: 10_000 },
  { stem: 'minutely', calendar: '*:0/1', periodMs: 60_000 },
  { stem: 'rare', calendar: '*:0/30', periodMs: 1_800_000 },
];

/** Runs calendar timers with default options, while one machine after the other is lost or drained. */
export class TimersSimulation {
  readonly #options: SimulationOptions;
  readonly #random: Random;
  readonly #rig: StatefulRig;
  readonly #due = new Map(timers.map(({ stem, periodMs }) => [stem, new DueTimes(periodMs)]));
  readonly #losses: MachineEvent[] = [];

  constructor(options: SimulationOptions, defect: ViewDefect = (same) => same) {
    this.#options = options;
    this.#random = new Random(options.seed);
    this.#rig = new StatefulRig(options.print, defect);
    for (const machine of this.#rig.cluster.machines) this.#equip(machine);
  }

  async run(): Promise<Outcome> {
    const [rig, random] = [this.#rig, this.#random];
    const { clock } = rig.cluster;
    // The rare timer is due within the first minutes.
    clock.setWallClock(-Math.floor(random.spread(30_000, 150_000)));
    await rig.cluster.start();
    const observer = await this.#observeReports();
    await this.#deploy();
    const from = clock.now();
    if (random.chance(0.1)) await this.#takeEtcdAway(random.spread(14 * 60_000, 20 * 60_000));
    const end = clock.monotonic() + this.#options.minutes * 60_000;
    while (clock.monotonic() < end) {
      await rig.pass(random.spread(5_000, 20_000));
      await this.#cause(random.weighted(events));
    }
    const until = clock.now();
    await rig.pass(30_000);
    this.#judge(from, until);

    const { violation, counts } = rig;
    const trace = violation === null ? [] : rig.trace.last(60);
    await observer.close();
    await rig.cluster.stop();
    const digest = rig.trace.digest();
    const { seed } = this.#options;
    // --shrink cannot leave out the faults of this scenario.
    return { seed, violation, trace, faults: 0, digest, virtualMs: clock.monotonic(), counts };
  }

  #equip(machine: MemoryMachine): void {
    const { cluster, trace } = this.#rig;
    machine.systemd = new FakeSystemd(cluster.clock, {
      asked: () => undefined,
      ran: (unit) => {
        trace.say(machine.id, `${unit} starts`);
        const run = { machine: machine.id, at: cluster.clock.now() };
        this.#due.get(unit.replace('.service', ''))?.runs.push(run);
      },
      state: () => undefined,
    });
    machine.systemd.timers.enable();
  }

  /** Collects the missed runs that the API would show. */
  async #observeReports(): Promise<{ close(): Promise<void> }> {
    const { store, clock } = this.#rig.cluster;
    const registry = openFakeRegistry(store, { machineId: 'observer', clock, log: silentLog() });
    const view = await registry.units.cluster();
    view.onChange(() => {
      try {
        for (const [stem, due] of this.#due) {
          const missed = mergeTimerHistory(view.snapshot(), `${stem}.timer`, clock.now())?.missed;
          if (missed !== undefined) due.missed.set(missed.until, missed);
        }
      } catch (error) {
        if (!(error instanceof StoreUnavailableError)) throw error;
      }
    });
    return registry;
  }

  async #deploy(): Promise<void> {
    const units = timers.flatMap(({ stem, calendar }) => [
      {
        name: `${stem}.service`,
        file: '[Service]\nType=oneshot\nExecStart=/bin/true\n',
        desiredState: 'loaded' as const,
      },
      {
        name: `${stem}.timer`,
        file: `[Timer]\nOnCalendar=${calendar}\n[X-Fleet]\nMachineOf=${stem}.service\n`,
        desiredState: 'launched' as const,
      },
    ]);
    const request = { units, prune: true, most: 100, adopt: true, reset: true };
    if (!(await this.#rig.ask('apply', 'jobs', applyProject(this.#writer(), 'jobs', request))))
      throw new Error('the apply is refused');
    await this.#rig.pass(5_000);
  }

  async #cause(event: keyof typeof events): Promise<void> {
    const rig = this.#rig;
    const machine = this.#random.pick(rig.up);
    const ms = this.#random.spread(1_000, 60_000);
    if (event === 'etcd') return this.#takeEtcdAway(ms);
    if (event === 'drain' || event === 'rebalance') {
      const target = { unit: '', machine: machine.id };
      await rig.ask(event, machine.id, requestForMachine(event, this.#writer(), target));
      await rig.pass(ms / 4);
      await rig.ask('uncordon', machine.id, requestForMachine('uncordon', this.#writer(), target));
      return;
    }
    this.#losses.push({ machine: machine.id, at: rig.cluster.clock.now() });
    if (event === 'cut') return this.#cut(machine, ms);
    await rig.stop(machine, event === 'crash' ? 'crash' : 'power cut');
    if (event !== 'reboot') await rig.pass(ms);
    rig.start(machine);
  }

  async #cut({ id }: MemoryMachine, ms: number): Promise<void> {
    const rig = this.#rig;
    rig.trace.say('fault', `${id} is cut off for ${Math.round(ms)} ms`);
    rig.count('fault cut');
    rig.cluster.store.outage(true, id);
    await rig.pass(ms);
    rig.cluster.store.outage(false, id);
  }

  async #takeEtcdAway(ms: number): Promise<void> {
    const rig = this.#rig;
    rig.trace.say('fault', `etcd is down for ${Math.round(ms)} ms`);
    rig.count('fault etcd');
    rig.cluster.takeStoreAway(true);
    await rig.cluster.clock.advance(ms);
    rig.cluster.takeStoreAway(false);
  }

  #judge(from: number, until: number): void {
    const rig = this.#rig;
    const { clock } = rig.cluster;
    for (const [stem, due] of this.#due) {
      for (const [time, verdict] of due.judge(from, until, this.#losses)) {
        rig.count(`due time: ${verdict}`);
        if (!verdict.startsWith('Q1')) continue;
        const at = clock.monotonic() - (clock.now() - time);
        rig.violation ??= { invariant: 'Q1', about: [`${stem}.timer`], seen: verdict.slice(4), at };
      }
    }
  }

  #writer() {
    return this.#rig.writer(this.#random.pick(this.#rig.up));
  }
}
