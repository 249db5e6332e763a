import type { RemovalAuditEntry } from '@muster/core/interfaces/history';
import type { Revision } from '@muster/core/model/unit';
import {
  InvalidInputError,
  StoreFullError,
  StoreUnavailableError,
} from '@muster/core/runtime/errors';
import { encodeAudit } from './audit-codec.ts';
import { put, remove, unchanged, getKey } from '../store/store.ts';
import type { Compare, Delete, Put, Store, StoredKey } from '../store/store.ts';
import { newNonce } from '../store/nonce.ts';

/** Operations that etcd carries out together, if none of the expected keys has changed. */
export interface ConditionalWrite {
  /** Maps each key to the mod revision that it must still have. 0 means that it must not exist. */
  readonly expect: ReadonlyMap<string, Revision>;
  /** These keys must still exist. Changes of their values cause no conflict. */
  readonly whileExists?: readonly Pick<StoredKey, 'key' | 'createRevision'>[];
  /** The puts and deletes, with at most one for each key. */
  readonly ops: readonly (Put | Delete)[];
  /**
   * A random string in the new value of an expected key. If the response is lost, the writer
   * recognizes its own record by it. Null if no expected key is put.
   */
  readonly nonce: string | null;
  /** Entries for the audit record, which is part of the same transaction. */
  readonly audit?: readonly RemovalAuditEntry[];
}

/** Writes one record if it still has the expected revision, or removes it if `record` is null. */
export function recordWrite<T>(
  key: string,
  expected: Revision,
  record: T | null,
  encode: (record: T, nonce: string) => string,
): ConditionalWrite {
  if (record === null) return removalWrite(key, expected);
  const nonce = newNonce();
  return { expect: new Map([[key, expected]]), ops: [put(key, encode(record, nonce))], nonce };
}

export function removalWrite(key: string, expected: Revision): ConditionalWrite {
  return { expect: new Map([[key, expected]]), ops: [remove(key)], nonce: null };
}

export function unconditionalWrite(ops: ConditionalWrite['ops']): ConditionalWrite {
  return { expect: new Map(), ops, nonce: null };
}

/** `fenced` means that the leader or the store has changed, so nothing was written. */
export type WriteOutcome =
  | { readonly type: 'written'; readonly revision: Revision }
  | { readonly type: 'conflict' }
  | { readonly type: 'fenced' };

/** The maximum size of a transaction. etcd's defaults are 128 operations and 1.5 MiB. */
export interface TxnLimits {
  readonly maxOps: number;
  readonly maxBytes: number;
}

export const etcdTxnLimits: TxnLimits = { maxOps: 128, maxBytes: 1_400_000 };

/**
 * Groups changes, in order, into batches that fit into one transaction. Two changes of the same key
 * are in different batches, unless both put the same value. A batch has one audit record.
 */
export function batchWrites<T extends ConditionalWrite>(
  changes: readonly T[],
  limits: TxnLimits,
): T[][] {
  const batches: T[][] = [];
  let batch: T[] = [];
  let load = new TransactionSize();
  for (const change of changes) {
    if (!load.takes(change, limits)) {
      batches.push(batch);
      batch = [];
      load = new TransactionSize();
    }
    load.add(change);
    batch.push(change);
  }
  if (batch.length > 0) batches.push(batch);
  return batches;
}

/** Counts what one transaction contains so far. */
class TransactionSize {
  /** Maps each key to the value that is put, or to null if the key is removed. */
  readonly #written = new Map<string, string | null>();
  readonly #expected = new Set<string>();
  #bytes = 0;
  #hasAudit = false;

