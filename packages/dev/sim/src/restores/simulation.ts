import { previewRestoreAcceptance } from '@muster/core/acceptance/preview';
import { isRestorePending } from '@muster/core/recovery/restore';
import { keptCopies } from '@muster/core/status/kept-copies';
import type { MemoryMachine } from '../in-memory/cluster.ts';
import type { Invariant, Violation } from '../checks/invariants.ts';
import { Random } from '../random.ts';
import type { Outcome, SimulationOptions } from '../run.ts';
import { Trace } from '../trace.ts';
import { boundUnit, globalUnit, makeRequest, unitNames } from './requests.ts';
import { RestoredCluster } from './restored-cluster.ts';
import type { Backup } from './restored-cluster.ts';

const stepMs = 500;
/** Long enough for a failover, also with `OnPartition=stop`. */
const settleMs = 30_000;
const requestsPerMinute = 30;

/**
 * One seed of the scenario `restores`. Each round makes requests, takes backups in the middle of them,
 * restores one of any round, and brings the machines back before or after the end of the hold.
 */
export class RestoresSimulation {
  readonly #options: SimulationOptions;
  readonly #random: Random;
  readonly #cluster: RestoredCluster;
  readonly #trace: Trace;
  readonly #counts = new Map<string, number>();
  readonly #backups: Backup[] = [];
  /** The machines whose musterd runs. */
  #back: MemoryMachine[];
  #violation: Violation | null = null;
  #highestEpoch = 0;
  /** `#highestEpoch` at the last restore. */
  #oldEpoch = -1;

  constructor(options: SimulationOptions) {
    this.#options = options;
    this.#random = new Random(options.seed);
    this.#cluster = new RestoredCluster(2 + this.#random.below(3));
    this.#trace = new Trace(() => this.#cluster.clock.monotonic(), options.print);
    this.#back = [...this.#cluster.machines];
    for (const machine of this.#back) {
      machine.planChecked = (isRight) => isRight || this.#report('P1', machine.id, 'it differs');
    }
  }

  async run(): Promise<Outcome> {
    const cluster = this.#cluster;
    await cluster.start();
    await cluster.setCredential('key', 'first');
    const rounds = 1 + this.#random.below(2);
    for (let round = 0; round < rounds && this.#violation === null; round += 1) {
      await this.#work();
      await this.#restore();
    }
    if (this.#violation === null) await this.#end();
    await cluster.stop();
    const violation = this.#violation;
    return {
      seed: this.#options.seed,
      violation,
      trace: violation === null ? [] : this.#trace.last(40),
      faults: 0,
      digest: this.#trace.digest(),
      virtualMs: cluster.clock.monotonic(),
      counts: Object.fromEntries(this.#counts),
    };
  }

  async #work(): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    this.#backups.push(cluster.store.backup());
    cluster.onCommit = () => {
      if (random.chance(0.1)) this.#backups.push(cluster.store.backup());
    };
    for (let i = 0; i < this.#options.minutes * requestsPerMinute; i += 1) {
      this.#trace.say('user', await makeRequest(cluster, random));
      await this.#pass(random.between(0, 2_000));
      if (random.chance(0.08)) await this.#failOver(random.pick(cluster.machines));
    }
    cluster.onCommit = () => undefined;
    await this.#pass(12_000);
  }

  /** A machine loses its power, and comes back when its units have moved. */
  async #failOver(machine: MemoryMachine): Promise<void> {
    this.#trace.say(machine.id, 'loses its power');
    machine.reboot();
    await machine.kill(settleMs);
    machine.reboot();
    machine.start();
    await this.#pass(4_000);
  }

  async #restore(): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    const backup = random.pick(this.#backups);
    await cluster.restore(backup);
    this.#trace.say('user', `restores revision ${backup.revision}`);
    this.#oldEpoch = this.#highestEpoch;
    const late = cluster.machines.slice(1).filter(() => random.chance(0.3));
    this.#back = cluster.machines.filter((machine) => !late.includes(machine));
    for (const machine of cluster.machines) if (random.chance(0.1)) machine.reboot();
    const jobs = cluster.watchJobs();
    const before = await this.#copies();
    await cluster.bringBack(this.#back);
    if (random.chance(0.3)) await this.#restartMusterd();
    if (jobs().length > 0) this.#report('K1', 'the hold', jobs().join(', '));
    const preview = previewRestoreAcceptance(await cluster.snapshot());
    for (const { unit, machine, outcome } of preview.copies) {
      this.#trace.say('preview', `${unit} ${machine} ${outcome}`);
      this.#count(`copies: ${outcome}`);
    }
    await cluster.accept(random.between(0, 400));
    if (random.chance(0.5)) await this.#restartMusterd();
    await this.#pass(settleMs, async () => this.#checkCopies(before));
    if (isRestorePending((await cluster.snapshot()).restore))
      this.#report('K4', 'the hold', 'it lasts');
    const mayEnd = new Set([boundUnit, ...preview.rolling]);
    for (const job of jobs()) {
      const [type, unit = ''] = job.split(' ');
      this.#trace.say('job', job);
      if (type !== 'start' && !mayEnd.has(unit)) this.#report('K1', unit, job);
    }
    await this.#bringBackLate(late);
  }

