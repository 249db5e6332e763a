import { eventKey } from '@muster/registry/store/store';
import type { KeyEvent } from '@muster/registry/store/store';
import { ChangeRecords } from './changes/change-records.ts';
import { MoveRecords } from './move-records.ts';
import type { Repertoire, Spec } from './specs.ts';

/** An assignment in the store, with the times of its changes. */
export interface Assignment {
  readonly hash: string;
  readonly desiredState: string;
  readonly restarts: number;
  readonly starts: number;
  /** The run that the leader has restarted for its check; null: there is none. */
  readonly restartOf: string | null;
  readonly incarnation: number;
  readonly role: string;
  /** The unit has to end on this machine before the leader removes the assignment. */
  readonly isLeaving: boolean;
  readonly revision: number;
  /** When the assignment was created. */
  readonly createdAt: number;
  /** When the assignment got its present role. */
  readonly roleSince: number;
  /** When any other field of the record last changed. */
  readonly changedAt: number;
  /** Like `changedAt`, without changes of the file that need no restart. */
  readonly interruptedAt: number;
  /** When it last requested a restart, or was made for a new unit of the same name. */
  readonly restartedAt: number;
  /** The hashes of all unit files that this machine had for the unit, oldest first. */
  readonly contents: readonly { readonly hash: string; readonly since: number }[];
}

export interface DesiredUnit {
  readonly hash: string;
  readonly desiredState: string;
  readonly revision: number;
  /** The create revision of the record. */
  readonly incarnation: number;
  readonly createdAt: number;
  /** The last change reaches one copy after the other. */
  readonly isRolling: boolean;
  /** Only the file waits for its turn. A start or restart is carried out at once. */
  readonly isFileOnly: boolean;
  /** Identifies that change; null: it is not rolling. */
  readonly rollingId: string | null;
}

interface WorldOptions {
  readonly now: () => number;
  readonly repertoire: Repertoire;
  readonly prefix: string;
}

/**
 * The records in the store, read without muster's code, and the virtual ms at which they changed.
 */
export class World {
  readonly #options: WorldOptions;
  readonly #specOf = new Map<string, Spec>();
  readonly #groupOf = new Map<string, string>();
  readonly units = new Map<string, DesiredUnit>();
  /** `machine/unit` → the assignment. */
  readonly assignments = new Map<string, Assignment>();
  /** `machine/unit` → the last assignment, even if it has been removed. */
  readonly #lastAssignments = new Map<string, Assignment>();
  /** `machine/unit` → when the assignment was last removed. */
  readonly removedAt = new Map<string, number>();
  readonly states = new Map<string, Readonly<Record<string, unknown>>>();
  /** `machine/unit` → when the state last got another ActiveState or result of its check, or ended. */
  readonly reportedAt = new Map<string, number>();
  readonly placements = new Map<string, Readonly<Record<string, unknown>>>();
  /** Unit → the machine in its `home/` record. */
  readonly pins = new Map<string, string>();
  /** Unit → the last pin that a user has given it while no present machine had it. */
  readonly chosenPins = new Map<string, { readonly machine: string; readonly at: number }>();
  /** Machine → when a user last had it forgotten. */
  readonly forgottenAt = new Map<string, number>();
  readonly moves: MoveRecords;
  readonly changes: ChangeRecords;
  /** Machine → when its presence record ended; null: present. No entry: it never registered. */
  readonly absentSince = new Map<string, number | null>();
  /** Machine → when its presence record was last written. */
  readonly registeredAt = new Map<string, number>();
  /** Machine → when its presence record was last removed. */
  readonly vanishedAt = new Map<string, number>();
  readonly settings = new Map<string, Readonly<Record<string, string | null>>>();
  /** Machines whose musterd was stopped gracefully, and whose records stay for a while. */
  readonly parked = new Set<string>();
  /** The process that leads, for example `m1.2`; null: there is no leader. */
  leader: string | null = null;
  leaderSince = 0;
  /** Group of units, or `settings` for the metadata of machines → when a client last changed it. */
  #lostTermEndedAt = -Infinity;
  readonly #requestedAt = new Map<string, number>();
  readonly #listeners = new Set<(paths: readonly string[]) => void>();

