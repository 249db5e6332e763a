import { Semaphore } from '@muster/core/runtime/semaphore';
import { ReconnectingBus } from './bus.ts';
import type { BusOptions } from './bus.ts';
import { unitObjectPath } from './unit-names.ts';

const service = 'org.freedesktop.systemd1';
const managerPath = '/org/freedesktop/systemd1';
const managerInterface = `${service}.Manager`;
const manager = { destination: service, path: managerPath, interface: managerInterface };

export const jobRemovedMatchRule = `type='signal',sender='${service}',path='${managerPath}',interface='${managerInterface}',member='JobRemoved'`;

/** The match rules for the signals that a job has ended, and that systemd has reconnected. */
export const managerSignalMatchRules = [
  jobRemovedMatchRule,
  `type='signal',sender='org.freedesktop.DBus',member='NameOwnerChanged',arg0='${service}'`,
];

/**
 * The maximum number of parallel calls. With more, PID 1 may drop its bus connection (measured on
 * systemd 252).
 */
const maxParallelCalls = 100;

/** Calls the D-Bus methods of systemd's manager, and limits how many run in parallel. */
export class ManagerCalls {
  readonly #bus: ReconnectingBus;
  readonly #calls = new Semaphore({ maxPermits: maxParallelCalls });

  /** Opens a connection of its own in the background. */
  constructor(options: BusOptions) {
    this.#bus = new ReconnectingBus(options);
  }

  close(): Promise<void> {
    return this.#bus.close();
  }

  /** Bypasses the concurrency limit. Use it only for calls that never come in large numbers. */
  callUnlimited(member: string): Promise<readonly unknown[]> {
    return this.#bus.call({ ...manager, member });
  }

  call(member: string, signature: string, body: readonly unknown[]): Promise<readonly unknown[]> {
    return this.#calls.run(() => this.#bus.call({ ...manager, member, signature, body }));
  }

  /**
   * Queues a job. It gets the long timeout, because systemd responds late during a reload, and
   * giving up early would lead to a second request.
   */
  job(verb: string, name: string): Promise<readonly unknown[]> {
    const call = { ...manager, member: verb, signature: 'ss', body: [name, 'replace'] };
    return this.#calls.run(() => this.#bus.call({ ...call, isSlow: true }));
  }

  async reload(): Promise<void> {
    await this.#bus.call({ ...manager, member: 'Reload', isSlow: true });
  }

  property(unit: string, from: string, name: string): Promise<unknown> {
    return this.#calls.run(() => this.#get(unitObjectPath(unit), from, name));
  }

  managerProperty(name: string): Promise<unknown> {
    return this.#get(managerPath, managerInterface, name);
  }

  async #get(path: string, from: string, name: string): Promise<unknown> {
    const [value] = await this.#bus.call({
      destination: service,
      path,
      interface: 'org.freedesktop.DBus.Properties',
      member: 'Get',
      signature: 'ss',
      body: [from, name],
    });
    return value;
  }
}
