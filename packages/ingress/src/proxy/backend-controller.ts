import { isDeepStrictEqual } from 'node:util';
import type { Address } from '@muster/core/model/address';
import { hasLease } from '@muster/core/model/lease-term';
import { backendsByRoute, hasValidAddress } from '@muster/core/routes/backends';
import { messageOf } from '@muster/core/runtime/errors';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import {
  addressKey,
  addressOfServerName,
  backendServerName,
  noBackendTimeoutMs,
  dummyServerName,
  planBackendTables,
} from '../haproxy/tables.ts';
import { withoutUnguardedServers } from '../haproxy/access-rules.ts';
import { commandsToSyncServers } from '../haproxy/commands.ts';
import { customBackends } from '../haproxy/config-file.ts';
import { keepServingRemovedPaths } from '../haproxy/renamed-backends.ts';
import { isPostReuseTested } from '../haproxy/post-reuse.ts';
import { commandsToSyncSlots, isPostBackend } from '../haproxy/reuse.ts';
import type { HaproxyCommand, HaproxyRuntimeState } from '../haproxy/commands.ts';
import type { BackendServer, BackendTables } from '../haproxy/tables.ts';
import { LostSessionCloser, serversOfLostMachines } from './lost-machines.ts';
import type { ProxyDependencies, SharedProxyState } from './proxy-state.ts';
import { ReachabilityProber } from './reachability.ts';
import type { ProxyReporter } from './reporter.ts';

/** The interval at which HAProxy and its connections are polled during a change. */
const pollMs = 250;
/** The time between the two polls that have to find a server unused before it may be stopped. */
const confirmMs = 100;
const troubleMs = 1_000;
/** The idle poll interval. Polling never stops, because others may restart or reload HAProxy. */
const restMs = 5_000;
/** Limits the command batches per pass: three for a change, and three more after a reload. */
const maxRounds = 6;

/**
 * Keeps the backend servers in the file and in HAProxy in line with the address records, and
 * reports the ports in use. It never waits for a fetch, check or reload. Without etcd it changes
 * no server.
 */
export class BackendController {
  readonly loop: ReconcileLoop;
  readonly #parts: ProxyDependencies;
  readonly #state: SharedProxyState;
  readonly #reporter: ProxyReporter;
  readonly #reachability: ReachabilityProber | undefined;
  readonly #lostSessions: LostSessionCloser;
  /** Whether the proxy reaches neither etcd nor an instance. Undefined until probes have shown it. */
  #isCutOff: boolean | undefined;
  /** The desired tables. They are newer than the file while the file cannot be written. */
  #tables: BackendTables;
  /** The servers whose ports are reported to etcd as in use, by `keyOf`. */
  readonly #listed: Map<string, BackendServer>;
  /** Since when each reported server has had no connection, by `keyOf`. */
  #unusedSince = new Map<string, number>();
  /** Maps each backend without servers to the time since which its requests have been waiting. */
  #holdingSince = new Map<string, number>();

  /** @param onWorker - called when HAProxy has started, stopped or loaded another structure */
  constructor(
    parts: ProxyDependencies,
    state: SharedProxyState,
    reporter: ProxyReporter,
    onWorker: () => void,
  ) {
    this.#parts = parts;
    this.#state = state;
    this.#reporter = reporter;
    this.#reachability =
      parts.connect && new ReachabilityProber(parts.clock, parts.connect, () => this.loop.kick());
    this.#lostSessions = new LostSessionCloser(parts);
    this.#tables = state.stored.tables;
    this.#listed = serversIn(this.#tables);
    for (const server of state.stored.draining) this.#listed.set(keyOf(server), server);
    this.loop = new ReconcileLoop({
      clock: parts.clock,
      pass: async (signal) => {
        const before = state.running?.hash;
        await this.#pass(signal);
        if (state.running?.hash !== before) onWorker();
      },
      resyncMs: restMs,
      restMs: (passMs) => Math.min(passMs, 50),
      onFailure: (error) => state.setProblem('tables', messageOf(error)),
    });
  }

