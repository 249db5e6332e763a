/*
 * How a move with data (`move.ts`) or a restore of data (`restore.ts`) survives interruptions.
 *
 * Both are procedures that store each phase before they do its work, and can continue from any
 * stored phase. The leader normally runs them, with the state in `data-operation/<unit>`. The
 * phases, which `dataOperationPhases` defines, follow each other like this:
 *
 *     move:     copying -> stopped -> switching -> starting -> over
 *     restore:  copying ------------> switching -> starting -> over
 *
 * A move copies while the units run, stops them, copies the rest and verifies it. It then switches
 * by changing the pin, and returns to `stopped` if the pin has not changed. A restore downloads
 * while the units run, and switches by stopping them and renaming directories.
 *
 * A lost contact with a machine is retried from the stored phase, for as long as the host allows.
 * Any other failure leads to `revert`, which returns the units to their old data in the phase
 * `reverting`, or leaves them on the new data if going back could lose writes. If it can do
 * neither, the phase stays as it is, and the user continues by repeating the command.
 *
 * These rules must always hold:
 *
 * - The old data are renamed, but never deleted.
 * - Once `starting` is stored, the data are not copied or downloaded again, because the units may
 *   have written to them.
 * - An operation goes back by itself only with proof that no unit has written to the new data.
 *   Either their fingerprints are unchanged after the units have stopped (`assertUnwritten`), or
 *   the records show that the units were never launched. `data undo` and `data use-copy` need no
 *   proof, because the user has agreed to give up those writes.
 * - A cancellation and the step to `switching` are writes of the same record, so only one of the
 *   two succeeds.
 * - Only one task works on an operation. A leader's task first writes its claim into the record,
 *   and its writes compare the record's revision (`control/src/data/claimed-operation.ts`). On the
 *   machines, a lock that ends with its connection keeps out the steps of a former leader.
 * - A write of the record with an unknown result ends the task, and a new one reads the record.
 * - A record from before a restore of etcd is abandoned. Its operation may have ended since that
 *   backup, and continuing it would replace newer data.
 */

import { dataOperationCommand } from '@muster/core/model/data-operation';
import type { DataOperationState } from '@muster/core/model/data-operation';
import type { DesiredState } from '@muster/core/model/unit';
import { isTriggerUnit } from '@muster/core/options/companions';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { messageOf } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { ContactLostError, StartFailedError } from './host.ts';
import type { DataOperationHost, DataSteps } from './host.ts';
import { timeStamp } from './state.ts';

/** Each attempt of a restore may set another full copy of the data aside. */
const maxAttempts = 5;

/** The steps of start-check.sh, which both scripts have. */
type SharedStep = 'fingerprint' | 'list-crashed' | 'log';

class StoppedByUserError extends CommandFailedError {}

export const linesOf = (output: string): string[] => output.match(/.+/g) ?? [];

