import { isDeepStrictEqual } from 'node:util';
import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import type { Identity } from '@muster/core/model/access';
import type { Machine } from '@muster/core/model/machine';
import { portsConflict } from '@muster/core/options/ports';
import { Mutex } from '@muster/core/runtime/concurrency';
import { messageOf } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { ports as musterPorts } from '@muster/host/config/membership';
import type { ComponentContext, MachineRecordUpdater } from '@muster/host/config/running-config';
import { isStoreCurrent, onStoreCurrentChange } from '@muster/registry/current-store';
import type { Registry } from '@muster/registry/registry';
import { openFirewallHost, readOwnAddresses } from './firewall-host.ts';
import type { FirewallHost } from './firewall-host.ts';
import { FirewallPolicySource } from './policy-source.ts';
import type { FirewallPolicy, FirewallSourceOptions } from './policy-source.ts';
import { firewallScripts } from './rules.ts';
import type { Port } from './rules.ts';

interface FirewallOptions extends FirewallSourceOptions, ClockAndLog {
  readonly host: FirewallHost;
  readonly ownAddresses: () => readonly string[];
  /** Whether this machine runs a member of muster's etcd. */
  readonly hasEtcd: boolean;
  readonly isStoreReachable: () => boolean;
}

type Report = Pick<Machine, 'addresses' | 'hasFirewall' | 'closesEtcd' | 'firewallProblem'>;
type Certificate = Pick<Identity, 'name' | 'generation'>;

const resyncMs = { on: 15_000, off: 60_000 };
/** Units wait this long for the first read of the setting, and for a retry after a failure. */
const patienceMs = 10_000;
/** A port stays closed for this long after its unit has dropped it, since the old process may run. */
const formerPortMs = 120_000;
/** A machine has this long to record its new address in etcd, or to ask again from behind NAT. */
const admittedMs = 600_000;

const tcpPort = (port: number): Port => ({ protocol: 'tcp', port, address: null });

/**
 * Closes the ports of this machine's units, and etcd's ports, to all but the cluster's machines.
 * The rules stay when musterd stops. If they cannot be loaded, units run anyway, and the machine
 * reports a problem.
 */
export class FirewallController {
  readonly #options: FirewallOptions;
  readonly #source: FirewallPolicySource;
  readonly #loop: ReconcileLoop;
  readonly #passes = new Mutex();
  /** These map a port, and the address of a server that has called, to when it was last seen. */
  readonly #declared = new Map<string, { unit: string; port: Port; at: number }>();
  readonly #admitted = new Map<string, number>();
  /** This has the last request of each machine for etcd's port, by the machine's id. */
  readonly #etcdClients = new Map<string, Certificate & { address: string; at: number }>();
  /** These addresses of members are never in `#admitted`, where they would outlast a revocation. */
  #known: readonly string[] = [];
  #sshPorts: readonly number[] = [];
  #updateMachine: MachineRecordUpdater = () => undefined;
  #reported: Report = {};
  /** The script that is in force, '' if there are no rules, or null if that is unknown. */
  #loaded: string | null = null;
  #failedAt = -Infinity;
  #waitsUntil: number | undefined;

