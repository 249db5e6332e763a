import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { FakeProber } from '@muster/systemd/fake/fake-prober';
import type { Violation } from '../checks/invariants.ts';
import { SimEtcd } from '../cluster/etcd.ts';
import { SimMachine } from '../cluster/machine.ts';
import { Network } from '../cluster/network.ts';
import { Random } from '../random.ts';
import type { Revert } from '../scene.ts';
import type { Outcome, SimulationOptions } from '../run.ts';
import { Trace } from '../trace.ts';
import { BundleChecker } from './checker.ts';
import { fates, FilesClient } from './client.ts';
import type { Request } from './client.ts';
import { Disk } from './disk.ts';
import { Ending } from './ending.ts';
import type { Lack } from './ending.ts';
import { offlineStartMs, BundleFaults, bundleFaults } from './faults.ts';
import { peersOf } from './peers.ts';
import { Records } from './records.ts';
import { allBundles, releases } from './releases.ts';
import type { FilesScene } from './scene.ts';
import { dayMs, hourMs, minuteMs, SkippingClock } from './skipping-clock.ts';

const stepMs = 250;
/** How long the cluster gets for each state that it has to reach without faults. */
const limitMs = 10 * minuteMs;
/** In one of so many seeds the only fault is the loss of a replica right after an apply. */
const replicaLossEvery = 8;
const requestTypes = { apply: 8, undo: 2, destroy: 2, start: 3, remove: 2 } as const;
/** Each is a little longer than one of muster's waits. */
const skipsMs = [11 * minuteMs, hourMs + minuteMs, dayMs + minuteMs, dayMs + minuteMs];
const nothing = (): void => undefined;

/** One seed of the scenario `files`. */
export class FilesSimulation {
  readonly #options: SimulationOptions;
  readonly #random: Random;
  readonly #trace: Trace;
  readonly #scene: FilesScene;
  readonly #faults: BundleFaults;
  readonly #client: FilesClient;
  readonly #counts = new Map<string, number>();
  readonly #reverts = new Set<Revert>();
  #violation: Violation | null = null;
  #drawn = 0;

