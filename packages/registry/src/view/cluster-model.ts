import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { CorruptRecord } from '@muster/core/model/cluster';
import type { Revision } from '@muster/core/model/unit';
import { parseClusterIdRecord } from '../records/codec.ts';
import type { ParsedKey, EtcdKeyBuilder } from '../records/keys.ts';
import { recordOrNull } from '../records/kind.ts';
import type { KeyParts, RecordKind, RecordOf } from '../records/kind.ts';
import { recordKinds } from '../records/kinds.ts';
import type { RecordKindName, RecordKinds } from '../records/kinds.ts';
import type { StoredKey } from '../store/store.ts';
import type { KeyChange } from './diff.ts';

const maxFormerMachines = 10_000;

/** The container for the records of one kind: a single record, or a map for each key part. */
type Held<Names, T> = Names extends [string, infer Second extends string]
  ? Map<string, Map<KeyParts<Second>[Second], T>>
  : Names extends [string]
    ? Map<string, T>
    : T | null;

/** The fields of the snapshot that are derived from the table in kinds.ts. */
type Records = {
  [
    K in RecordKindName as RecordKinds[K] extends { field: infer Field extends string }
      ? Field
      : never
  ]: Held<RecordKinds[K]['names'], RecordOf<RecordKinds[K]>>;
};

/**
 * Holds the decoded records of the cluster. Snapshots share its maps, so they change with the next
 * `apply`.
 */
export class ClusterRecordCache {
  readonly #keys: EtcdKeyBuilder;
  readonly #records = noRecords();
  readonly #fileRevisions = new Map<string, Revision>();
  readonly #hostnames = new Map<string, string>();
  readonly #gone = new Map<string, 'missed' | 'forgotten'>();
  readonly #problems = new Map<string, string>();
  #format = 1;
  #lastCordon: Revision = 0;
  #corrupt: readonly CorruptRecord[] = [];

  constructor(keys: EtcdKeyBuilder) {
    this.#keys = keys;
  }

  snapshot(revision: Revision, clusterId: string): ClusterSnapshot {
    return {
      revision,
      clusterId,
      format: this.#format,
      fileRevisions: this.#fileRevisions,
      hostnames: this.#hostnames,
      gone: this.#gone,
      lastCordon: this.#lastCordon,
      corrupt: this.#corrupt,
      ...this.#records,
    };
  }

  hasUnit(name: string): boolean {
    return this.#records.units.has(name);
  }

  /** Applies changes of keys, and returns those of the changed records that do not parse. */
  apply(
    changes: readonly KeyChange[],
    onChange?: (path: ParsedKey) => void,
  ): readonly CorruptRecord[] {
    const corrupt: CorruptRecord[] = [];
    let hadProblem = false;
    for (const { key, stored } of changes) {
      hadProblem = this.#problems.delete(key) || hadProblem;
      const path = this.#keys.path(key);
      onChange?.(path);
      const problem = this.#put(path, stored);
      if (problem === null) continue;
      this.#problems.set(key, problem);
      corrupt.push({ key, problem });
    }
    if (hadProblem || corrupt.length > 0) {
      this.#corrupt = [...this.#problems]
        .map(([key, problem]) => ({ key, problem }))
        .sort((a, b) => (a.key < b.key ? -1 : 1));
    }
    return corrupt;
  }

  /** Stores or removes a record. Returns the parse error if it is malformed, and otherwise null. */
  #put(path: ParsedKey, stored: StoredKey | null): string | null {
    if (path.type === 'unknown') return null;
    if (path.type === 'cluster')
      this.#format = recordOrNull(stored ? parseClusterIdRecord(stored) : undefined)?.format ?? 1;
    if (path.type === 'lastCordon') this.#lastCordon = stored?.modRevision ?? 0;
    if (path.type === 'machine' && stored === null) this.#keepHostname(path.machine);
    if (path.type === 'file') put(this.#fileRevisions, path.hash, stored?.modRevision ?? null);
    const kind: RecordKind = recordKinds[path.type];
    if (kind.field === undefined) return null;
    const parsed = stored && kind.parse(path, stored);
    const record = parsed?.type === 'parsed' ? parsed.record : null;
    putRecord(this.#records, kind.field, kind, path, record);
    this.#noteGone(path, stored === null);
    return parsed?.type === 'malformed' ? parsed.problem : null;
  }

  #keepHostname(id: string): void {
    const machine = this.#records.machines.get(id);
    if (machine !== undefined) remember(this.#hostnames, id, machine.hostname);
  }

  /** Remembers vanished machines, as a failover or `machine forget` leaves no record behind. */
  #noteGone(path: ParsedKey, isRemoved: boolean): void {
    if (path.type !== 'machine' && path.type !== 'assignment' && path.type !== 'loss') return;
    const { machines, losses } = this.#records;
    const id = path.machine;
    if (machines.has(id)) this.#gone.delete(id);
    else if (losses.get(id)?.isForgotten === true) remember(this.#gone, id, 'forgotten');
    else if (isRemoved && !this.#gone.has(id)) remember(this.#gone, id, 'missed');
  }
}

function remember<T>(byMachine: Map<string, T>, id: string, value: T): void {
  byMachine.set(id, value);
  const [oldest = ''] = byMachine.keys();
  if (byMachine.size > maxFormerMachines) byMachine.delete(oldest);
}

function noRecords(): Records {
  const fields = Object.values<RecordKind>(recordKinds).flatMap(({ field, outer }) =>
    field === undefined ? [] : [[field, outer === undefined ? null : new Map()]],
  );
  return Object.fromEntries(fields) as Records;
}

/** Stores a record, or removes it if `record` is null. No inner map is left empty. */
function putRecord(
  records: Record<string, unknown>,
  field: string,
  { outer, inner }: RecordKind,
  parts: KeyParts,
  record: unknown,
): void {
  if (outer === undefined) return void (records[field] = record);
  const map = records[field] as Map<unknown, unknown>;
  const name = parts[outer];
  if (inner === undefined) return put(map, name, record);
  const nested = (map.get(name) ?? new Map()) as Map<unknown, unknown>;
  put(nested, parts[inner], record);
  put(map, name, nested.size === 0 ? null : nested);
}

/** Sets an entry, or removes it if `value` is null. */
function put<Key, T>(map: Map<Key, T>, key: Key, value: T | null): void {
  if (value === null) map.delete(key);
  else map.set(key, value);
}