  constructor(options: WorldOptions) {
    this.#options = options;
    this.moves = new MoveRecords(options.now);
    this.changes = new ChangeRecords(options.now);
    for (const { name, units } of options.repertoire.groups) {
      for (const unit of units) this.#groupOf.set(unit, name);
    }
    for (const specs of options.repertoire.specs.values()) {
      for (const spec of specs) this.#specOf.set(`${spec.unit} ${spec.hash}`, spec);
    }
  }

  groupOf(unit: string): string {
    return this.#groupOf.get(unit) ?? unit;
  }

  specOf(unit: string, hash: string): Spec | null {
    return this.#specOf.get(`${unit} ${hash}`) ?? null;
  }

  specsOf(unit: string): readonly Spec[] {
    return this.#options.repertoire.specs.get(unit) ?? [];
  }

  /** Whether a unit that runs with the file `before` has to be restarted for the file `after`. */
  needsRestart(unit: string, before: string, after: string): boolean {
    const [old, next] = [before, after].map((hash) => this.specOf(unit, hash)?.release ?? hash);
    return old !== next;
  }

  /** Whether the unit has `Global=true`. */
  isGlobal(unit: string): boolean {
    return this.specsOf(unit)[0]?.isGlobal === true;
  }

  /** Whether the unit has `OnPartition=stop`. */
  isLeaseBound(unit: string): boolean {
    return this.specsOf(unit)[0]?.isLeaseBound === true;
  }

  isSticky(unit: string): boolean {
    return this.specsOf(unit)[0]?.isSticky === true;
  }

  /** Whether the content that the unit has on this machine is a oneshot. */
  isOneshot(machine: string, unit: string): boolean {
    const hash = this.assignments.get(`${machine}/${unit}`)?.hash ?? '';
    return this.specOf(unit, hash)?.kind === 'oneshot';
  }

  /** Whether the agent may start the unit again when it is down: with `Restart=always`. */
  mayBeHealed(unit: string): boolean {
    return this.specsOf(unit).some(({ kind }) => kind === 'always');
  }

  /** Returns the current content of a unit; null: the unit does not exist. */
  contentOf(unit: string): Spec | null {
    const desired = this.units.get(unit);
    return desired === undefined ? null : this.specOf(unit, desired.hash);
  }