  takes(change: ConditionalWrite, { maxOps, maxBytes }: TxnLimits): boolean {
    if (this.#expected.size === 0 && this.#written.size === 0) return true;
    if (change.expect.keys().some((key) => this.#written.has(key))) return false;
    const fresh = change.ops.filter((op) => !this.#shares(op));
    if (fresh.some((op) => this.#written.has(op.key))) return false;
    const asked = comparedKeys(change).filter((key) => !this.#expected.has(key));
    // One compare is reserved for the fence.
    if (1 + this.#expected.size + asked.length > maxOps) return false;
    const audits = this.#hasAudit || change.audit !== undefined ? 1 : 0;
    if (this.#written.size + fresh.length + audits > maxOps) return false;
    return this.#bytes + sizeOf(fresh) + auditSize(change) <= maxBytes;
  }

  add(change: ConditionalWrite): void {
    this.#bytes += sizeOf(change.ops.filter((op) => !this.#shares(op))) + auditSize(change);
    if (change.audit !== undefined) this.#hasAudit = true;
    for (const op of change.ops) this.#written.set(op.key, op.type === 'put' ? op.value : null);
    for (const key of comparedKeys(change)) this.#expected.add(key);
  }

  #shares(op: Put | Delete): boolean {
    return op.type === 'put' && this.#written.get(op.key) === op.value;
  }
}

function comparedKeys({ expect, whileExists = [] }: ConditionalWrite): string[] {
  return [...expect.keys(), ...whileExists.map(({ key }) => key)];
}

function sizeOf(ops: readonly (Put | Delete)[]): number {
  // Values may have multi-byte characters, and `Buffer.byteLength` is exact and cheap.
  return ops.reduce(
    (sum, op) => sum + 100 + op.key.length + (op.type === 'put' ? Buffer.byteLength(op.value) : 0),
    0,
  );
}

function auditSize({ audit }: ConditionalWrite): number {
  return audit === undefined ? 0 : Buffer.byteLength(encodeAudit(audit));
}

interface WriteOptions {
  readonly store: Store;
  /** Key of the audit record. */
  readonly auditKey: string;
  /** The condition of every transaction, such as that this process still leads. */
  readonly fence: Compare;
  /** An optional second condition. If it fails, the outcome is `fenced` as well. */
  readonly guard?: Compare | undefined;
  readonly changes: readonly ConditionalWrite[];
}

/**
 * Writes changes in order, in as few transactions as etcd's limits allow. If a transaction fails,
 * the changes whose expected keys have changed are left out, and the others are tried again.
 * @returns one outcome for each change
 * @throws {StoreFullError} only changes that remove keys were written
 * @throws {StoreUnavailableError} it is not known what was written
 * @throws {InvalidInputError} one change exceeds etcd's limits; those before it were written
 */
export async function commitWritesInBatches(
  options: WriteOptions,
): Promise<readonly WriteOutcome[]> {
  const numbered = options.changes.map((change, index) => ({ index, ...change }));
  const outcomes: WriteOutcome[] = numbered.map(() => ({ type: 'fenced' }));
  let full: StoreFullError | null = null;
  const maxOps = etcdTxnLimits.maxOps - (options.guard === undefined ? 0 : 1);
  for (const packed of batchWrites(numbered, { ...etcdTxnLimits, maxOps })) {
    let batch = packed;
    while (batch.length > 0) {
      let attempt: Attempt<(typeof batch)[number]>;
      try {
        attempt = await writeBatch(options, batch);
      } catch (error) {
        if (!(error instanceof StoreFullError)) throw error;
        // A full etcd still deletes keys, so removals are retried without their audit record.
        const removals = batch
          .filter(isRemoval)
          .map(({ expect, ops, nonce, index }) => ({ expect, ops, nonce, index }));
        if (removals.length < batch.length) full = error;
        batch = removals;
        if (batch.length === 0) break;
        attempt = await writeBatch(options, batch);
      }
      if (attempt.type === 'fenced') return outcomes;
      if (attempt.type === 'written') {
        for (const { index } of batch) {
          outcomes[index] = { type: 'written', revision: attempt.revision };
        }
        break;
      }
      const faulty = new Set(attempt.faulty);
      for (const change of faulty) {
        outcomes[change.index] = isDone(change, attempt.now)
          ? { type: 'written', revision: attempt.revision }
          : { type: 'conflict' };
      }
      batch = batch.filter((change) => !faulty.has(change));
    }
  }
  if (full !== null) throw full;
  return outcomes;
}

function isRemoval({ ops }: ConditionalWrite): boolean {
  return ops.every(({ type }) => type === 'delete');
}

type CurrentKeys = ReadonlyMap<string, StoredKey>;

type Attempt<T> =
  | { readonly type: 'written'; readonly revision: Revision }
  | { readonly type: 'fenced' }
  | {
      readonly type: 'refused';
      readonly faulty: readonly T[];
      readonly now: CurrentKeys;
      readonly revision: Revision;
    };

async function writeBatch<T extends ConditionalWrite>(
  { store, fence, guard, auditKey }: WriteOptions,
  batch: readonly T[],
): Promise<Attempt<T>> {
  const expected = new Map(batch.flatMap((change) => [...change.expect]));
  const ops = new Map(batch.flatMap((change) => change.ops.map((op) => [op.key, op] as const)));
  const audit = batch.flatMap((change) => change.audit ?? []);
  if (audit.length > 0) {
    ops.set(auditKey, put(auditKey, encodeAudit(audit)));
  }
  const fences = guard === undefined ? [fence] : [fence, guard];
  if (Math.max(ops.size, fences.length + expected.size) > etcdTxnLimits.maxOps) {
    throw new InvalidInputError(`one change of ${ops.size} keys is more than etcd writes at once`);
  }
  const kept = new Map(
    batch
      .flatMap(({ whileExists = [] }) => whileExists)
      .map((one) => [one.key, one.createRevision]),
  );
  const look = [...fences.map(({ key }) => key), ...expected.keys(), ...kept.keys()].map((key) =>
    getKey(key),
  );
  const compare = [...expected].map(([key, revision]) => unchanged(key, revision));
  for (const [key, equals] of kept) compare.push({ target: 'create', key, equals });
  const attempt = await store
    .txn({ compare: [...fences, ...compare], success: [...ops.values()], failure: look })
    .catch(async (error: unknown) => {
      if (!(error instanceof StoreUnavailableError) || error instanceof StoreFullError) throw error;
      const seen = await store.txn({ success: look });
      if (ownRevision(batch, nowOf(seen.gets)) === null) throw error;
      return { ...seen, succeeded: false };
    });
  if (attempt.succeeded) return { type: 'written', revision: attempt.revision };
  const now = nowOf(attempt.gets);
  const own = ownRevision(batch, now);
  if (own !== null) return { type: 'written', revision: own };
  if (fences.some((each) => !holds(each, now.get(each.key)))) return { type: 'fenced' };
  const faulty = batch.filter(
    ({ expect, whileExists = [] }) =>
      [...expect].some(([key, revision]) => (now.get(key)?.modRevision ?? 0) !== revision) ||
      whileExists.some((one) => now.get(one.key)?.createRevision !== one.createRevision),
  );
  // The compare and the read were atomic, so some key must differ unless etcd is inconsistent.
  if (faulty.length === 0) throw new StoreUnavailableError('etcd refused a write without a reason');
  return { type: 'refused', faulty, now, revision: attempt.revision };
}

function nowOf(gets: readonly { readonly keys: readonly StoredKey[] }[]): CurrentKeys {
  return new Map(gets.flatMap((page) => page.keys.map((stored) => [stored.key, stored] as const)));
}

/** Finds the batch's own write by its nonce. One key is enough, because a batch is atomic. */
function ownRevision(batch: readonly ConditionalWrite[], now: CurrentKeys): Revision | null {
  for (const { expect, nonce } of batch) {
    if (nonce === null) continue;
    for (const key of expect.keys()) {
      const stored = now.get(key);
      if (stored?.value.includes(nonce) === true) return stored.modRevision;
    }
  }
  return null;
}

function holds(fence: Compare, stored: StoredKey | undefined): boolean {
  switch (fence.target) {
    case 'create':
      return (stored?.createRevision ?? 0) === fence.equals;
    case 'mod':
      return (stored?.modRevision ?? 0) === fence.equals;
    case 'lease':
      return (stored?.lease ?? null) === fence.equals;
  }
}

/** A change that only removes keys is complete if another writer has removed them already. */
function isDone({ ops, expect }: ConditionalWrite, now: CurrentKeys): boolean {
  return ops.every((op) => op.type === 'delete' && expect.has(op.key) && !now.has(op.key));
}