  async #bringBackLate(late: readonly MemoryMachine[]): Promise<void> {
    if (late.length === 0) return;
    const cluster = this.#cluster;
    const jobs = cluster.watchJobs();
    this.#trace.say('user', `brings back ${late.map(({ id }) => id).join(', ')}`);
    await cluster.bringBack(late);
    this.#back = [...cluster.machines];
    await this.#pass(10_000);
    const { units } = await cluster.snapshot();
    for (const job of jobs()) {
      const [type, unit = ''] = job.split(' ');
      this.#trace.say('job', job);
      if (type !== 'start' && !units.has(unit)) this.#report('K1', unit, job);
      if (type === 'stop') this.#count('copies that a late machine has stopped');
    }
  }

  /** Ends the musterd of a machine for a moment, preferably the leader's. */
  async #restartMusterd(): Promise<void> {
    const leader = (await this.#cluster.machine(1).registry.leader())?.machine;
    const machine = this.#back.find(({ id }) => id === leader) ?? this.#random.pick(this.#back);
    this.#trace.say(machine.id, 'restarts musterd');
    await machine.kill(2_000);
    machine.start();
    await this.#pass(2_000);
  }

  /** Lets the backup win everywhere. The machines then have to run what the cluster wants. */
  async #end(): Promise<void> {
    const cluster = this.#cluster;
    await cluster.replace(...unitNames);
    await this.#pass(settleMs);
    const snapshot = await cluster.snapshot();
    for (const { unit, machine } of keptCopies(snapshot))
      this.#report('K4', unit, `it is kept on ${machine}`);
    for (const name of unitNames) {
      const unit = snapshot.units.get(name);
      const all = name === globalUnit ? cluster.machines.length : 1;
      const up = await cluster.where(name);
      const hashes = await Promise.all(
        up.map(async (number) => (await cluster.machine(number).systemd.files()).get(name)),
      );
      const isRight = up.length === (unit?.desiredState === 'launched' ? all : 0);
      if (!isRight || hashes.some((hash) => hash !== unit?.hash))
        this.#report('K4', name, `it is ${unit?.desiredState}, and up on [${up.join(', ')}]`);
    }
    const { writes } = cluster.store;
    await this.#pass(5_000);
    if (cluster.store.writes !== writes) this.#report('R1', 'etcd', 'it was written to');
  }

  /** Returns unit → on how many machines that are back it is up. */
  async #copies(): Promise<ReadonlyMap<string, number>> {
    const counts = new Map<string, number>();
    for (const machine of this.#back)
      for (const unit of await machine.up()) counts.set(unit, (counts.get(unit) ?? 0) + 1);
    return counts;
  }

  async #checkCopies(before: ReadonlyMap<string, number>): Promise<void> {
    for (const [unit, count] of await this.#copies()) {
      if (unit !== globalUnit && count > Math.max(1, before.get(unit) ?? 0))
        this.#report('K2', unit, `${unit} is up on ${count} machines`);
    }
  }

  async #pass(ms: number, check?: () => Promise<void>): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) {
      await this.#cluster.clock.advance(Math.min(left, stepMs));
      await this.#checkEpochs();
      await check?.();
    }
  }

  async #checkEpochs(): Promise<void> {
    const up = await this.#cluster.where(boundUnit);
    if (up.length > 1) this.#report('I1', boundUnit, `it is up on ${up.join(', ')}`);
    for (const number of up) {
      const epoch = this.#cluster.machine(number).systemd.epochOf(boundUnit) ?? 0;
      if (epoch <= this.#oldEpoch) this.#report('K3', boundUnit, `${this.#oldEpoch} → ${epoch}`);
      this.#highestEpoch = Math.max(this.#highestEpoch, epoch);
    }
  }

  #count(what: string): void {
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + 1);
  }

  #report(invariant: Invariant, about: string, seen: string): void {
    const at = this.#cluster.clock.monotonic();
    this.#violation ??= { invariant, about: [about], seen, at };
  }
}
