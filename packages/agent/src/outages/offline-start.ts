import type { AgentRegistry, AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type { StoreConnectivity } from '@muster/core/interfaces/leadership';
import type {
  AssignmentDiskStore,
  CachedAssignments,
  SavedMachineLease,
} from '@muster/core/interfaces/local-state';
import type { Assignment } from '@muster/core/model/assignment';
import type { Clock, Unsubscribe } from '@muster/core/runtime/clock';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { planUnitTask } from '../decide/plan.ts';
import type { MachineFacts, UnitInput, UnitTask } from '../decide/unit-task.ts';

/** A source of assignments: etcd, or the copy on disk. */
export type AssignmentReader = Pick<AgentRegistry, 'snapshot' | 'unitFiles'>;

export interface OfflineStartOptions extends ClockAndLog {
  readonly connectivity: StoreConnectivity;
  readonly assignments: AssignmentDiskStore;
  /** `agent.offline`: how long etcd has to be silent first. Null disables offline starts. */
  readonly afterMs: number | null;
  /** Why offline starts are forbidden in this boot, or null. See `offlineStartBlocker`. */
  readonly barrier: string | null;
}

/** What the files of this machine say about the present boot. */
export interface LocalBootRecords {
  readonly bootId: string;
  readonly lease: SavedMachineLease | null;
  /** The boot in which this machine was refused for having a duplicate machine-id, or null. */
  readonly refusedIn: string | null;
}

/**
 * Returns why this machine must not start units without etcd in this boot, or null if it may.
 *
 * The lease is written to disk before it is used. Without a lease of this boot, the machine was
 * therefore not registered in it, and cannot have got new assignments.
 */
export function offlineStartBlocker({ bootId, lease, refusedIn }: LocalBootRecords): string | null {
  if (refusedIn === bootId) return 'another machine with its id was seen alive';
  if (lease?.bootId === bootId) return 'it was registered in this boot, and its units run';
  return null;
}

/**
 * Like `planUnitTask`, for a boot in which etcd has never answered. It only starts units. Stops and
 * restarts wait until the machine has read its present assignments from etcd. Pure.
 */
export function planOfflineUnitStart(input: UnitInput, facts: MachineFacts): UnitTask | null {
  const { assignment, checkpoint } = input;
  if (assignment === null || !mayStartOffline(assignment)) return null;
  const answers = checkpoint?.answers ?? 0;
  const isOfAnother = answers !== 0 && answers !== assignment.modRevision;
  if (isOfAnother) return null;
  // `mayStartOffline` excludes the units that need the lease.
  const task = planUnitTask(input, { ...facts, isLeaseValid: true });
  return task === null || task.job === null || task.job === 'start' ? task : null;
}

/** Returns whether the unit may be started even though another machine may have it by now. */
function mayStartOffline({ role, isLeaving, onPartition, needsLease }: Assignment): boolean {
  return role === 'holder' && isLeaving !== true && onPartition === undefined && !needsLease;
}

const checkEveryMs = 1_000;

/**
 * Lets the agent start units if the machine boots while etcd cannot be reached. When etcd has been
 * silent for long enough, this class supplies the assignments that `AssignmentCache` has copied to
 * disk. They are valid until etcd answers.
 *
 * If the file cannot be read, nothing is started. docs/reference/guarantees.md ("Booting without
 * etcd") has the rules.
 */
export class OfflineStart {
  readonly #options: OfflineStartOptions;
  readonly #outage: EtcdOutageStopwatch;
  #afterMs: number | null;
  #barrier: string | null;
  /** Undefined until the cache file has been read. Null if it has no usable assignments. */
  #reader: AssignmentReader | null | undefined;
  #units = 0;
  #wasDue = false;
  readonly #listeners = new Listeners();

  constructor(options: OfflineStartOptions) {
    this.#options = options;
    this.#outage = new EtcdOutageStopwatch(options.connectivity, options.clock);
    this.#afterMs = options.afterMs;
    this.#barrier = options.barrier;
  }

  /** Changes `OfflineStartOptions.afterMs`. */
  setAfter(ms: number | null): void {
    this.#afterMs = ms;
  }

  /** Forbids starting units without etcd for the rest of this boot. */
  forbid(reason: string): void {
    this.#barrier = reason;
    this.#reader = undefined;
  }

  /**
   * Returns how many units run from the cache, or null if the agent uses the assignments in etcd.
   */
  units(): number | null {
    return this.#wasDue && this.#reader != null ? this.#units : null;
  }

  /** Calls back when `reader` or `units` may return something else. */
  onChange(listener: () => void): Unsubscribe {
    return this.#listeners.add(listener);
  }

  /** Watches the connection to etcd until starts are forbidden or the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    while (!signal.aborted && this.#barrier === null) {
      if (this.#isDue() !== this.#wasDue) {
        this.#wasDue = !this.#wasDue;
        if (!this.#wasDue) log.info({}, 'etcd answers again: no more units are started without it');
        this.#listeners.call();
      }
      await clock.sleep(checkEveryMs, signal);
    }
    this.#wasDue = false;
  }

  /**
   * Returns the cached assignments, or null if nothing may be started without etcd now. As soon as
   * etcd responds, `snapshot` of the result throws.
   */
  async reader(): Promise<AssignmentReader | null> {
    if (!this.#wasDue || !this.#isDue()) return null;
    if (this.#reader === undefined) {
      this.#reader = await this.#read();
      this.#listeners.call();
    }
    return this.#reader;
  }

  #isDue(): boolean {
    const silentMs = this.#outage.ms();
    return this.#barrier === null && this.#afterMs !== null && silentMs >= this.#afterMs;
  }

  async #read(): Promise<AssignmentReader | null> {
    const { assignments: store, log } = this.#options;
    const cached = await store.load();
    if (cached === null) return null;
    const { files, acceptedAt } = cached;
    const assignments = startable(cached);
    this.#units = assignments.length;
    log.warn(
      { units: this.#units },
      'etcd has not answered since this machine booted: the units that it had are started',
    );
    const revision = assignments.reduce((max, a) => Math.max(max, a.modRevision), 1);
    const snapshot: AgentSnapshot = {
      revision,
      assignments,
      settings: null,
      unreadable: [],
      ...(acceptedAt === undefined ? {} : { acceptedAt, keepsUnits: true }),
    };
    return {
      snapshot: () => {
        if (this.#isDue()) return snapshot;
        throw new StoreUnavailableError('etcd answers again, but its records are not read yet');
      },
      unitFiles: async (hashes) => new Map([...files].filter(([hash]) => hashes.includes(hash))),
    };
  }
}

function startable({ assignments, files }: CachedAssignments): Assignment[] {
  return assignments.filter((each) => mayStartOffline(each) && files.has(each.hash));
}

/** After a longer gap between two checks, the process was stopped or the machine suspended. */
const longestGapMs = 10_000;

/**
 * Measures how long etcd has not answered. `ms` has to be called every few seconds. After a longer
 * gap the outage is timed from zero again, because etcd may have been reachable meanwhile.
 */
export class EtcdOutageStopwatch {
  readonly #connectivity: StoreConnectivity;
  readonly #clock: Clock;
  #since: number;
  #checkedAt: number;

  constructor(contact: StoreConnectivity, clock: Clock) {
    this.#connectivity = contact;
    this.#clock = clock;
    this.#since = clock.monotonic();
    this.#checkedAt = this.#since;
  }

  /** Returns how long etcd has been silent, in ms, not counting time before this timer existed. */
  ms(): number {
    const now = this.#clock.monotonic();
    if (now - this.#checkedAt > longestGapMs) this.#since = now;
    this.#checkedAt = now;
    return now - Math.max(this.#since, this.#connectivity.answeredAt() ?? this.#since);
  }
}
