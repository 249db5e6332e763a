import { hasLease, Listeners, StoreUnavailableError } from '@muster/core';
import type {
  AgentRegistry,
  AgentSnapshot,
  Assignment,
  LeaseTerm,
  OperatorMetadata,
  Maintenance,
  Revision,
  StateReport,
  Unsubscribe,
} from '@muster/core';
import { isRestorePending as isOnHold } from '@muster/core/recovery';
import type { Restore } from '@muster/core/recovery';
import { parseAssignment, parseSettings } from './records/codec.ts';
import { parseMaintenance } from './records/maintenance-codec.ts';
import { parseRestore } from './records/restore-codec.ts';
import { Informer } from './view/informer.ts';
import type { WatchContext } from './view/informer.ts';
import { UnitFileCache } from './view/unit-file-cache.ts';
import type { KeyChange } from './view/diff.ts';
import type { PresenceHeartbeat } from './presence/presence.ts';
import { UnitStateWriter } from './presence/state-writer.ts';
import { get, inChunks, singleKeyRange } from './store/store.ts';
import type { StoredKey } from './store/store.ts';

interface AgentRegistryOptions extends WatchContext {
  readonly machineId: string;
  readonly presence: PresenceHeartbeat;
}

const filesPerTxn = 50;

/**
 * The agent's access to the store. It watches the assignments, settings, maintenance and releases
 * of this machine, and the record of a restore. It writes the states of the machine's units.
 */
export class EtcdAgentRegistry implements AgentRegistry {
  readonly #options: AgentRegistryOptions;
  readonly #informer: Informer;
  readonly #states: UnitStateWriter;
  readonly #recentFiles = new UnitFileCache();
  readonly #changed = new Listeners();
  readonly #assignments = new Map<string, Assignment>();
  readonly #unreadable = new Set<string>();
  /** The assigned units with `OnPartition=stop`. */
  readonly #leaseBound = new Set<string>();
  #settings: OperatorMetadata | null = null;
  #maintenance: Maintenance | null = null;
  #restore: Restore | null = null;
  /** Maps each unit to the mod revision of its `Release` record. */
  readonly #releases = new Map<string, Revision>();
  #snapshot: AgentSnapshot | null = null;
  #term: LeaseTerm | null = null;
  /** The assignments count as current once the informer has completed the read with this number. */
  #requiredRead = 0;
  /** The number of running calls of `#catchUp`. */
  #openChecks = 0;

