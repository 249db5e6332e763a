import { setMaxListeners } from 'node:events';
import { Agent } from '@muster/agent/agent';
import { AssignmentCache } from '@muster/agent/outages/assignment-cache';
import type { Log } from '@muster/core/runtime/log';
import { MemoryBundleStore } from '@muster/files/store/memory-bundle-store';
import { serviceUrl } from '@muster/host/config/membership';
import { EtcdStore } from '@muster/registry/etcd/etcd-store';
import {
  MemoryAssignmentStore,
  MemoryIdentityStore,
  MemoryLeaseStore,
} from '@muster/registry/fake-registry';
import type { MachineSelfReport } from '@muster/registry/presence/presence-record';
import { openRegistryOn } from '@muster/registry/registry';
import type { Registry } from '@muster/registry/registry';
import type { Store } from '@muster/registry/store/store';
import { FakeProber } from '@muster/systemd/fake/fake-prober';
import { MemoryCheckpointStore } from '@muster/systemd/fake/memory-checkpoint-store';
import { architecture, etcdTlsOf, memberParts, programBundle } from './member-parts.ts';
import type { Member } from './member-parts.ts';
import { SimulatedSystemd } from './simulated-systemd.ts';
import type { SimulatedSystemdOptions } from './simulated-systemd.ts';

/** The default of `agent.poll`. */
const pollMs = 1000;

const quiet = (): void => undefined;
export const noLog: Log = { debug: quiet, info: quiet, warn: quiet, error: quiet };

export interface SimulatedMachineOptions extends SimulatedSystemdOptions {
  readonly number: number;
  /** Absent: it has no certificates, names, credentials or files. */
  readonly member: Member | undefined;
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

function factsOf({ number, member }: SimulatedMachineOptions): MachineSelfReport {
  return {
    id: member?.id ?? machineId(number),
    bootId: `boot-of-${number}`,
    hostname: `simulated-${number}`,
    address: member?.address ?? `10.0.${number >> 7}.${(number % 128) + 1}`,
    apiUrl: member === undefined ? null : serviceUrl(member.address, 'api'),
    architecture,
    metadata: { zone: `z${number % zones}`, disk: number % 2 === 0 ? 'ssd' : 'hdd' },
    capacity: { cpus: 16, memoryBytes: 64 * 2 ** 30 },
    version: 'simulated',
  };
}

/**
 * A machine with the real agent and registry, but with systemd and disks in memory. It has no
 * scheduler and no API. Each machine has its own watches and lease, like a real one. Without TLS, those
 * of a process share one connection to etcd, because gRPC reuses it for equal clients.
 */
export class SimulatedMachine {
  readonly systemd: SimulatedSystemd;
  /** unit → when this machine saw that its address was removed, in ms since the epoch. */
  readonly removedAt = new Map<string, number>();
  readonly #prefix: string;
  readonly #store: Store;
  readonly #registry: Registry;
  readonly #bundles: MemoryBundleStore;
  readonly #stop = new AbortController();
  readonly #done: Promise<unknown>;

  /** Starts the machine at once. */
  constructor(options: SimulatedMachineOptions) {
    const { member, endpoint, prefix, clock } = options;
    const facts = factsOf(options);
    this.#bundles = new MemoryBundleStore(clock);
    setMaxListeners(0, this.#stop.signal);
    this.systemd = new SimulatedSystemd(options);
    this.#prefix = prefix;
    this.#store = new EtcdStore({
      endpoints: [endpoint],
      ...(member && { tls: etcdTlsOf(member) }),
    });
    this.#registry = openRegistryOn(this.#store, {
      prefix,
      machineId: facts.id,
      clock,
      log: noLog,
      knownStore: new MemoryIdentityStore(),
      isEtcdManaged: member !== undefined,
      machineTtlMs: options.ttlSeconds * 1000,
    });
    this.#done = this.#run(facts, options);
  }

  isRegistered(): boolean {
    return this.#registry.presence.session() !== null;
  }

  announceProgram(): void {
    this.#bundles.put(programBundle);
  }

  /** Returns how many copies with a route are up, as far as this machine knows. */
  routedCopies(): number {
    const addresses = [...this.#registry.addresses.snapshot().records.values()];
    return addresses.filter(({ isUp, routes = [] }) => isUp && routes.length > 0).length;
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

  #run(
    facts: MachineSelfReport,
    { clock, ttlSeconds, member }: SimulatedMachineOptions,
  ): Promise<unknown> {
    const { agent: registry, presence } = this.#registry;
    const common = { registry, clock, log: noLog };
    const assignments = new MemoryAssignmentStore();
    const own = { registry: this.#registry, systemd: this.systemd, store: this.#bundles };
    const parts = member && memberParts(member, { ...common, ...own, assignments });
    const agent = new Agent({
      ...common,
      ...parts,
      systemd: this.systemd,
      prober: new FakeProber(() => this.systemd, clock),
      checkpoints: new MemoryCheckpointStore(facts.bootId),
      bootId: facts.bootId,
      pollMs,
    });
    const replica = new AssignmentCache({ ...common, assignments });
    return Promise.all([
      agent.run(this.#stop.signal),
      parts?.bundles.run(this.#stop.signal),
      replica.run(this.#stop.signal),
      presence.register(facts, { ttlSeconds, leaseStore: new MemoryLeaseStore() }),
    ]);
  }
}