  /**
   * Returns when a client last made a change that can move this unit: to a related unit, or to the
   * metadata of machines. -Infinity: never, or no change can move it.
   */
  lastRelatedRequestAt(unit: string): number {
    const specs = this.specsOf(unit);
    const group = this.groupOf(unit);
    const isAlone = [...this.#groupOf.values()].filter((name) => name === group).length === 1;
    return Math.max(
      isAlone ? -Infinity : (this.#requestedAt.get(group) ?? -Infinity),
      specs.some(({ metadata }) => metadata !== null)
        ? (this.#requestedAt.get('settings') ?? -Infinity)
        : -Infinity,
    );
  }

  /** Returns when a client last changed the unit or a related one; -Infinity: never. */
  lastRequestAt(unit: string): number {
    return this.#requestedAt.get(this.groupOf(unit)) ?? -Infinity;
  }

  /** Returns those keys of a transaction that must not change in a settled cluster. */
  unexpectedWrites(keys: readonly string[]): readonly string[] {
    const changed = keys.filter((key) => !this.#mayChangeWhenSettled(key));
    // Each write of states also writes the machine's `told/` record, which must not change alone.
    const isOfStates =
      keys.length > 1 && changed.every((key) => this.#path(key).startsWith('told/'));
    return isOfStates ? [] : changed;
  }

  /** Unused unit files are removed later, and a flapping unit reports when it stops flapping. */
  #mayChangeWhenSettled(key: string): boolean {
    const path = this.#path(key);
    if (path.startsWith('file/') || path.startsWith('lost-term/')) return true;
    // The leader returns to its usual lease when the record of the last lost term has expired.
    if (path === 'leader') return this.#options.now() - this.#lostTermEndedAt < 5_000;
    return path.startsWith('state/') && this.states.get(path.slice(6))?.['flapping'] !== undefined;
  }

  #path(key: string): string {
    return key.slice(this.#options.prefix.length);
  }

  /** Returns the assignments of a unit, sorted by machine. */
  assignmentsOf(unit: string): { machine: string; assignment: Assignment }[] {
    return [...this.assignments]
      .flatMap(([key, assignment]) => {
        const { machine, name } = split(key);
        return name === unit ? [{ machine, assignment }] : [];
      })
      .sort((a, b) => (a.machine < b.machine ? -1 : 1));
  }

  /**
   * Calls the listener after each transaction, with the keys that changed, without their prefix.
   * @returns removes the listener
   */
  onChange(listener: (paths: readonly string[]) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Applies one transaction. @returns its changes to assignments */
  commit(events: readonly KeyEvent[], by: string | null): AssignmentChange[] {
    const changes = this.#apply(events, by);
    const paths = events.map((event) => eventKey(event).slice(this.#options.prefix.length));
    for (const listener of Array.from(this.#listeners)) listener(paths);
    return changes;
  }

  #apply(events: readonly KeyEvent[], by: string | null): AssignmentChange[] {
    const changes: AssignmentChange[] = [];
    for (const event of events) {
      const key = eventKey(event);
      if (!key.startsWith(this.#options.prefix)) continue;
      const [kind = '', ...rest] = key.slice(this.#options.prefix.length).split('/');
      const name = rest.join('/');
      if (kind === 'file' || kind === 'audit') continue;
      const value = event.type === 'put' ? readRecord(event.stored.value) : null;
      const revision = event.type === 'put' ? event.stored.modRevision : event.modRevision;
      if (kind === 'assignment') changes.push(this.#assign(name, value, revision));
      else this.#record(kind, name, { value, revision, by });
    }
    return changes;
  }

  #record(
    kind: string,
    name: string,
    { value, revision, by }: { value: Fields | null; revision: number; by: string | null },
  ): void {
    const now = this.#options.now();
    this.changes.read(kind, name, value);
    switch (kind) {
      case 'unit':
        this.#requestedAt.set(this.groupOf(name), now);
        if (value === null) this.units.delete(name);
        else {
          const before = this.units.get(name);
          const rolling = value['rolling'] as { id?: string; isFileOnly?: true } | undefined;
          this.units.set(name, {
            hash: String(value['hash']),
            desiredState: desiredStateOf(value),
            revision,
            incarnation: before?.incarnation ?? revision,
            createdAt: before?.createdAt ?? now,
            isRolling: rolling !== undefined,
            isFileOnly: rolling?.isFileOnly === true,
            rollingId: rolling?.id ?? null,
          });
        }
        break;
      case 'machine':
        this.absentSince.set(name, value === null ? now : null);
        (value === null ? this.vanishedAt : this.registeredAt).set(name, now);
        if (value?.['awaySince'] == null) this.parked.delete(name);
        else this.parked.add(name);
        break;
      case 'machine-settings':
        this.#requestedAt.set('settings', now);
        this.settings.set(name, (value?.['metadata'] ?? {}) as Record<string, string | null>);
        break;
      case 'state':
        if (conditionIn(this.states.get(name)) !== conditionIn(value))
          this.reportedAt.set(name, now);
        if (value === null) this.states.delete(name);
        else this.states.set(name, value);
        break;
      case 'placement':
        if (value === null) this.placements.delete(name);
        else this.placements.set(name, value);
        break;
      case 'home':
        this.#readPin(name, value);
        break;
      case 'loss':
        if (value?.['isForgotten'] === true) this.forgottenAt.set(name, now);
        break;
      case 'moves':
      case 'rebalance':
        this.moves.readMoves(kind, value);
        break;
      case 'maintenance':
        this.moves.readMaintenance(name, value);
        break;
      case 'leader':
        // A leader writes its record again when it moves to another lease.
        if (value !== null && by !== null && this.leader === by) break;
        this.leader = value === null ? null : by;
        this.leaderSince = now;
        break;
      case 'lost-term':
        if (value === null) this.#lostTermEndedAt = now;
        break;
    }
  }

  #readPin(unit: string, value: Fields | null): void {
    if (value === null) return void this.pins.delete(unit);
    const [machine, at] = [String(value['machine']), this.#options.now()];
    this.pins.set(unit, machine);
    if (value['origin'] === undefined) return;
    this.chosenPins.set(unit, { machine, at });
    this.#requestedAt.set(this.groupOf(unit), at);
  }

  #assign(key: string, value: Fields | null, revision: number): AssignmentChange {
    const { machine, name } = split(key);
    const now = this.#options.now();
    const before = this.assignments.get(key) ?? null;
    if (value === null) {
      this.assignments.delete(key);
      this.removedAt.set(key, now);
      return { machine, unit: name, before, after: null };
    }
    const fields = {
      hash: String(value['hash']),
      desiredState: desiredStateOf(value),
      restarts: Number(value['restarts'] ?? 0),
      starts: Number(value['starts'] ?? 0),
      restartOf: (value['restartOf'] ?? null) as string | null,
      incarnation: Number(value['incarnation']),
      isLeaving: value['isLeaving'] === true,
    };
    const role = String(value['role']);
    const changed = (Object.keys(fields) as (keyof typeof fields)[]).filter(
      (k) => before?.[k] !== fields[k],
    );
    const isSame = before !== null && changed.length === 0;
    const runsOn =
      before !== null &&
      changed.every((k) => k === 'hash') &&
      !this.needsRestart(name, before.hash, fields.hash);
    const last = this.#lastAssignments.get(key);
    const isRenewed =
      last === undefined ||
      last.restarts !== fields.restarts ||
      last.incarnation !== fields.incarnation;
    const after: Assignment = {
      ...fields,
      role,
      revision,
      createdAt: before?.createdAt ?? now,
      roleSince: before !== null && before.role === role ? before.roleSince : now,
      changedAt: isSame ? before.changedAt : now,
      interruptedAt: runsOn ? before.interruptedAt : now,
      restartedAt: isRenewed ? now : last.restartedAt,
      contents: [
        ...(last?.contents ?? []),
        ...(last?.hash === fields.hash ? [] : [{ hash: fields.hash, since: now }]),
      ],
    };
    this.#lastAssignments.set(key, after);
    this.assignments.set(key, after);
    return { machine, unit: name, before, after };
  }
}

export interface AssignmentChange {
  readonly machine: string;
  readonly unit: string;
  readonly before: Assignment | null;
  readonly after: Assignment | null;
}

type Fields = Readonly<Record<string, unknown>>;

/** Returns the ActiveState of a state record, or the status of its check unless that passes. */
export function conditionIn(state: Fields | null | undefined): unknown {
  const status = (state?.['check'] as Fields | undefined)?.['status'] ?? 'passing';
  return status === 'passing' ? state?.['activeState'] : status;
}

function desiredStateOf(record: Fields): string {
  return String(record['desiredState']).replace(/-once$/, '');
}

/** Splits a key of the form `machine/unit`. */
export function split(key: string): { machine: string; name: string } {
  const slash = key.indexOf('/');
  return { machine: key.slice(0, slash), name: key.slice(slash + 1) };
}

function readRecord(value: string): Fields {
  const record: unknown = JSON.parse(value);
  if (typeof record !== 'object' || record === null) throw new Error(`not a record: ${value}`);
  return { ...record };
}