  constructor(options: SimulationOptions) {
    const clock = new VirtualClock({ turns: 1 });
    const random = new Random(options.seed);
    this.#options = options;
    this.#random = random;
    this.#trace = new Trace(() => clock.monotonic(), options.print);
    const { say } = this.#trace;
    const count = (what: string): void =>
      void this.#counts.set(what, (this.#counts.get(what) ?? 0) + 1);
    const size = random.pick(this.#losesReplica ? [3, 4, 4] : [2, 3, 4, 4, 4, 5]);
    const ids = Array.from({ length: size }, (_, i) => `m${i + 1}`);
    const servers = size > 3 && random.chance(0.4) ? ids.slice(0, 3) : null;
    const store = new MemoryStore({ clock, onCommit: (events) => checker.committed(events) });
    const network = new Network(clock, random.fork('network'));
    const days = new SkippingClock(clock);
    const disks: Disk[] = [];
    const report: FilesScene['report'] = (invariant, about, seen) => {
      this.#violation ??= { invariant, about, seen, at: clock.monotonic() };
    };
    const common = { clock, store, network, say };
    this.#scene = { ...common, days, records: new Records(), disks, servers, count, report };
    const checker = new BundleChecker(this.#scene);
    const etcd = new SimEtcd({ ...common, servers: [], random, count, onOutage: () => nothing });
    const wire = { clock, random: random.fork('wire'), disks, count };
    for (const id of ids) {
      const observer = {
        ran: (_: unknown, unit: string, text: string) => checker.ran(disk, unit, text),
        state: (_: unknown, unit: string, state: string) => say(id, `${unit} is ${state}`),
        jobRequested: (_: unknown, unit: string, job: string) =>
          checker.jobRequested(disk, unit, job),
        checkpointSaved: nothing,
        writeRefused: nothing,
        planDiffered: null,
        rebootRequested: null,
      };
      const prober = new FakeProber(() => disk.machine.systemd, clock);
      const own = { id, metadata: {}, etcd, random: random.fork(id), prober };
      const disk: Disk = new Disk({
        clock: days,
        diskBytes: 1 + random.below(9),
        servers,
        peers: (process) => peersOf(wire, process),
        onRemoved: (digest) => checker.removed(disk, digest),
        machine: (extend) => new SimMachine({ ...common, ...own, observer, extend }),
      });
      disks.push(disk);
    }
    this.#faults = new BundleFaults(this.#scene, checker);
    this.#client = new FilesClient(this.#scene, random.chance(0.3));
  }

  async run(): Promise<Outcome> {
    const { disks, clock, say } = this.#scene;
    this.#endLeases();
    for (const { machine } of disks) machine.start();
    await this.#advance(stepMs);
    await (this.#losesReplica ? this.#loseReplica() : this.#disturb());
    await this.#end();
    const violation = this.#violation;
    if (violation !== null) say('sim', `violation of ${violation.invariant}: ${violation.seen}`);
    const outcome = {
      seed: this.#options.seed,
      violation,
      trace: violation === null ? [] : this.#trace.last(40, [...violation.about, 'fault', 'sim ']),
      faults: this.#drawn,
      digest: this.#trace.digest(),
      virtualMs: clock.monotonic(),
      counts: Object.fromEntries(this.#counts),
    };
    for (const { machine } of disks) machine.process?.kill();
    return outcome;
  }

  get #losesReplica(): boolean {
    return this.#options.seed % replicaLossEvery === 0;
  }

  get #survivors(): Disk[] {
    return this.#scene.disks.filter((disk) => !this.#faults.destroyed.has(disk));
  }

  /** Requests, faults and skips of time come at random, and then all faults are reverted. */
  async #disturb(): Promise<void> {
    const { clock, disks, say } = this.#scene;
    const ms = this.#options.minutes * minuteMs;
    const every = (label: string, meanMs: number, act: (random: Random) => void): void => {
      const times = this.#random.fork(label);
      for (let at = 0; at < ms; at += times.between(0, 2 * meanMs)) {
        const random = new Random(times.below(2 ** 32));
        clock.after(at, () => act(random));
      }
    };
    every('requests', 1_200, (random) => {
      const type = clock.monotonic() === stepMs ? 'apply' : random.weighted(requestTypes);
      void this.#client.send(this.#request(random, { type, fate: random.weighted(fates) }));
    });
    every('skips', 600, (random) => this.#skip(random.pick(skipsMs)));
    every('faults', this.#random.pick([1_200, 2_500, 5_000]), (random) => {
      if (clock.monotonic() === stepMs || this.#options.skip?.has(this.#drawn++) === true) return;
      const kind = random.weighted(bundleFaults);
      const revert = this.#faults.inject(kind, random.pick(disks), random);
      this.#reverts.add(revert);
      const lastsMs =
        kind === 'boot without etcd' ? offlineStartMs + 1 : random.spread(500, 12_000);
      clock.after(lastsMs, () => {
        if (this.#reverts.delete(revert)) revert();
      });
    });
    await this.#advance(ms);
    say('sim', 'all faults are reverted');
    for (const revert of this.#reverts) revert();
    this.#reverts.clear();
  }

  async #loseReplica(): Promise<void> {
    const { records, disks, say, count } = this.#scene;
    const random = this.#random.fork('loss');
    const [first, second] = [random.below(2), 2 + random.below(3)].map((n) => releases[n]);
    const ending = (): Ending => new Ending(this.#scene, this.#survivors);
    await this.#reach(() => ending().copies());
    if (first !== undefined && random.chance(0.5)) {
      await this.#succeed({ type: 'apply', release: first });
      await this.#reach(() => ending().rollout());
    }
    const destroy = (): void => {
      const replica = random.pick(disks.filter(({ id }) => records.bundleReplicas.includes(id)));
      say('fault', `the keeper ${replica.id} is destroyed`);
      count('keepers destroyed right after an apply');
      this.#faults.destroy(replica);
    };
    await this.#succeed({ type: 'apply', ...(second && { release: second }) }, destroy);
    await this.#advance(1_000);
    await this.#reach(() => ending().rollout());
  }

  /** Without faults, the cluster has to repair what it can, and then to remove what is not needed. */
  async #end(): Promise<void> {
    const { records, count } = this.#scene;
    const random = this.#random.fork('end');
    const ending = new Ending(this.#scene, this.#survivors);
    const weekMs = 7 * dayMs;
    // The first skip of each round drops absent replicas, and the second has the stores read.
    await this.#reach(() => ending.units(true) ?? ending.copies(), [11 * minuteMs, weekMs]);
    const lost = () =>
      allBundles.filter(
        ({ digest }) => records.namedBundles().has(digest) && !ending.survives(digest),
      );
    if (lost().length > 0) count('seeds in which all copies of a tree were lost');
    const sendLost = (): void => {
      const request = this.#request(random, {});
      const { registry } = request.via.machine;
      if (registry === null) return;
      for (const bundle of lost())
        void this.#client.upload(registry, bundle, request).catch(nothing);
    };
    const anyLost = (): Lack | null =>
      lost().length === 0
        ? null
        : {
            invariant: 'T6',
            about: ['client'],
            seen: 'sending a lost tree again does not repair it',
          };
    await this.#reach(
      () => anyLost() ?? ending.units(false) ?? ending.copies(),
      [weekMs],
      sendLost,
    );
    if (random.chance(0.5)) {
      await this.#succeed({ type: 'remove' });
      if (records.has('project/shop')) await this.#succeed({ type: 'destroy' });
    }
    await this.#reach(
      () => ending.garbage() ?? ending.units(false) ?? ending.copies(),
      [dayMs + minuteMs],
    );
  }

  /** Repeats a request until it succeeds. */
  async #succeed(fields: Partial<Request>, then = nothing): Promise<void> {
    const { records } = this.#scene;
    const random = this.#random.fork(`${fields.type}`);
    let isDone = false;
    const send = (): void =>
      void this.#client.send(this.#request(random, fields)).then((isOk) => {
        if (isOk && !isDone) then();
        isDone ||= isOk || (fields.type === 'destroy' && !records.has('project/shop'));
      });
    const seen = `${fields.type} keeps failing`;
    await this.#reach(
      () => (isDone ? null : { invariant: 'T7', about: ['client'], seen }),
      [],
      send,
    );
  }

  /**
   * Lets time pass until nothing is lacking, and reports what still is at the limit.
   * @param skips - are made in turn, at first after each step and later less often
   * @param act - is called as often as a skip is due
   */
  async #reach(
    lack: () => Lack | null,
    skips: readonly number[] = [],
    act = nothing,
  ): Promise<void> {
    const { clock, report } = this.#scene;
    const began = clock.monotonic();
    for (let round = 0; this.#violation === null; round += 1) {
      const found = lack();
      const waitedMs = clock.monotonic() - began;
      if (found === null) return;
      if (waitedMs > limitMs) return report(found.invariant, found.about, found.seen);
      // A crash that a fault has planned may come late.
      for (const { machine } of this.#survivors) machine.start();
      const skipMs = skips[round % skips.length];
      if (skipMs !== undefined && found.invariant !== 'T7') this.#skip(skipMs);
      act();
      await this.#advance(stepMs * Math.ceil((1 + waitedMs) / 2_000));
    }
  }

  #request(random: Random, fields: Partial<Request>): Request {
    const drawn = { release: random.pick(releases), via: random.pick(this.#survivors) };
    return { type: 'apply', fate: 'completes', random, ...drawn, ...fields };
  }

  #skip(ms: number): void {
    this.#scene.say('time', `${Math.round(ms / minuteMs)} minutes pass`);
    this.#scene.days.skip(ms);
  }

  async #advance(ms: number): Promise<void> {
    for (let left = ms; left > 0 && this.#violation === null; left -= 1_000)
      await this.#scene.clock.advance(Math.min(left, 1_000));
  }

  #endLeases(): void {
    const { clock, store, network } = this.#scene;
    if (!network.isStoreDown) store.expireOverdue();
    clock.after(500, () => this.#endLeases());
  }
}
