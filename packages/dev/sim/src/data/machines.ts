import type { DataMachines } from '@muster/control/data/machines';
import type { Clock } from '@muster/core/runtime/clock';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { ContactLostError, LockRefusedError } from '@muster/data/operations/host';
import type { DataScript, DataSteps } from '@muster/data/operations/host';
import type { MemoryMachine } from '../in-memory/cluster.ts';
import type { Random } from '../random.ts';
import type { Say } from '../trace.ts';
import { dataUnit, Disk } from './disk.ts';
import type { Repository } from './repository.ts';

/** A machine with its disk, and with the lock that moves and restores take. */
export class DataMachine {
  readonly machine: MemoryMachine;
  readonly disk = new Disk();
  /** Changes when musterd ends, which breaks its connections. Null while it does not run. */
  process: object | null = {};
  lockHolder: { readonly isConnected: boolean } | null = null;
  isUnitRunning = false;

  constructor(machine: MemoryMachine) {
    this.machine = machine;
  }
}

/** What is wrong with the data of the current operation, or with their new machine. */
export type Flaw = 'load fails' | 'start fails' | 'start fails after a write';

export interface DataWorld {
  readonly clock: Clock;
  readonly random: Random;
  readonly say: Say;
  readonly method: 'dump' | 'stopped';
  readonly machines: readonly DataMachine[];
  readonly repository: Repository;
  flaw: Flaw | null;
}

interface Connection {
  readonly to: DataMachine;
  readonly script: DataScript;
  readonly id: string;
  readonly signal: AbortSignal;
}

/** Runs steps on a `Disk`. A step whose connection breaks may or may not have taken effect. */
class SimulatedSteps implements DataSteps {
  readonly #world: DataWorld;
  readonly #connection: Connection;
  readonly #process: object | null;

  constructor(world: DataWorld, connection: Connection) {
    this.#world = world;
    this.#connection = connection;
    this.#process = connection.to.process;
  }

  get isConnected(): boolean {
    const { to, signal } = this.#connection;
    return to.process !== null && to.process === this.#process && !signal.aborted;
  }

  async lock(): Promise<() => void> {
    const { to } = this.#connection;
    await this.#takeTime();
    if (to.lockHolder?.isConnected) throw new LockRefusedError('another operation is under way');
    to.lockHolder = this;
    return () => {
      if (to.lockHolder === this) to.lockHolder = null;
    };
  }

  async run(step: string, args: readonly string[], signal?: AbortSignal): Promise<string> {
    const { to, script } = this.#connection;
    const action = this.#actions()[step];
    if (action === undefined) throw new Error(`the simulation lacks the step ${step}`);
    await this.#takeTime(signal);
    this.#world.say(to.machine.id, `${script}: ${step}`);
    const output = await action(args);
    await this.#takeTime(signal);
    return typeof output === 'string' ? output : '';
  }

  async copyTo(target: this, _path: string, { signal }: { signal: AbortSignal }): Promise<void> {
    const [from, to] = [this.#connection.to, target.#connection.to];
    await target.#takeTime(signal);
    to.disk.beginCopy();
    await this.#takeTime(signal);
    const { live } = from.disk;
    const copy = live && { ...live, isComplete: live.isComplete && !from.isUnitRunning };
    await target.#takeTime(signal);
    to.disk.staged = copy;
  }

  #actions(): Record<string, (args: readonly string[]) => unknown> {
    const { to, script, id } = this.#connection;
    const { method, repository, clock } = this.#world;
    const { systemd } = to.machine;
    const release = (): void => {
      to.disk.isGuarded = false;
      systemd.script(dataUnit, { isConditionMet: true });
    };
    const shared = { release, 'list-crashed': () => (to.isUnitRunning ? '' : dataUnit) };
    if (script === 'command') return { '/bin/load': () => this.#loadDump() };
    if (script === 'move') return { ...to.disk.moveSteps(id), ...shared };
    const dataOf = (snapshot: string) => ({
      rows: repository.rowsOf(snapshot),
      isComplete: method !== 'dump',
      writtenAt: Math.floor(clock.now()),
    });
    return {
      ...to.disk.restoreSteps(id, dataOf),
      snapshots: () => repository.listing(),
      guard: async () => {
        to.disk.isGuarded = true;
        systemd.script(dataUnit, { isConditionMet: false });
        if (to.isUnitRunning) systemd.stopByHost(dataUnit);
        while (to.isUnitRunning) await this.#takeTime();
      },
      ...shared,
    };
  }

  #loadDump(): string {
    if (this.#world.flaw === 'load fails') throw new CommandFailedError('the dump does not load');
    return this.#connection.to.disk.loadDump();
  }

  async #takeTime(canceled?: AbortSignal): Promise<void> {
    const { clock, random } = this.#world;
    await clock.sleep(random.spread(20, 400), this.#connection.signal);
    canceled?.throwIfAborted();
    if (!this.isConnected)
      throw new ContactLostError(`${this.#connection.to.machine.id} does not answer`);
  }
}

export function simulatedDataMachines(world: DataWorld): DataMachines {
  return {
    stopRuns: () => Promise.resolve({ stopped: [], failed: [] }),
    steps: (place, script, id, signal) => {
      const to = world.machines.find(({ machine }) => machine.id === place.machine);
      if (to === undefined) throw new Error(`there is no machine ${place.machine}`);
      return new SimulatedSteps(world, { to, script, id, signal });
    },
  };
}
