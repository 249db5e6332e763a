import type {
  LoadedUnit,
  InvocationTimes,
  InvocationResult,
  UnitDependents,
} from '@muster/core/interfaces/systemd';
import { SystemdRefusedError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { isNoSuchUnit } from '../dbus/bus-errors.ts';
import { asArray, asString } from '../dbus/dbus-values.ts';
import type { ManagerCalls } from '../dbus/manager-calls.ts';
import { busInterfaceWithResult } from '../dbus/unit-names.ts';
import { readInvocationResult, serviceInterface, unitInterface } from '../dbus/unit-run.ts';
import { readExportedInvocationId } from './unit-list.ts';

interface ReaderOptions extends ClockAndLog {
  readonly calls: ManagerCalls;
  /** Where systemd keeps a link for each active unit. */
  readonly exportDirectory: string;
}

/** Reads properties of single units. Units that systemd does not know are missing in the result. */
export class UnitReader {
  readonly #calls: ManagerCalls;
  readonly #options: ReaderOptions;

  constructor(options: ReaderOptions) {
    this.#calls = options.calls;
    this.#options = options;
  }

  runs(units: readonly LoadedUnit[]): Promise<ReadonlyMap<string, InvocationResult>> {
    const active = units.filter(({ activeState }) => activeState === 'active');
    const isActive = new Set(active.map(({ name }) => name));
    const names = units.map(({ name }) => name);
    return this.#forEach(names, async (name) => {
      const invocationId = isActive.has(name)
        ? readExportedInvocationId(this.#options.exportDirectory, name)
        : null;
      if (invocationId === null) return this.#run(name);
      const result = busInterfaceWithResult(name) === null ? null : 'success';
      return { result, exit: null, invocationId };
    });
  }

  restarts(names: readonly string[]): Promise<ReadonlyMap<string, number>> {
    return this.#forEach(names, async (name) => {
      return Number(await this.#calls.property(name, serviceInterface, 'NRestarts'));
    });
  }

  runTimes(names: readonly string[]): Promise<ReadonlyMap<string, InvocationTimes>> {
    // systemd counts in µs of CLOCK_MONOTONIC, as `hrtime` does in ns.
    const offsetMs =
      this.#options.clock.monotonic() - Number(process.hrtime.bigint() / 1_000n) / 1_000;
    return this.#forEach(names, async (name) => {
      const time = async (from: string, event: string): Promise<number | null> => {
        const us = Number(await this.#calls.property(name, from, `${event}TimestampMonotonic`));
        return us === 0 ? null : us / 1_000 + offsetMs;
      };
      const isService = name.endsWith('.service');
      const [restarts, mainStartedAt, activeAt, activeUntil] = await Promise.all([
        isService ? this.#calls.property(name, serviceInterface, 'NRestarts') : 0,
        isService ? time(serviceInterface, 'ExecMainStart') : null,
        time(unitInterface, 'ActiveEnter'),
        time(unitInterface, 'ActiveExit'),
      ]);
      return { restarts: Number(restarts), mainStartedAt, activeAt, activeUntil };
    });
  }

  dependents(names: readonly string[]): Promise<ReadonlyMap<string, UnitDependents>> {
    return this.#forEach(names, async (name) => {
      const read = async (property: string) =>
        asArray(await this.#calls.property(name, unitInterface, property)).map(asString);
      const requiring = await Promise.all(['RequiredBy', 'RequisiteOf', 'ConsistsOf'].map(read));
      return { requiring: requiring.flat(), bound: await read('BoundBy') };
    });
  }

  /** Returns 0 if the service has no main process. */
  async mainPid(name: string): Promise<number> {
    // Reading the property would load a service that has ended.
    if (readExportedInvocationId(this.#options.exportDirectory, name) === null) return 0;
    return Number(await this.#calls.property(name, serviceInterface, 'MainPID'));
  }

  #run(name: string): Promise<InvocationResult> {
    return readInvocationResult(name, (from, property) =>
      this.#calls.property(name, from, property),
    );
  }

  /**
   * Reads all units in parallel, and leaves out those that systemd refuses to describe.
   * @throws {SystemdUnavailableError} if there is no response
   */
  async #forEach<T>(
    names: readonly string[],
    read: (name: string) => Promise<T>,
  ): Promise<ReadonlyMap<string, T>> {
    const found = new Map<string, T>();
    const readOne = async (name: string): Promise<void> => {
      try {
        found.set(name, await read(name));
      } catch (error) {
        if (!(error instanceof SystemdRefusedError)) throw error;
        if (!isNoSuchUnit(error))
          this.#options.log.debug({ unit: name, err: error }, 'unit not read');
      }
    };
    await Promise.all(names.map(readOne));
    return found;
  }
}
