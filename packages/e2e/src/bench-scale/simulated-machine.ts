import { Agent, AssignmentCache } from '@muster/agent';
import type { Clock, Log } from '@muster/core';
import {
  MemoryAssignmentStore,
  MemoryKnownStore,
  MemoryLeaseStore,
  EtcdStore,
  openRegistryOn,
} from '@muster/registry';
import type { MachineFacts, Registry, Store } from '@muster/registry';
import { FakeProber, MemoryCheckpointStore } from '@muster/systemd';
import { SimulatedSystemd } from './simulated-systemd.ts';
import type { SimulatedSystemdOptions } from './simulated-systemd.ts';

/** The default of `agent.poll`. */
const pollMs = 1000;

const quiet = (): void => undefined;
const noLog: Log = { debug: quiet, info: quiet, warn: quiet, error: quiet };

export interface SimulatedMachineOptions extends SimulatedSystemdOptions {
  readonly number: number;
  readonly endpoint: string;
  readonly prefix: string;
  /** The value of `machine.ttl`. */
  readonly ttlSeconds: number;
}

/** Returns the id of a machine. Numbers begin at 0. */
export function machineId(number: number): string {
  return (number + 1).toString(16).padStart(32, '0');
}

/** Number of different values of the metadata `zone`. */
export const zones = 10;

function factsOf(number: number): MachineFacts {
  return {
    id: machineId(number),
    bootId: `boot-of-${number}`,
    hostname: `simulated-${number}`,
    address: `10.0.${number >> 7}.${(number % 128) + 1}`,
    apiUrl: null,
    metadata: { zone: `z${number % zones}`, disk: number % 2 === 0 ? 'ssd' : 'hdd' },
    capacity: { cpus: 16, memoryBytes: 64 * 2 ** 30 },
    version: 'simulated',
  };
}

/**
 * A machine with the real agent and registry, but with systemd and disks in memory. It has no
 * scheduler and no API. All machines of a process share one connection to etcd, because gRPC reuses
 * it for equal clients. Each machine has its own watch stream and lease, like a real one.
 */
export class SimulatedMachine {
  readonly systemd: SimulatedSystemd;
  /** unit → when this machine saw that its address was removed, in ms since the epoch. */
  readonly removedAt = new Map<string, number>();
  readonly #prefix: string;
  readonly #store: Store;
  readonly #registry: Registry;
  readonly #stop = new AbortController();
  readonly #done: Promise<unknown>;

  /** Starts the machine at once. */
  constructor(options: SimulatedMachineOptions) {
    const { number, endpoint, prefix, clock } = options;
    const facts = factsOf(number);
    this.systemd = new SimulatedSystemd(options);
    this.#prefix = prefix;
    this.#store = new EtcdStore({ endpoints: [endpoint] });
    this.#registry = openRegistryOn(this.#store, {
      prefix,
      machineId: facts.id,
      clock,
      log: noLog,
      knownStore: new MemoryKnownStore(),
    });
    this.#done = this.#run(facts, clock, options.ttlSeconds);
  }

  isRegistered(): boolean {
    return this.#registry.presence.session() !== null;
  }

  /** Resolves when the watch is open. It gets only later changes. */
  async watchAddresses(): Promise<void> {
    const range = { key: `${this.#prefix}/address/`, end: `${this.#prefix}/address0` };
    const { revision } = await this.#store.txn({ success: [] });
    await new Promise((opened, failed) => {
      this.#store.watch([{ range, from: revision + 1 }], {
        opened,
        failed,
        events: (_, events) => {
          for (const event of events) {
            if (event.type === 'delete')
              this.removedAt.set(event.key.split('/').at(-2) ?? '', Date.now());
          }
        },
      });
    });
  }

  /** Cuts the power. The machine's lease ends only when its TTL is over. */
  async die(): Promise<void> {
    this.systemd.outage(true);
    this.#stop.abort();
    await this.#registry.close();
    await this.#done;
  }

  #run(facts: MachineFacts, clock: Clock, ttlSeconds: number): Promise<unknown> {
    const { agent: registry, presence } = this.#registry;
    const common = { registry, clock, log: noLog };
    const agent = new Agent({
      ...common,
      systemd: this.systemd,
      prober: new FakeProber(() => this.systemd, clock),
      checkpoints: new MemoryCheckpointStore(facts.bootId),
      bootId: facts.bootId,
      pollMs,
    });
    const keeper = new AssignmentCache({ ...common, assignments: new MemoryAssignmentStore() });
    return Promise.all([
      agent.run(this.#stop.signal),
      keeper.run(this.#stop.signal),
      presence.register(facts, { ttlSeconds, leaseStore: new MemoryLeaseStore() }),
    ]);
  }
}