  constructor(options: AgentRegistryOptions) {
    this.#options = options;
    this.#states = new UnitStateWriter(options);
    const { keys, machineId, identity, presence } = options;
    this.#informer = new Informer({
      ...options,
      ranges: [
        singleKeyRange(keys.cluster),
        keys.range('assignment', machineId),
        singleKeyRange(keys.settings(machineId)),
        singleKeyRange(keys.maintenance(machineId)),
        singleKeyRange(keys.restore),
        keys.range('release', machineId),
      ],
      clusterKey: keys.cluster,
      backsOffWhenBusy: true,
      apply: (changes) => this.#apply(changes),
    });
    const changed = (): void => this.#changed.call();
    this.#informer.onChange(changed);
    identity.onChange(changed);
    presence.listeners.onLease((term) => this.#onTerm(term));
    presence.onChange(() => {
      // Assignments may have been withdrawn while this machine was unregistered, so the agent must
      // see the current ones before it acts again.
      if (this.#openChecks === 0 && this.#isBehind()) void this.#catchUp();
      changed();
    });
  }

  start(): void {
    this.#informer.start();
  }

  close(): Promise<void> {
    return this.#informer.close();
  }

  snapshot(): AgentSnapshot {
    this.#assertRead();
    const { revision } = this.#informer;
    if (this.#snapshot?.revision !== revision) {
      this.#snapshot = {
        revision,
        assignments: [...this.#assignments.values()].sort((a, b) => (a.unit < b.unit ? -1 : 1)),
        settings: this.#settings,
        unreadable: [...this.#unreadable].sort(),
        ...this.#recovery(),
      };
    }
    return this.#snapshot;
  }

  #recovery(): Partial<AgentSnapshot> {
    const { acceptedAt, keepsNoUnits } = this.#options.identity.acceptance();
    const restore = this.#restore;
    const released = [...this.#releases].filter(([, revision]) => revision > (acceptedAt ?? 0));
    return {
      ...(acceptedAt === undefined ? {} : { acceptedAt }),
      ...(acceptedAt === undefined || keepsNoUnits === true ? {} : { keepsUnits: true }),
      ...(isOnHold(restore) ? { isOnHold: true } : {}),
      ...(restore?.hold === 'over' ? { holdEndedAt: restore.modRevision } : {}),
      ...(released.length === 0 ? {} : { released: new Set(released.map(([unit]) => unit)) }),
    };
  }

  /** Returns this machine's maintenance record. See `Registry.maintenance`. */
  maintenance(): Maintenance | null {
    this.#assertRead();
    return this.#maintenance;
  }

  #assertRead(): void {
    const { identity } = this.#options;
    identity.assertTrusted();
    // Records older than the acceptance come from the previous store, and must not be used.
    if (this.#informer.revision < (identity.acceptance().acceptedAt ?? 1)) {
      throw new StoreUnavailableError('etcd: the assignments have never been read completely');
    }
  }

  onChange(listener: () => void): Unsubscribe {
    return this.#changed.add(listener);
  }

  async unitFiles(hashes: readonly string[]): Promise<ReadonlyMap<string, string>> {
    const { store, keys } = this.#options;
    const files = new Map<string, string>();
    const missing: string[] = [];
    for (const hash of new Set(hashes)) {
      const text = this.#recentFiles.get(hash);
      if (text === undefined) missing.push(hash);
      else files.set(hash, text);
    }
    for (const chunk of inChunks(missing, filesPerTxn)) {
      const { gets } = await store.txn({
        success: chunk.map((hash) => get(singleKeyRange(keys.file(hash)))),
      });
      for (const [n, hash] of chunk.entries()) {
        const stored = gets[n]?.keys[0];
        if (stored === undefined) continue;
        files.set(hash, stored.value);
        this.#recentFiles.add(hash, stored.value);
      }
    }
    return files;
  }

  session(): string | null {
    return this.#options.presence.session();
  }

  lease(): LeaseTerm | null {
    return this.#openChecks > 0 || this.#isBehind() ? null : this.#options.presence.lease();
  }

  onLease(listener: (term: LeaseTerm) => void): Unsubscribe {
    return this.#options.presence.listeners.onLease(listener);
  }

  beforeLease(listener: (term: LeaseTerm) => Promise<void>): Unsubscribe {
    return this.#options.presence.listeners.beforeLease(listener);
  }

  async publishedUnits(): Promise<readonly string[]> {
    this.#options.identity.assertTrusted();
    return this.#states.units();
  }

  async publishStates(reports: ReadonlyMap<string, StateReport | null>): Promise<void> {
    this.#options.identity.assertTrusted();
    await this.#states.publish(reports);
  }

  /** After a gap in the lease renewals, the watch may deliver the changes of that time one by one. */
  #onTerm(term: LeaseTerm): void {
    const before = this.#term;
    this.#term = term;
    if (before !== null && !hasLease(before, term.sentAt)) void this.#catchUp();
  }

  /**
   * Keeps the agent waiting until the assignments are known to be current. An overloaded etcd causes
   * gaps on all machines, and their full reads would cause the next gap. So one small request comes
   * first, and a full read waits while etcd is slow.
   */
  async #catchUp(): Promise<void> {
    this.#openChecks += 1;
    const isCurrent = await this.#informer.isCurrent();
    this.#openChecks -= 1;
    if (!isCurrent || this.#isBehind())
      this.#requiredRead = this.#informer.resync({ mayWait: true });
    this.#changed.call();
  }

  #isBehind(): boolean {
    const registeredAt = this.#options.presence.registeredAt();
    const isOlder = registeredAt !== null && this.#informer.completeTo < registeredAt;
    return isOlder || !this.#informer.hasRead(this.#requiredRead);
  }

  #apply(changes: readonly KeyChange[]): void {
    this.#snapshot = null;
    for (const { key, stored } of changes) {
      const path = this.#options.keys.path(key);
      if (path.type === 'assignment') this.#putAssignment(path, key, stored);
      if (path.type === 'settings') this.#putSettings(path.machine, key, stored);
      if (path.type === 'maintenance') this.#putMaintenance(path.machine, key, stored);
      if (path.type === 'restore') this.#putRestore(key, stored);
      if (path.type === 'release') this.#putRelease(path.unit, stored);
    }
    this.#options.presence.isUrgent = this.#leaseBound.size > 0;
  }

  #putAssignment(
    path: { readonly machine: string; readonly unit: string },
    key: string,
    stored: StoredKey | null,
  ): void {
    this.#unreadable.delete(path.unit);
    this.#assignments.delete(path.unit);
    this.#leaseBound.delete(path.unit);
    if (stored === null) return;
    const parsed = parseAssignment(path, stored);
    if (parsed.type === 'parsed') {
      this.#assignments.set(path.unit, parsed.record);
      if (parsed.record.onPartition === 'stop') this.#leaseBound.add(path.unit);
    } else {
      this.#unreadable.add(path.unit);
      this.#report(key, parsed.problem);
    }
  }

  #putSettings(machine: string, key: string, stored: StoredKey | null): void {
    const parsed = stored === null ? null : parseSettings(machine, stored);
    // Settings that do not parse are ignored, and the last valid ones stay in effect.
    if (parsed?.type === 'malformed') this.#report(key, parsed.problem);
    else this.#settings = parsed?.record ?? null;
  }

  #putMaintenance(machine: string, key: string, stored: StoredKey | null): void {
    const parsed = stored === null ? null : parseMaintenance(machine, stored);
    // The last valid record stays. It cannot permit a reboot, because its revision is stale.
    if (parsed?.type === 'malformed') this.#report(key, parsed.problem);
    else this.#maintenance = parsed?.record ?? null;
  }

  #putRestore(key: string, stored: StoredKey | null): void {
    const parsed = stored === null ? null : parseRestore(stored);
    if (parsed?.type === 'malformed') return this.#report(key, parsed.problem);
    if (isOnHold(this.#restore)) this.#awaitAssignments();
    this.#restore = parsed?.record ?? null;
  }

  #putRelease(unit: string, stored: StoredKey | null): void {
    if (stored === null) return void this.#releases.delete(unit);
    this.#releases.set(unit, stored.modRevision);
    this.#awaitAssignments();
  }

  /**
   * Makes `lease` return null until all ranges were read again. The leader writes assignments
   * before it ends a hold or releases a unit, but the watches may deliver them in another order.
   */
  #awaitAssignments(): void {
    this.#requiredRead = this.#informer.resync();
  }

  #report(key: string, problem: string): void {
    this.#options.log.warn({ key, problem }, 'a record in etcd does not parse; it is left alone');
  }
}
