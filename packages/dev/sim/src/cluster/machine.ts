import type { Agent } from '@muster/agent/agent';
import type { ShutdownWaitResult } from '@muster/agent/outages/machine-shutdown';
import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { Prober } from '@muster/core/interfaces/prober';
import type { Metadata } from '@muster/core/model/machine';
import type { Log } from '@muster/core/runtime/log';
import type { VirtualClock } from '@muster/core/testing/virtual-clock';
import {
  MemoryAssignmentStore,
  MemoryIdentityStore,
  MemoryLeaseStore,
} from '@muster/registry/fake-registry';
import type { MemoryStore } from '@muster/registry/memory/memory-store';
import { openRegistryOn } from '@muster/registry/registry';
import type { Registry } from '@muster/registry/registry';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import { MemoryPortStore } from '@muster/systemd/fake/fake-ports';
import { MemoryCheckpointStore } from '@muster/systemd/fake/memory-checkpoint-store';
import type { PerBootOsState } from '@muster/updates/os-state-reporter';
import { runMusterd } from '../in-memory/musterd.ts';
import type { MusterdParts } from '../in-memory/musterd.ts';
import { connect } from './connect.ts';
import type { SimEtcd } from './etcd.ts';
import { FlakyBus } from './flaky-bus.ts';
import type { Network } from './network.ts';
import { clockOf, ofProcess, SimProcess } from './process.ts';
import { runSystemPart } from './system-part.ts';
import type { Random } from '../random.ts';
import type { Say } from '../trace.ts';
import { withDefect } from '../faults/planted.ts';
import type { Defect } from '../faults/planted.ts';

/** Gets what really happens on a machine, whatever musterd reports. */
interface MachineObserver {
  readonly state: (machine: SimMachine, unit: string, activeState: string) => void;
  readonly ran: (machine: SimMachine, unit: string, text: string) => void;
  readonly jobRequested: (machine: SimMachine, unit: string, job: string) => void;
  readonly checkpointSaved: (machine: SimMachine, note: UnitCheckpoint) => void;
  /** The comparison of a process's transaction failed. */
  readonly writeRefused: (process: string, keys: readonly string[]) => void;
  /** The leader's incremental plan differed from a plan from scratch. null: they are not compared. */
  readonly planDiffered: ((machine: SimMachine) => void) | null;
  /** musterd asks for a reboot. null: it does not manage the machine's system. */
  readonly rebootRequested: ((machine: SimMachine) => void) | null;
}

export interface SimMachineOptions {
  readonly id: string;
  readonly metadata: Metadata;
  readonly clock: VirtualClock;
  readonly store: MemoryStore;
  readonly network: Network;
  readonly etcd: SimEtcd;
  readonly random: Random;
  readonly say: Say;
  readonly prober: Prober;
  readonly observer: MachineObserver;
  readonly defect?: Defect | undefined;
  /** Adds to the parts of each musterd. The signal aborts when that is to stop, or has died. */
  readonly extend?: (parts: MusterdParts, process: SimProcess, ended: AbortSignal) => MusterdParts;
}

interface Running {
  readonly process: SimProcess;
  readonly registry: Registry;
  readonly stop: AbortController;
  readonly done: Promise<ShutdownWaitResult>;
}

/** The default of `machine.ttl`, with which `runMusterd` registers. */
export const machineTtlMs = 8_000;
/** After a graceful stop of musterd, the machine's records stay in etcd for this long. */
const awaySeconds = 600;
/** systemd's TimeoutStopSec for musterd. */
const stopLimitMs = 20_000;
/** A machine that shuts down is off after this time, even if some units still run. */
const shutdownLimitMs = 130_000;
const checkEveryMs = 100;

/** A simulated machine. Its systemd, its disk and its member of etcd outlive the musterd that runs on it. */
export class SimMachine {
  readonly id: string;
  readonly systemd: FakeSystemd;
  readonly bus: FlakyBus;
  readonly #options: SimMachineOptions;
  readonly #knownStore = new MemoryIdentityStore();
  readonly #leaseStore = new MemoryLeaseStore();
  readonly #portStore = new MemoryPortStore();
  readonly #assignments = new MemoryAssignmentStore();
  readonly #bootNotes: { saved: PerBootOsState | null } = { saved: null };
  #duplicateMachine: { bootId: string | null } = { bootId: null };
  #checkpoints: MemoryCheckpointStore;
  #boot = 1;
  #run = 0;
  #running: Running | null = null;
  #isPowered = true;
  /** null: the machine is not shutting down. */
  #shutdown: { readonly isSoft: boolean; bootsAgain: boolean } | null = null;