  constructor(options: FirewallOptions) {
    this.#options = options;
    this.#source = new FirewallPolicySource(options, () => this.changed());
    this.#loop = new ReconcileLoop({
      clock: options.clock,
      pass: async () => {
        this.#report({ addresses: options.ownAddresses() });
        await this.#passes.run(() => this.#enforce({ verifies: true }));
      },
      resyncMs: resyncMs.off,
      restMs: (passMs) => 2 * passMs,
      onFailure: (err) => options.log.warn({ err }, 'cannot read the addresses of this machine'),
    });
  }

  changed(): void {
    this.#loop.kick();
  }

  /** Never rejects. */
  run(updateMachine: MachineRecordUpdater, signal: AbortSignal): Promise<void> {
    this.#updateMachine = updateMachine;
    return this.#loop.run(signal);
  }

  /** Lets in a server that has shown its certificate. Without it, etcd may lack a majority. */
  admit(address: string): void {
    const plain = address.replace(/^::ffff:(?=\d+\.)/, '');
    if (this.#known.includes(plain)) return;
    const isNew = !this.#admitted.has(plain);
    this.#admitted.set(plain, this.#options.clock.monotonic());
    if (isNew) this.changed();
  }

  /**
   * Lets a machine that has shown its certificate reach etcd's port for clients, and no other port.
   * It resolves when the rule is in force. Never rejects.
   */
  async admitToEtcd({ name, generation }: Certificate, address: string): Promise<void> {
    const { hasEtcd, clock } = this.#options;
    if (!hasEtcd) return;
    this.#etcdClients.set(name, { name, generation, address, at: clock.monotonic() });
    if (this.closesEtcd && !this.#known.includes(address))
      await this.#passes.run(() => this.#enforce({ verifies: false }));
  }

  /** Whether the servers close etcd's port for clients, as far as this machine knows. */
  get closesEtcd(): boolean {
    return this.#source.closesEtcd;
  }

  /** Closes the ports of the unit files on disk, before their units start. Never rejects. */
  async closePorts(): Promise<void> {
    const { clock, isStoreReachable } = this.#options;
    // An attempt may take long to fail, so the units do not each repeat it.
    if (clock.monotonic() - this.#failedAt < patienceMs) return;
    while (!(await this.#passes.run(() => this.#enforce({ verifies: false })))) {
      this.#waitsUntil ??= clock.monotonic() + patienceMs;
      if (!isStoreReachable()) return;
      if (clock.monotonic() > this.#waitsUntil)
        return this.#report({
          firewallProblem: 'units have started before its settings were read',
        });
      await clock.sleep(50, new AbortController().signal);
    }
  }

  /** Returns false if it is not yet known whether the firewall is on. Never rejects. */
  async #enforce({ verifies }: { verifies: boolean }): Promise<boolean> {
    const { host, hasEtcd, clock, log } = this.#options;
    try {
      const policy = await this.#source.read();
      if (policy === 'unknown') return false;
      this.#loop.setResync(policy === null ? resyncMs.off : resyncMs.on);
      await this.#source.save(policy).catch((err: unknown) => this.#cannotSave(err));
      if (policy !== null) await this.#load(policy, verifies);
      else if (this.#loaded !== '') await host.remove();
      if (policy === null) this.#loaded = '';
      this.#report({
        hasFirewall: policy === null ? undefined : true,
        closesEtcd: policy !== null && hasEtcd ? this.closesEtcd : undefined,
        firewallProblem: undefined,
      });
    } catch (err) {
      const firewallProblem = messageOf(err);
      if (firewallProblem !== this.#reported.firewallProblem)
        log.warn({ err }, 'cannot update the rules of the firewall');
      [this.#loaded, this.#failedAt] = [null, clock.monotonic()];
      this.#report({ hasFirewall: undefined, closesEtcd: undefined, firewallProblem });
    }
    return true;
  }

  async #load({ allow, machines, servers }: FirewallPolicy, verifies: boolean): Promise<void> {
    const { host, hasEtcd, clock } = this.#options;
    if (!this.#loaded) {
      const problem = await host.probe();
      if (problem !== null) throw new Error(problem);
    }
    if (verifies || !this.#loaded || this.#sshPorts.length === 0) {
      const found = await host.sshPorts();
      // sshd has no ports while it restarts.
      if (found.length > 0) this.#sshPorts = found;
    }
    const known = [...machines.flatMap(({ addresses }) => addresses), ...servers];
    this.#known = known;
    const etcdPorts = [musterPorts.peers, ...(this.closesEtcd ? [musterPorts.etcd] : [])];
    const ofEtcd = hasEtcd ? etcdPorts.map(tcpPort) : [];
    for (const [address, at] of this.#admitted)
      if (known.includes(address) || clock.monotonic() - at > admittedMs)
        this.#admitted.delete(address);
    const members = [...known, ...this.#admitted.keys()];
    const closed = [...ofEtcd, ...(await this.#unitPorts())];
    const rules = { allow, members, etcdClients: this.#unknownEtcdClients(), closed };
    const script = firewallScripts(rules).ordinary;
    if (script !== this.#loaded || (verifies && !(await host.areLoaded()))) await host.load(rules);
    this.#loaded = script;
    if (!hasEtcd || !verifies) return;
    const atBoot = { allow, members: known, closed: ofEtcd };
    await host.saveForBoot(atBoot).catch((err: unknown) => this.#cannotSave(err));
  }

  #unknownEtcdClients(): string[] {
    const now = this.#options.clock.monotonic();
    for (const [name, client] of this.#etcdClients)
      if (now - client.at > admittedMs || this.#source.isRevoked(client))
        this.#etcdClients.delete(name);
    const addresses = Array.from(this.#etcdClients.values(), ({ address }) => address);
    return this.closesEtcd ? addresses.filter((each) => !this.#known.includes(each)) : [];
  }

  async #unitPorts(): Promise<Port[]> {
    const { host, clock } = this.#options;
    const [units, now] = [host.unitPorts(), clock.monotonic()];
    const declare = (unit: string, port: Port): unknown =>
      this.#declared.set(`${port.protocol} ${port.address} ${port.port}`, { unit, port, at: now });
    for (const [unit, { closed }] of units) for (const port of closed) declare(unit, port);
    for (const [unit, port] of await host.autoPorts.given()) declare(unit, tcpPort(port));
    for (const [key, { unit, port, at }] of this.#declared) {
      if (now - at <= formerPortMs) continue;
      // A service that muster has not started may run with its old file for any time.
      if (units.has(unit) && (await host.autoPorts.listening()).has(port.port)) declare(unit, port);
      else this.#declared.delete(key);
    }
    const reserved = [22, ...this.#sshPorts, musterPorts.api, musterPorts.etcd].map(tcpPort);
    const open = [...[...units.values()].flatMap((unit) => unit.open), ...reserved];
    const claimOf = (port: Port) => ({ ...port, isShared: false, option: '' });
    const isOpen = (port: Port): boolean =>
      open.some(
        (other) => other.port === port.port && portsConflict(claimOf(port), claimOf(other)),
      );
    return [...this.#declared.values()].map(({ port }) => port).filter((port) => !isOpen(port));
  }

  #cannotSave(err: unknown): void {
    this.#options.log.warn({ err }, 'cannot save the firewall for a boot without etcd');
  }

  #report(changes: Report): void {
    const before = this.#reported;
    const isKnown = ([key, value]: [string, unknown]): boolean =>
      isDeepStrictEqual(before[key as keyof Report], value);
    if (Object.entries(changes).every(isKnown)) return;
    this.#reported = { ...before, ...changes };
    this.#updateMachine(this.#reported);
  }
}

/** Returns null for a machine that `init` or `join` has not set up. */
export function createFirewallController(
  context: ComponentContext & { readonly registry: Registry },
): FirewallController | null {
  const { config, registry, clock, log } = context;
  const { membership } = config;
  if (membership === undefined || config.agent.manager !== 'system') return null;
  const controller = new FirewallController({
    settings: registry.firewall,
    machines: registry.machines,
    followHolders: () => registry.access.follow(),
    isStoreCurrent: () => isStoreCurrent(registry),
    isOnHold: () => {
      const snapshot = snapshotOrNull(registry.agent);
      return snapshot && snapshot.isOnHold === true;
    },
    isStoreReachable: () => registry.contact.unbrokenSince() !== null,
    hasEtcd: membership.role === 'server' && membership.etcd === null,
    stateDirectory: config.state,
    host: openFirewallHost(config),
    ownAddresses: readOwnAddresses,
    clock,
    log: log.child({ component: 'firewall' }),
  });
  onStoreCurrentChange(registry, () => controller.changed());
  return controller;
}
