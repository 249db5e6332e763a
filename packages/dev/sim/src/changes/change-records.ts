type Fields = Readonly<Record<string, unknown>>;

type PerMachine = Readonly<Record<string, { readonly restarts: number }>>;

/** A failure in a `change/` record. */
export interface Failure {
  readonly id: string;
  readonly hash: string;
  readonly isRestart?: true;
  readonly unit: string;
  readonly machine: string;
  readonly code: string;
  readonly rolledBack: readonly { readonly unit: string; readonly machine: string }[];
}

interface Change {
  readonly good: readonly { readonly hash: string; readonly units: readonly string[] }[];
  readonly failures: readonly Failure[];
}

/** An `address/` record, which may have been removed. */
interface Listing {
  readonly isUp: boolean;
  /** When `isUp` got its value. */
  readonly since: number;
}

export interface ProjectRevision {
  readonly number: number;
  readonly storedAt: number;
  /** The launched units. `since` is the revision that last changed the unit. */
  readonly units: ReadonlyMap<string, { readonly hash: string; readonly since: number }>;
}

/** Returns the template of an instance, and the name of any other unit. */
export function changeNameOf(unit: string): string {
  return unit.replace(/@.*\./, '@.');
}

/** The records `address/`, `change/`, `project/` and `revision/`, read without muster's code. */
export class ChangeRecords {
  readonly #now: () => number;
  /** By template or unit. */
  readonly records = new Map<string, Change>();
  /** By `machine/unit`. */
  readonly listings = new Map<string, Listing>();
  /** The revisions of the only project, by number. */
  readonly revisions = new Map<number, ProjectRevision>();
  project: { readonly revision: number; readonly done: readonly number[] } | null = null;
  /** Unit → its counters of restarts on single machines, before and after its last write. */
  readonly #restarts = new Map<string, readonly [before: PerMachine, after: PerMachine]>();
  readonly #news: string[] = [];

  constructor(now: () => number) {
    this.#now = now;
  }

  failuresOf(unit: string): readonly Failure[] {
    return this.records.get(changeNameOf(unit))?.failures ?? [];
  }

  /** Returns the stored failure of a new file; null: there is none. */
  failureOfFile(unit: string, hash: string): Failure | null {
    return this.failuresOf(unit).find((one) => one.hash === hash && one.isRestart !== true) ?? null;
  }

  /** Whether the last write of the unit has asked for a restart on this machine alone. */
  isLastRestartOf(unit: string, machine: string): boolean {
    const [before, after] = this.#restarts.get(unit) ?? [];
    return (after?.[machine]?.restarts ?? 0) > (before?.[machine]?.restarts ?? 0);
  }

  /** Describes the writes since the last call, for the trace. */
  takeNews(): readonly string[] {
    return this.#news.splice(0);
  }

  /** @param value - null: the record is removed */
  read(kind: string, name: string, value: Fields | null): void {
    if (kind === 'change' || kind === 'project')
      this.#news.push(`${kind}/${name} ${JSON.stringify(value, brief)}`);
    if (kind === 'unit') {
      const counters = (value?.['perMachine'] ?? {}) as PerMachine;
      this.#restarts.set(name, [this.#restarts.get(name)?.[1] ?? {}, counters]);
    }
    if (kind === 'address') this.#readAddress(name, value?.['isUp'] === true);
    if (kind === 'revision' && value !== null) this.#readRevision(name, value);
    if (kind === 'project')
      this.project = value && { revision: Number(value['revision']), done: listOf(value, 'done') };
    if (kind !== 'change') return;
    if (value === null) this.records.delete(name);
    else
      this.records.set(name, { good: listOf(value, 'good'), failures: listOf(value, 'failures') });
  }

  #readAddress(name: string, isUp: boolean): void {
    const key = name.split('/').reverse().join('/');
    if ((this.listings.get(key)?.isUp ?? false) === isUp) return;
    this.listings.set(key, { isUp, since: this.#now() });
    this.#news.push(`${key} is ${isUp ? 'listed' : 'no longer listed'} as up`);
  }

  #readRevision(name: string, value: Fields): void {
    const number = Number(name.split('/')[1]);
    const units = Object.entries(value['units'] as Record<string, Fields>)
      .filter(([, { desiredState }]) => desiredState === undefined)
      .map(
        ([unit, { hash, since }]) => [unit, { hash: String(hash), since: Number(since) }] as const,
      );
    this.revisions.set(number, { number, storedAt: this.#now(), units: new Map(units) });
  }
}

function brief(field: string, value: unknown): unknown {
  if (field === 'hash') return String(value).slice(0, 7);
  // A request by hand has a random id, and the same seed has to give the same trace.
  if (field === 'id' && !String(value).includes('/')) return 'by hand';
  return field === 'nonce' || field === 'invocationId' ? undefined : value;
}

function listOf<T>(record: Fields, field: string): readonly T[] {
  const list = record[field];
  if (!Array.isArray(list)) throw new Error(`no list ${field} in ${JSON.stringify(record)}`);
  return list as T[];
}
