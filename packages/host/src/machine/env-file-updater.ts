import type { AgentRegistry, Log, MachineSettings } from '@muster/core';
import type { MachineFacts } from '@muster/registry';
import { MachineEnvFile, machineEnvironment } from './env-file.ts';

/** The data from which the file was written last. */
interface Written {
  readonly machine: MachineFacts;
  readonly settings: MachineSettings | null;
}

/**
 * Keeps `machine.env` up to date. Its metadata comes from the configuration and from `musterctl
 * metadata`.
 */
export class MachineEnvironment {
  readonly #file: MachineEnvFile;
  readonly #registry: AgentRegistry;
  readonly #log: Log;
  #machine: MachineFacts;
  #written: Written | null = null;
  /** Resolves after the last update. Each update waits for the one before it. */
  #last = Promise.resolve();

  /** @param runtime - the runtime directory, which contains the file */
  constructor(
    runtime: string,
    parts: { registry: AgentRegistry; machine: MachineFacts; log: Log },
  ) {
    this.#file = new MachineEnvFile(runtime);
    this.#machine = parts.machine;
    this.#registry = parts.registry;
    this.#log = parts.log;
  }

  /** Updates the file with a new record of this machine. Never rejects. */
  setMachine(machine: MachineFacts): Promise<void> {
    this.#machine = machine;
    return this.update();
  }

  /**
   * Updates the file if necessary. While etcd does not answer, the last known settings are used.
   * Never rejects.
   */
  update(): Promise<void> {
    this.#last = this.#last.then(() => this.#update());
    return this.#last;
  }

  async #update(): Promise<void> {
    try {
      const machine = this.#machine;
      const settings = this.#settings();
      if (this.#written?.machine === machine && this.#written.settings === settings) return;
      await this.#file.update(machineEnvironment(machine, settings));
      this.#written = { machine, settings };
    } catch (err) {
      this.#log.warn({ err }, 'machine.env cannot be written');
    }
  }

  #settings(): MachineSettings | null {
    try {
      return this.#registry.snapshot().settings;
    } catch (err) {
      this.#log.debug({ err }, 'the metadata that was set for this machine is not known yet');
      return this.#written?.settings ?? null;
    }
  }
}