  /** Returns whether requests may be waiting for a server in the present worker. */
  isHolding(): boolean {
    return [...(this.#state.running?.backends ?? [])].some(
      ([backend, servers]) =>
        this.#holdingSince.has(backend) ||
        [...servers].every(([name, isEnabled]) => isEnabled === (name === dummyServerName)),
    );
  }

  /** Whether the backend servers in HAProxy's file differ from the address records in etcd. */
  isStale(): boolean {
    return !isDeepStrictEqual(this.#plan(), this.#state.stored.tables);
  }

  /** Reports the ports in use to etcd now, before HAProxy sends requests to them. */
  async list(signal: AbortSignal): Promise<void> {
    this.#reporter.publish([...this.#listed.values()]);
    await this.#reporter.flush(signal);
  }

  async #pass(signal: AbortSignal): Promise<void> {
    const problems: string[] = [];
    const note = (error: unknown): void => void problems.push(messageOf(error));
    const records = this.#state.records();
    this.#adopt(this.#plan(records));
    const used = serversIn(this.#tables);
    const hasNew = used.keys().some((key) => !this.#listed.has(key));
    for (const [key, server] of used) this.#listed.set(key, server);
    if (hasNew) await this.list(signal);
    const draining = (): BackendServer[] =>
      [...this.#listed].flatMap(([key, server]) => (used.has(key) ? [] : server));
    const save = (): Promise<void> =>
      this.#state.save({ tables: this.#tables, draining: draining() });
    // Go on if the file cannot be written, so that new copies get requests despite a full disk.
    await save().catch(note);
    const wasReloading = this.#state.stored.trial !== null;
    await this.#command().catch(note);
    await this.#release(used, wasReloading).then(save).catch(note);
    this.#state.setProblem('tables', problems[0] ?? null);
    const addresses = typeof records === 'string' ? null : records.addresses.records;
    this.#probe(used, addresses);
    this.#judgeCutOff([...used.values()]);
    const lost = addresses === null ? [] : serversOfLostMachines(draining(), addresses.values());
    this.#lostSessions.look(lost, signal);
    this.#reporter.publish([...this.#listed.values()]);
    this.loop.setResync(problems.length > 0 ? troubleMs : this.#pauseMs(used.size));
  }

  /** @param addresses - the records from which the servers were planned */
  #probe(
    used: ReadonlyMap<string, BackendServer>,
    addresses: ReadonlyMap<string, Address> | null,
  ): void {
    const prober = this.#reachability;
    if (prober === undefined) return;
    const servers = withWaitingServers(used, addresses?.values() ?? []);
    this.#state.unreachable = prober.look(servers);
    if (addresses === null) return void (this.#state.probedRevision = undefined);
    const pending = new Set(servers.filter((each) => !prober.hasProbed(each)).map(addressKey));
    let [newest, oldestPending] = [0, Infinity];
    for (const address of addresses.values()) {
      if (address.routes === undefined) continue;
      newest = Math.max(newest, address.modRevision);
      if (pending.has(addressKey(address)))
        oldestPending = Math.min(oldestPending, address.modRevision);
    }
    this.#state.probedRevision = Math.min(newest, oldestPending - 1);
  }

  #judgeCutOff(servers: readonly BackendServer[]): void {
    const { registry, clock } = this.#parts;
    const prober = this.#reachability;
    if (prober === undefined) return;
    const hasEtcd = hasLease(registry.agent.lease(), clock.monotonic());
    if (!hasEtcd) prober.hurry();
    const failing = new Set(this.#state.unreachable.map(keyOf));
    const others = servers.filter((each) => !failing.has(keyOf(each)));
    const isReady =
      hasEtcd || servers.length === 0 || others.some((each) => prober.hasProbed(each));
    // The first probes have yet to decide.
    if (!isReady && others.length > 0) return;
    if (!isReady !== (this.#isCutOff ?? false)) this.loop.kick();
    this.#isCutOff = !isReady;
  }

  #pauseMs(used: number): number {
    const { unit, running, stored } = this.#state;
    if (this.#unusedSince.size > 0) return confirmMs;
    if (this.#listed.size > used || stored.trial !== null || unit?.isLeaving) return pollMs;
    if (running === null && unit?.isLaunched !== false) return pollMs;
    return this.#reporter.isBehind || this.#holdingSince.size > 0 ? troubleMs : restMs;
  }

  #plan(records = this.#state.records()): BackendTables {
    if (typeof records === 'string') return this.#tables;
    const now = this.#parts.clock.monotonic();
    const overdue = [...this.#holdingSince].filter(
      ([, since]) => now - since >= noBackendTimeoutMs,
    );
    const overdueNames = new Set(overdue.map(([backend]) => backend));
    const planned = planBackendTables(records.addresses, this.#tables, overdueNames);
    const { structure, trial } = this.#state.stored;
    const tables = withoutUnguardedServers(
      keepServingRemovedPaths(planned, this.#tables, structure, records),
      this.#tables,
      [structure.hosts, trial?.hosts ?? [], records.routes.records.values()],
    );
    if (trial === null) return tables;
    // Do not empty a backend during a reload, or waiting requests would stay in the old process.
    const emptied = Object.entries(this.#tables).filter(
      ([backend, { servers }]) => servers.length > 0 && tables[backend]?.servers.length === 0,
    );
    return { ...tables, ...Object.fromEntries(emptied) };
  }

  #adopt(tables: BackendTables): void {
    const now = this.#parts.clock.monotonic();
    this.#tables = tables;
    this.#holdingSince = new Map(
      Object.entries(tables)
        .filter(([, { servers, holds }]) => holds && servers.length === 0)
        .map(([backend]) => [backend, this.#holdingSince.get(backend) ?? now]),
    );
  }

  async #command(): Promise<void> {
    const { host } = this.#parts;
    const state = this.#state;
    for (let round = 0; ; round++) {
      state.running = await host.inspect().catch((error: unknown) => {
        state.running = null;
        throw error;
      });
      const commands = state.running === null ? [] : this.#commandsFor(state.running);
      const [first] = commands;
      if (first === undefined) return;
      if (round === maxRounds) {
        const what = 'backend' in first ? `the servers of ${first.backend}` : 'its ready path';
        throw new Error(`HAProxy refuses to change ${what}; check the route-haproxy secrets`);
      }
      await host.send(commands);
    }
  }

  #commandsFor(running: HaproxyRuntimeState): HaproxyCommand[] {
    const { structure, trial } = this.#state.stored;
    const custom = new Set([structure, trial ?? structure].flatMap(customBackends));
    const commands = commandsToSyncServers(this.#tables, running, custom);
    const isLeaving = this.#state.unit?.isLeaving ?? running.isLeaving;
    if (isLeaving !== running.isLeaving) commands.push({ type: isLeaving ? 'leave' : 'stay' });
    const isCutOff = this.#isCutOff ?? running.isCutOff ?? false;
    if (isCutOff !== (running.isCutOff ?? false)) commands.push({ type: 'cut-off', isCutOff });
    const connected = new Set([...this.#listed.values()].map(backendServerName));
    const slots = [...(running.slots ?? [])].flatMap(([backend, own]) => {
      const isUsable = !isPostBackend(backend) || isPostReuseTested(running.version);
      return commandsToSyncSlots(backend, isUsable ? this.#tables : {}, own, connected);
    });
    // Slots are disabled first and enabled last, so that the main backend alone switches versions.
    // During a reload, a command could reach another worker than the one that was inspected.
    const first = [...slots.filter(({ to }) => to === null), ...commands];
    return first.length > 0 || trial !== null ? first : slots;
  }

  /** Stops reporting servers that are in no table and had no connection in two polls in a row. */
  async #release(used: ReadonlyMap<string, BackendServer>, wasReloading: boolean): Promise<void> {
    const { host, clock } = this.#parts;
    const { running, unit, stored } = this.#state;
    const before = this.#unusedSince;
    this.#unusedSince = new Map();
    // Release nothing while HAProxy starts, stops or reloads: it may still use older servers.
    const isUnsure = wasReloading || (running === null && unit?.hasProcesses !== false);
    if (isUnsure || this.#listed.size === used.size) return;
    const busy = new Set(await host.connections());
    for (const servers of running?.backends.values() ?? [])
      for (const [name, isEnabled] of servers) if (isEnabled) busy.add(addressOfServerName(name));
    for (const { address, isEnabled } of [...(running?.slots?.values() ?? [])].flat())
      if (isEnabled) busy.add(address);
    const inFile = serversIn(stored.tables);
    const now = clock.monotonic();
    for (const [key, server] of this.#listed) {
      if (used.has(key) || inFile.has(key) || busy.has(backendServerName(server))) continue;
      const since = before.get(key) ?? now;
      if (now - since >= confirmMs) this.#listed.delete(key);
      else this.#unusedSince.set(key, since);
    }
  }
}

function keyOf({ machine, ip, port }: BackendServer): string {
  return `${machine} ${ip} ${port}`;
}

/** Adds the copies that are up but in no table yet. The leader switches only to reachable ones. */
function withWaitingServers(
  used: ReadonlyMap<string, BackendServer>,
  addresses: Iterable<Address>,
): BackendServer[] {
  const servers = new Map(used);
  for (const copy of [...backendsByRoute(addresses).values()].flat())
    if (copy.isUp && hasValidAddress(copy)) servers.getOrInsert(keyOf(copy), copy);
  return [...servers.values()];
}

function serversIn(tables: BackendTables): Map<string, BackendServer> {
  const all = Object.values(tables).flatMap(({ servers }) => servers);
  return new Map(all.map((server) => [keyOf(server), server]));
}
