import type {
  AgentRegistry,
  AgentSnapshot,
  StateReport,
} from '@muster/core/interfaces/agent-registry';
import type { Assignment } from '@muster/core/model/assignment';
import { hasLease } from '@muster/core/model/lease-term';
import type { LeaseTerm } from '@muster/core/model/lease-term';
import type { OperatorMetadata } from '@muster/core/model/machine';
import type { Maintenance } from '@muster/core/model/maintenance';
import { isUpgraded } from '@muster/core/model/releases';
import type { Revision } from '@muster/core/model/unit';
import { isRestorePending as isOnHold } from '@muster/core/recovery/restore';
import type { Restore } from '@muster/core/recovery/restore';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import { parseAssignment, parseClusterIdRecord, parseSettings } from './records/codec.ts';
import { parseMaintenance } from './records/maintenance-codec.ts';
import { parseRestore } from './records/restore-codec.ts';
import { Informer } from './view/informer.ts';
import type { WatchContext } from './view/informer.ts';
import { UnitFileCache } from './view/unit-file-cache.ts';
import type { KeyChange } from './view/diff.ts';
import type { PresenceHeartbeat } from './presence/presence.ts';
import { UnitStateWriter } from './presence/state-writer.ts';
import { inChunks, singleKeyRange, getKey } from './store/store.ts';
import type { StoredKey } from './store/store.ts';
import { recordOrWarn } from './records/kind.ts';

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
  /** The assigned units that stop without a lease. */
  readonly #leaseBound = new Set<string>();
  #settings: OperatorMetadata | null = null;
  #maintenance: Maintenance | null = null;
  #restore: Restore | null = null;
  #format = 0;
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
        ...(isUpgraded({ format: this.#format }) && { isUpgraded: true }),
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
      ...(restore === null ? {} : { restore }),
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
      const { gets } = await store.txn({ success: chunk.map((hash) => getKey(keys.file(hash))) });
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
    for (const change of changes) this.#put(change);
    this.#options.presence.isUrgent = this.#leaseBound.size > 0;
  }

  #put({ key, stored }: KeyChange): void {
    const { keys, log } = this.#options;
    const path = keys.path(key);
    if (path.type === 'assignment') {
      const assignment = stored && recordOrWarn(parseAssignment(path, stored), key, log);
      this.#putAssignment(path.unit, assignment);
    } else if (path.type === 'settings') {
      const settings = stored && recordOrWarn(parseSettings(path.machine, stored), key, log);
      // Settings that do not parse are ignored, and the last valid ones stay in effect.
      if (settings !== undefined) this.#settings = settings;
    } else if (path.type === 'maintenance') {
      const maintenance = stored && recordOrWarn(parseMaintenance(path.machine, stored), key, log);
      // The last valid record stays. It cannot permit a reboot, because its revision is stale.
      if (maintenance !== undefined) this.#maintenance = maintenance;
    } else if (path.type === 'restore') {
      const restore = stored && recordOrWarn(parseRestore(stored), key, log);
      if (restore === undefined) return;
      if (isOnHold(this.#restore)) this.#awaitAssignments();
      this.#restore = restore;
    } else if (path.type === 'cluster') {
      const cluster = stored && recordOrWarn(parseClusterIdRecord(stored), key, log);
      this.#format = cluster?.format ?? this.#format;
    } else if (path.type === 'release') this.#putRelease(path.unit, stored);
  }

  /** @param assignment - null if it was removed, and undefined if it is damaged */
  #putAssignment(unit: string, assignment: Assignment | null | undefined): void {
    this.#unreadable.delete(unit);
    this.#assignments.delete(unit);
    this.#leaseBound.delete(unit);
    if (assignment === undefined) this.#unreadable.add(unit);
    else if (assignment !== null) this.#assignments.set(unit, assignment);
    if (assignment?.onPartition === 'stop' || assignment?.needsLease) this.#leaseBound.add(unit);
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
}