export interface LockedMachine<Step extends string> {
  readonly hostname: string;
  readonly steps: DataSteps;
  run(
    step: Step | SharedStep,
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

  /** Continues from the stored phase until the units run with their new data. */
  protected abstract advance(): Promise<void>;

  /** Undoes what can be undone after a failure. @returns whether nothing is left unfinished */
  protected abstract revert(failure: unknown): Promise<boolean>;

  protected get state(): DataOperationState {
    return this.host.state();
  }

  /**
   * Carries out the operation. The caller has to `unlock`.
   * @param prepare - runs before each try
   * @throws the cause of a failure. The phase is `over` unless a user has to finish the operation.
   */
  async run(prepare?: () => Promise<void>): Promise<void> {
    try {
      const { phase, error, isUndo } = this.state;
      if (phase === 'reverting' && !isUndo) throw new CommandFailedError(error);
      if (error !== undefined) await this.host.save({ error: undefined });

      await this.retrying(async () => {
        this.host.canceled.throwIfAborted();
        await prepare?.();
        await this.advance();
      });
    } catch (failure) {
      await this.host.save({ error: messageOf(failure) });
      if (failure instanceof StoppedByUserError) await this.#leaveToUser();
      else if (await this.revert(failure)) await this.host.save({ phase: 'over' });

      const { error = messageOf(failure) } = this.state;
      throw error === messageOf(failure) ? failure : new CommandFailedError(error);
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
    const copy = `an unused copy of ${paths.join(', ')} may stay on ${this.host.hostnameOf(to)}`;
    await this.orWarn(
      step === 'discard' ? copy : 'the work directories are not removed',
      async () => (await this.machine(to)).run(step, paths),
    );
  }

  protected async orWarn(warning: string, work: () => Promise<unknown>): Promise<void> {
    try {
      await this.retrying(work);
    } catch (error) {
      await this.host.say(`warning: ${warning}: ${messageOf(error)}`);
    }
  }

  /** Adds a line to the stored error, which tells the user what has become of the units. */
  protected async addToError(line: string): Promise<void> {
    const { error = '' } = this.state;
    if (!error.includes(line)) await this.host.save({ error: `${error}\n${line}` });
  }

  /** Launches the units except the timers, whose missed runs would begin before the others are up. */
  protected async launchServices(): Promise<void> {
    await this.writeState(this.#launchedServices(), 'launched');
  }

  /**
   * Waits for the units of `launchServices`, and then launches the timers.
   * @throws {StartFailedError} with the unit's last log lines
   */
  protected async finishStart(machine: string): Promise<void> {
    const { host } = this;
    const services = this.#launchedServices();
    const launchedAt = host.clock.now();

    // The start may take long, or need a unit whose data another operation brings to this machine.
    this.unlock();
    const failed = this.state.skipsStartCheck ? undefined : await host.awaitStart?.(services);
    if (failed === null) await this.#confirmStart(machine, services);
    if (!failed || failed.isStopped) {
      const timers = this.state.launched.filter((unit) => !services.includes(unit));
      await this.writeState(timers, 'launched');
    }
    if (!failed) return;

    const headline = `${failed.unit} has not come up on ${host.hostnameOf(machine)}: ${failed.why}`;
    const log = await this.#readLog(failed.unit, machine, launchedAt).catch(() => []);
    const message = [headline, ...log.map((line) => `  ${line}`)].join('\n');
    throw failed.isStopped ? new StoppedByUserError(message) : new StartFailedError(message);
  }

  /** Leaves the units launched after a failed start, so that a repair needs no further command. */
  protected async keepLaunched(): Promise<void> {
    await this.writeState(this.state.launched, 'launched');
    await this.host.save({ hasStartFailed: true });
  }

  /** Returns the value for `fingerprints`. If they cannot be taken, only the way back is lost. */
  protected async takeFingerprints(directories: readonly string[]): Promise<string[] | undefined> {
    if (this.state.original === undefined) return undefined;

    const target = await this.machine(this.state.to);
    return target.run('fingerprint', directories).then(linesOf, (error: unknown) => {
      if (error instanceof ContactLostError || !(error instanceof CommandFailedError)) throw error;
      return undefined;
    });
  }

  /**
   * Throws unless the new data are as they were before the units were launched. This is the only
   * proof that going back loses nothing, because a program may confirm a write before it fails, and
   * before systemd or a health check takes it for started.
   */
  protected async assertUnwritten(): Promise<void> {
    const { fingerprints: before = [] } = this.state;
    const directories = before.map((line) => line.slice(line.indexOf(' ') + 1));
    if (before.length === 0) throw new CommandFailedError('the new data may have been written to');

    const now = await this.takeFingerprints(directories);
    if (now?.join() !== before.join())
      throw new CommandFailedError('the new data have been written to');
  }

  /** Stops the units and their runs on a machine. @returns the etcd revision of the stop */
  protected async stopUnits(machine: string): Promise<number> {
    const { units } = this.state;
    // Sockets and timers stop first, or they could start their services again.
    await this.reachState(units.filter(isTriggerUnit), 'loaded');
    const revision = await this.reachState(units, 'loaded');
    await this.stopRuns(units, machine);
    return revision;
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

  protected async retrying(work: () => Promise<unknown>): Promise<void> {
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

  async #leaveToUser(): Promise<void> {
    const { unit, from, original, isUndo } = this.state;
    if (from !== undefined) {
      const command = dataOperationCommand(this.state, this.host.hostnameOf(from));
      await this.addToError(`To move it back with its data: ${command}`);
    } else if (original !== undefined && !isUndo)
      await this.addToError(`To return to the old data: musterctl data undo ${unit}`);

    await this.host.save({ phase: 'over', hasStartFailed: true });
  }

  #launchedServices(): string[] {
    return this.state.launched.filter((unit) => !unit.endsWith('.timer'));
  }

  /**
   * Asks the machine itself whether the units are still up. If it has lost power or its connection
   * to etcd, their states stay `active` until its lease ends, which can be after `MinReadySec=`.
   * @throws {ContactLostError} so that the start is judged again once the states are current
   */
  async #confirmStart(machine: string, services: readonly string[]): Promise<void> {
    if (services.length === 0) return;

    const { host, state } = this;
    const steps = host.steps(await host.helperOn(machine), state.kind, state.id);
    const [crashed] = linesOf(await steps.run('list-crashed', services));
    if (crashed !== undefined)
      throw new ContactLostError(
        `${host.hostnameOf(machine)} does not report that ${crashed} has crashed`,
      );
  }

  /** Takes no lock, because it changes nothing. */
  async #readLog(unit: string, machine: string, since: number): Promise<string[]> {
    const { host, state } = this;
    const steps = host.steps(await host.helperOn(machine), state.kind, state.id);
    const seconds = Math.ceil((host.clock.now() - since) / 1000) + 1;
    return linesOf(await steps.run('log', [unit, `${seconds}`]));
  }
}
