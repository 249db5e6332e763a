import { CommandFailedError, escapeControls, messageOf } from '@muster/core';
import type { DataOperationState, DesiredState } from '@muster/core';
import { ContactLostError } from './host.ts';
import type { DataOperationHost, DataSteps } from './host.ts';
import { timeStamp } from './state.ts';

/** Each attempt of a restore may set another full copy of the data aside. */
const maxAttempts = 5;

export interface LockedMachine<Step extends string> {
  readonly hostname: string;
  readonly steps: DataSteps;
  run(
    step: Step,
    args: readonly string[],
    signal?: AbortSignal,
    onOutput?: (text: string) => void,
  ): Promise<string>;
}

/** The base class of moves and restores. It handles the machines' locks, retries and failures. */
export abstract class DataProcedure<Step extends string> {
  protected readonly host: DataOperationHost;
  readonly #locked = new Map<string, { machine: LockedMachine<Step>; unlock: () => void }>();

  constructor(host: DataOperationHost) {
    this.host = host;
  }

  /** Continues from the stored phase until the units are launched with their new data. */
  protected abstract advance(): Promise<void>;

  /** Undoes what can be undone after a failure. @returns whether nothing is left unfinished */
  protected abstract revert(): Promise<boolean>;

  protected get state(): DataOperationState {
    return this.host.state();
  }

  /**
   * Carries out the operation, and does not wait for the launched units. The caller has to `unlock`.
   * @param prepare - runs before each try
   * @throws the cause of a failure. The phase is `over` if the operation has been undone.
   */
  async run(prepare?: () => Promise<void>): Promise<void> {
    try {
      if (this.state.phase === 'reverting') throw new CommandFailedError(this.state.error);
      await this.#retrying(async () => {
        this.host.canceled.throwIfAborted();
        await prepare?.();
        await this.advance();
      });
    } catch (error) {
      await this.host.save({ error: messageOf(error) });
      if (await this.revert()) await this.host.save({ phase: 'over' });
      throw error;
    }
    await this.host.save({ phase: 'over', error: undefined });
  }

  async lockAll(): Promise<void> {
    const { from, to } = this.state;
    if (from !== undefined) await this.machine(from);
    await this.machine(to);
  }

  unlock(): void {
    for (const { unlock } of this.#locked.values()) unlock();
    this.#locked.clear();
  }

  /** Takes the machine's lock at the first call. */
  protected async machine(id: string): Promise<LockedMachine<Step>> {
    const known = this.#locked.get(id);
    if (known !== undefined) return known.machine;
    const { host, state } = this;
    const place = await host.helperOn(id);
    // Each attempt of a restore needs new names for the data that it sets aside.
    const stamp = state.kind === 'move' ? state.id : timeStamp(host.clock.now());
    const steps = host.steps(place, state.kind, stamp);
    const machine: LockedMachine<Step> = {
      hostname: escapeControls(place.hostname),
      steps,
      run: async (...call) => {
        await host.assertInCharge();
        return steps.run(...call);
      },
    };
    this.#locked.set(id, { machine, unlock: await steps.lock() });
    return machine;
  }

  protected async countAttempt(): Promise<void> {
    const { kind, attempts } = this.state;
    if (attempts >= maxAttempts)
      throw new CommandFailedError(`the ${kind} was interrupted ${attempts} times`);
    await this.host.save({ attempts: attempts + 1 });
  }

  /** Passes the point after which the operation cannot be canceled. */
  protected async beginSwitch(changes: Partial<DataOperationState> = {}): Promise<void> {
    this.host.canceled.throwIfAborted();
    await this.host.save({ ...changes, phase: 'switching' });
  }

  /** Runs a step that removes work directories on the new machine. Its failure is only a warning. */
  protected async cleanUp(step: Step): Promise<void> {
    const { to, paths } = this.state;
    if (paths.length === 0) return;
    try {
      await this.#retrying(async () => (await this.machine(to)).run(step, paths));
    } catch (error) {
      const copy = `an unused copy of ${paths.join(', ')} may stay on ${this.host.hostnameOf(to)}`;
      const what = step === 'discard' ? copy : 'the work directories are not removed';
      await this.host.say(`warning: ${what}: ${messageOf(error)}`);
    }
  }

  /** Sets the desired state of the units that still exist. @returns the etcd revision of the write */
  protected async writeState(
    units: readonly string[],
    desiredState: DesiredState,
  ): Promise<number> {
    const { cluster } = this.host;
    const stored = await Promise.all(units.map((name) => cluster.unit(name)));
    const requests = units.flatMap((name, index) => {
      const before = stored[index]?.desiredState;
      // A write would create an instance again that somebody has destroyed.
      if (before === undefined) return [];
      const stop = desiredState === 'loaded' && before !== 'inactive';
      return { name, desiredState, ...(stop && { stop }) };
    });
    return requests.length === 0 ? 0 : cluster.writeUnits(requests);
  }

  /** Like `writeState`, but it also waits for the units. */
  protected async reachState(units: readonly string[], state: DesiredState): Promise<number> {
    const revision = await this.writeState(units, state);
    if (units.length > 0) await this.host.cluster.awaitUnits(units, state, revision);
    return revision;
  }

  protected async stopRuns(units: readonly string[], machine: string): Promise<void> {
    await this.host.assertInCharge();
    const stops = await Promise.all(units.map((unit) => this.host.cluster.stopRuns(unit, machine)));
    const [failed] = stops.flatMap((each) => each.failed);
    if (failed !== undefined)
      throw new ContactLostError(escapeControls(`cannot stop the runs: ${failed.reason}`));
  }

  async #retrying(work: () => Promise<unknown>): Promise<void> {
    for (;;) {
      try {
        await work();
        return;
      } catch (error) {
        if (!(await this.host.shouldRetry(error))) throw error;
        this.unlock();
      }
    }
  }
}