  constructor(options: SimMachineOptions) {
    const { id, clock, observer, random } = options;
    this.#options = options;
    this.id = id;
    this.systemd = new FakeSystemd(clock, {
      state: (unit, activeState) => observer.state(this, unit, activeState),
      ran: (unit, text) => observer.ran(this, unit, text),
      asked: ({ unit, type }) => observer.jobRequested(this, unit, type),
    });
    this.bus = new FlakyBus(clock, random.fork('bus'));
    this.#checkpoints = new MemoryCheckpointStore(this.bootId);
  }

  get bootId(): string {
    return `${this.id}-boot-${this.#boot}`;
  }

  get metadata(): Metadata {
    return this.#options.metadata;
  }

  get isPowered(): boolean {
    return this.#isPowered;
  }

  get process(): SimProcess | null {
    return this.#running?.process ?? null;
  }

  /** null: musterd does not run. */
  get registry(): Registry | null {
    return this.#running?.registry ?? null;
  }

  /** Since when musterd counts etcd as reachable. null: it does not. */
  get standing(): { readonly contactSince: number | null } {
    return { contactSince: this.registry?.contact.unbrokenSince() ?? null };
  }

  /** Returns the units that have a checkpoint in this boot. */
  async checkpointedUnits(): Promise<readonly string[]> {
    return [...(await this.#checkpoints.load()).keys()];
  }

  /** Starts musterd, if the machine is on and musterd does not run yet. */
  start(): void {
    const { id, clock, store, network, etcd, random, say, observer, defect } = this.#options;
    if (this.#running !== null || !this.#isPowered || this.#shutdown !== null) return;
    this.#run += 1;
    const name = `${id}.${this.#run}`;
    const process = new SimProcess(name, () => this.#onEnd(process));
    const ownClock = clockOf(process, clock);
    const log = logOf(say, process);
    const registry = openRegistryOn(
      connect({
        machine: id,
        process,
        store: store.connect(name),
        clock,
        network,
        etcd,
        random,
        ownClock,
        log,
        onRefused: (keys) => observer.writeRefused(name, keys),
      }),
      {
        prefix: '/muster',
        machineId: id,
        clock: ownClock,
        log,
        knownStore: ofProcess(process, this.#knownStore),
        machineTtlMs,
      },
    );
    const checkpoints = ofProcess(process, this.#checkpoints, {
      onCall: (method, args) => {
        if (method === 'save') observer.checkpointSaved(this, args[0] as UnitCheckpoint);
      },
    });
    const stop = new AbortController();
    const systemd = ofProcess(process, this.systemd, {
      wrapCall: this.bus.wrapCall,
      synchronous: ['needsReload'],
    });
    const { planDiffered, rebootRequested } = observer;
    const onAgent = ({ leaving: clients }: Agent): void => {
      if (rebootRequested === null) return;
      const machine = { id, bootId: this.bootId, isServer: etcd.isServer(id) };
      const reboot = () => process.call(() => Promise.resolve(rebootRequested(this)));
      const notes = this.#bootNotes;
      const own = { machine, registry, systemd, clients, notes, reboot, clock: ownClock, log };
      void runSystemPart(own, stop.signal);
    };
    const parts: MusterdParts = {
      registry,
      systemd,
      prober: ofProcess(process, this.#options.prober),
      onAgent,
      checkpoints,
      leaseStore: ofProcess(process, this.#leaseStore),
      portStore: ofProcess(process, this.#portStore),
      assignments: ofProcess(process, this.#assignments),
      duplicateMachine: this.#duplicateMachine,
      clock: ownClock,
      log,
      alterCampaign: (campaign) => (defect === undefined ? campaign : withDefect(campaign, defect)),
      ...(planDiffered && {
        planChecked: (isRight) => {
          if (!isRight) planDiffered(this);
        },
      }),
      machine: {
        id,
        bootId: this.bootId,
        address: `10.0.0.${id.slice(1)}`,
        metadata: this.#options.metadata,
      },
    };
    const extended = this.#options.extend?.(parts, process, stop.signal) ?? parts;
    const done = runMusterd(extended, stop.signal);
    this.#running = { process, registry, stop, done };
    say(id, `musterd starts as ${name} in boot ${this.#boot}`);
  }

  /** Stops musterd gracefully, and kills it after `limitMs`. */
  stop(limitMs = stopLimitMs): void {
    const { id, clock, say } = this.#options;
    const running = this.#running;
    if (running === null) return;
    const { process } = running;
    say(id, 'musterd has to stop');
    running.stop.abort();
    clock.after(limitMs, () => process.kill());
    void this.#finishStop(running);
  }

  /**
   * `systemctl poweroff`: systemd stops all units, and musterd waits for them.
   * @param isSoft - `systemctl soft-reboot`: all processes end, but the kernel and /run stay
   * @param onOff - called when no process runs any more
   */
  shutDown({ isSoft, onOff }: { readonly isSoft: boolean; readonly onOff: () => void }): void {
    const { id, clock, etcd, say } = this.#options;
    if (!this.#isPowered || this.#shutdown !== null) return;
    say(id, isSoft ? 'soft reboot' : 'shuts down');
    const shutdown = { isSoft, bootsAgain: isSoft };
    this.#shutdown = shutdown;
    this.systemd.shutdown();
    this.stop(shutdownLimitMs);
    const until = clock.monotonic() + shutdownLimitMs;
    const check = async (): Promise<void> => {
      if (this.#shutdown !== shutdown) return;
      const units = await this.systemd.listUnits().catch(() => null);
      const isUp = units?.some(({ activeState }) => !['inactive', 'failed'].includes(activeState));
      const isOver = this.#running === null && isUp === false;
      if (!isOver && clock.monotonic() < until)
        return clock.after(checkEveryMs, () => void check());
      etcd.shutDown(id);
      if (isSoft) this.#rebootSoftly();
      else this.powerOff();
      onOff();
      if (shutdown.bootsAgain) this.powerOn();
    };
    void check();
  }

  /** /run stays, but musterd treats a soft reboot as a new boot: see `Machine.bootId`. */
  #rebootSoftly(): void {
    this.#shutdown = null;
    this.#running?.process.kill();
    this.systemd.reboot(true);
    this.#boot += 1;
    this.#checkpoints = new MemoryCheckpointStore(this.bootId);
    this.#options.etcd.boot(this.id);
    this.start();
  }

  /** Cuts the power: all processes end, and /run is lost. */
  powerOff(): void {
    const { id, etcd, say } = this.#options;
    this.#shutdown = null;
    if (!this.#isPowered) return;
    say(id, 'loses its power');
    this.#isPowered = false;
    this.#running?.process.kill();
    etcd.powerOff(id);
    this.systemd.reboot();
    this.#boot += 1;
    this.#checkpoints = new MemoryCheckpointStore(this.bootId);
    this.#duplicateMachine = { bootId: null };
  }

  /** Boots the machine. If it is still shutting down, it boots afterwards. */
  powerOn(): void {
    if (this.#shutdown !== null) this.#shutdown.bootsAgain = true;
    if (this.#isPowered) return;
    this.#options.say(this.id, 'boots');
    this.#isPowered = true;
    this.#options.etcd.boot(this.id);
    this.start();
  }

  async #finishStop({ process, registry, done }: Running): Promise<void> {
    const end = await done;
    if (end === 'cancelled' && registry.agent.session() !== null) {
      await registry.presence.park(awaySeconds).catch(() => undefined);
    }
    await registry.close();
    process.kill();
  }

  #onEnd(process: SimProcess): void {
    const { id, network, say } = this.#options;
    const running = this.#running;
    if (running?.process !== process) return;
    this.#running = null;
    // The process is dead already. Without this, listeners on its signals would keep it in memory.
    running.stop.abort();
    void running.registry.close();
    network.breakWatches(id, 'its process is gone');
    say(id, `${process.name} is gone`);
  }
}

function logOf(say: Say, process: SimProcess): Log {
  const logAt =
    (level: string) =>
    (fields: object, message: string): void => {
      if (!process.isDead) say(process.name, `${level}${message} ${show(fields)}`);
    };
  return { debug: () => undefined, info: logAt(''), warn: logAt('! '), error: logAt('!! ') };
}

function show(fields: object): string {
  return Object.entries(fields)
    .filter(([key]) => key !== 'lease')
    .map(([key, value]) => `${key}=${showValue(value)}`)
    .join(' ');
}

function showValue(value: unknown): string {
  if (value instanceof Error) return JSON.stringify(value.message);
  return typeof value === 'string' ? value : JSON.stringify(value);
}
