import { existsSync, rmSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import type { InvocationResult } from '@muster/core/interfaces/systemd';
import { backoffMs } from '@muster/core/runtime/backoff';
import { serializeUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import type { CheckCommandOptions } from '../commands/check-commands.ts';
import { isNoSuchUnit } from '../dbus/bus-errors.ts';
import { asString } from '../dbus/dbus-values.ts';
import { ManagerCalls } from '../dbus/manager-calls.ts';
import { UnitListDecoder } from '../dbus/unit-rows.ts';
import {
  readInvocationResult,
  serviceInterface,
  toProcessExit,
  unitInterface,
} from '../dbus/unit-run.ts';
import { defaultBusAddress, defaultUnitDirectory } from '../files/locations.ts';
import { replaceFile } from '../files/replace-file.ts';

export interface ExecDependencies extends CheckCommandOptions {
  readonly units: ExecSystemdClient;
}

/** A unit's progress. It is `waiting` if a job is queued, and `exited` if it remains active. */
type Phase = 'waiting' | 'running' | 'exited' | 'down';

/** The systemd operations that `musterctl run` needs. It connects to D-Bus on first use. */
export class ExecSystemdClient {
  readonly #options: CheckCommandOptions;
  readonly #closed = new AbortController();
  /** The units kept loaded with RefUnit, once for each run. They are renewed after a reconnect. */
  readonly #held: string[] = [];
  #connection: ManagerCalls | null = null;

  constructor(options: CheckCommandOptions) {
    this.#options = options;
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  pathOf(name: string): string {
    return join(defaultUnitDirectory(this.#options.manager, this.#options.env), name);
  }

  has(name: string): boolean {
    return existsSync(this.pathOf(name));
  }

  write(name: string, file: UnitFile): void {
    const path = this.pathOf(name);
    replaceFile(path, serializeUnitFile(file), { temporary: `${path}.tmp`, mode: 0o644 });
    // Touch the directory, because systemd rescans it only when its coarse time stamp changes.
    const now = (performance.timeOrigin + performance.now()) / 1000;
    utimesSync(this.pathOf(''), now, now);
  }

  /** Keeps a unit loaded, so that systemd does not forget how it has ended. */
  async hold(name: string): Promise<void> {
    await this.#calls().call('RefUnit', 's', [name]);
    this.#held.push(name);
  }

  async release(name: string): Promise<void> {
    this.#held.splice(this.#held.indexOf(name), 1);
    // A failure is harmless, because systemd drops the reference when the connection closes.
    await Promise.allSettled([this.#calls().call('UnrefUnit', 's', [name])]);
  }

  async start(name: string): Promise<void> {
    await this.#calls().job('StartUnit', name);
  }

  async stop(name: string): Promise<void> {
    await this.#calls().job('StopUnit', name).catch(unlessUnloaded);
  }

  /** Stops a unit, waits for its end, and leaves nothing of it. The unit need not exist. */
  async remove(name: string): Promise<void> {
    await this.stop(name);
    await this.untilEnded(name);
    await this.#calls().call('ResetFailedUnit', 's', [name]).catch(unlessUnloaded);
    for (const file of [name, `${name}.tmp`]) rmSync(this.pathOf(file), { force: true });
  }

  async untilEnded(name: string): Promise<void> {
    for (let looks = 1; ['waiting', 'running'].includes(await this.phase(name)); looks += 1)
      await this.#options.clock.sleep(backoffMs(looks, 5, 200), this.closed);
  }

  async phase(name: string): Promise<Phase> {
    const answer = await this.#calls().call('ListUnitsByNames', 'as', [[name]]);
    const [row] = new UnitListDecoder().decode(answer);
    // systemd lists no row for a name that it does not accept.
    if (row === undefined) return 'down';
    const { activeState, subState, job } = row.unit;
    if (activeState === 'inactive' || activeState === 'failed' || subState === 'auto-restart')
      return job === null ? 'down' : 'waiting';
    return subState === 'exited' && job === null ? 'exited' : 'running';
  }

  /** Returns the unit's invocation id, or '' if it has not been started since systemd loaded it. */
  async invocation(name: string): Promise<string> {
    const id = await this.ofUnit(name, 'InvocationID');
    return Buffer.isBuffer(id) ? id.toString('hex') : '';
  }

  /** Like `readInvocationResult`, but also returns the exit status or signal of a successful run. */
  async end(name: string): Promise<InvocationResult> {
    const read = (from: string, property: string): Promise<unknown> =>
      this.#calls().property(name, from, property);
    const [run, code, status] = await Promise.all([
      readInvocationResult(name, read),
      read(serviceInterface, 'ExecMainCode'),
      read(serviceInterface, 'ExecMainStatus'),
    ]);
    return { ...run, exit: run.exit ?? toProcessExit(Number(code), Number(status)) };
  }

  ofUnit(name: string, property: string): Promise<unknown> {
    return this.#calls().property(name, unitInterface, property);
  }

  async ofService(name: string, property: string): Promise<string> {
    return asString(await this.#calls().property(name, serviceInterface, property));
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await this.#connection?.close();
  }

  #calls(): ManagerCalls {
    this.closed.throwIfAborted();
    if (this.#connection !== null) return this.#connection;
    const { manager, env, clock, log } = this.#options;
    const calls: ManagerCalls = new ManagerCalls({
      address: defaultBusAddress(manager, env),
      clock,
      log,
      onConnected: () =>
        void Promise.allSettled(this.#held.map((name) => calls.call('RefUnit', 's', [name]))),
    });
    this.#connection = calls;
    return calls;
  }
}

function unlessUnloaded(error: unknown): void {
  if (!isNoSuchUnit(error)) throw error;
}
