import { Readable } from 'node:stream';
import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import type { Digest } from '@muster/core/model/bundle';
import type { Revision } from '@muster/core/model/unit';
import type { Restore } from '@muster/core/recovery/restore';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import type { ParseResult } from '@muster/core/text/json-fields';
import type { Etcd3, ISnapshotResponse } from 'etcd3';
import { translateEtcdError } from '../etcd/etcd-errors.ts';
import { rangeRequestBounds } from '../etcd/etcd-messages.ts';
import { rejectAfter } from '../etcd/connect.ts';
import { parseCaRecord } from '../records/access-codec.ts';
import { parseAssignment, parseClusterIdRecord, parseUnit } from '../records/codec.ts';
import { createKeyBuilder } from '../records/keys.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { parseRestore } from '../records/restore-codec.ts';
import { prefixRange, singleKeyRange } from '../store/store.ts';
import type { KeyRange, StoredKey } from '../store/store.ts';

export interface EtcdSnapshot {
  /** The size of the snapshot, including the checksum at its end. */
  readonly bytes: number;
  /** etcd sends no faster than these are read, and cannot defragment until the last one. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** The state of the data at one moment. Health reports do not count as data. */
export interface MemberDataMark {
  readonly revision: Revision;
  readonly keyCount: number;
}

/** This timeout is long, because a member does not respond while it is defragmented. */
const silenceMs = 60_000;
const checksumBytes = 32;
/** Keys per page. A page of the largest unit files has to fit into one gRPC message. */
const pageLimits = { values: 100, keys: 2000 };

/**
 * Reads the local data of one member of etcd, which needs no quorum and works on a learner. It has
 * its own connection, so that a snapshot delays no lease renewal. It needs the role root.
 * @throws {StoreUnavailableError} from all methods
 */
export class MemberDataReader {
  readonly #client: Etcd3;
  readonly #endpoint: string;
  readonly #prefix: string;
  readonly #keys: EtcdKeyBuilder;
  readonly #cancels: (() => void)[] = [];

  constructor(client: Etcd3, endpoint: string, prefix: string) {
    this.#client = client;
    this.#endpoint = endpoint;
    this.#prefix = prefix;
    this.#keys = createKeyBuilder(prefix);
  }

  /** Starts a snapshot, and resolves once its content is fixed. Later reads are at least as new. */
  async snapshot(): Promise<EtcdSnapshot> {
    const doing = 'send a snapshot';
    const stream = await this.#ask(doing, this.#client.maintenance.snapshot());
    const cancel: unknown = Reflect.get(stream, 'cancel');
    if (!(stream instanceof Readable) || typeof cancel !== 'function') {
      throw new Error('this version of etcd3 does not return the stream of gRPC');
    }
    this.#cancels.push(() => void Reflect.apply(cancel, stream, []));
    const messages: AsyncIterator<ISnapshotResponse> = stream[Symbol.asyncIterator]();
    const next = () => this.#ask(doing, messages.next());
    const first = await next();
    if (first.done === true) throw this.#lacks('a snapshot');
    async function* chunks(): AsyncGenerator<Uint8Array> {
      for (let each = first; each.done !== true; each = await next()) yield each.value.blob;
    }
    const { blob, remaining_bytes: remaining } = first.value;
    return { bytes: blob.length + Number(remaining) + checksumBytes, chunks: chunks() };
  }

  /** Returns the id and the human-readable name of the cluster, and the format of its store. */
  async cluster(): Promise<{
    readonly id: string;
    readonly name: string;
    readonly format: number;
  }> {
    const cluster = await this.#record(this.#keys.cluster, parseClusterIdRecord);
    const authorities = await this.#record(this.#keys.authorities, parseCaRecord);
    if (cluster === null || authorities === null) throw this.#lacks('the data of a cluster');
    return { id: cluster.id, name: authorities.cluster, format: cluster.format };
  }

  restore(): Promise<Restore | null> {
    return this.#record(this.#keys.restore, parseRestore);
  }

  /** Returns a mark for `hasChangedSince`. This is cheap, because etcd only counts in its index. */
  async mark(): Promise<MemberDataMark> {
    let [revision, keyCount] = [Infinity, 0];
    for (const range of this.#rangesWithoutHealth()) {
      const request = { ...rangeRequestBounds(range), serializable: true, count_only: true };
      const call = this.#client.kv.range(request, { deadline: Infinity });
      const { header, count } = await this.#ask('answer a read', call);
      revision = Math.min(revision, Number(header.revision));
      keyCount += Number(count);
    }
    return { revision, keyCount };
  }

  /** Returns whether a key was written or removed after the mark. It may read all keys, which is slow. */
  async hasChangedSince(mark: MemberDataMark): Promise<boolean> {
    let keyCount = 0;
    for (const range of this.#rangesWithoutHealth()) {
      for await (const { modRevision } of this.#read(range, 'keys')) {
        if (modRevision > mark.revision) return true;
        keyCount += 1;
      }
    }
    return keyCount !== mark.keyCount;
  }

  /** Returns the digests of all bundles that have a record. */
  async bundles(): Promise<Digest[]> {
    const digests: Digest[] = [];
    for await (const { key } of this.#read(this.#keys.range('tree'), 'keys')) {
      const path = this.#keys.path(key);
      if (path.type === 'tree') digests.push(path.digest);
    }
    return digests;
  }

  /**
   * Maps each of these bundles that a stored unit file names to the units that have such a file, or
   * are assigned with one. It reads all unit files and units, which is slow.
   */
  async usersOf(digests: readonly Digest[]): Promise<ReadonlyMap<Digest, ReadonlySet<string>>> {
    const users = new Map<Digest, Set<string>>();
    const bundlesByText = new Map<string, Digest[]>();
    for await (const { key, value } of this.#read(this.#keys.range('file'), 'values')) {
      const path = this.#keys.path(key);
      const named = bundlesNamedIn(value).filter((digest) => digests.includes(digest));
      if (path.type === 'file' && named.length > 0) bundlesByText.set(path.hash, named);
      for (const digest of named) users.set(digest, new Set());
    }
    for (const kind of ['unit', 'assignment'] as const) {
      for await (const stored of this.#read(this.#keys.range(kind), 'values')) {
        const path = this.#keys.path(stored.key);
        if (path.type !== 'unit' && path.type !== 'assignment') continue;
        const parsed =
          path.type === 'unit' ? parseUnit(path.unit, stored) : parseAssignment(path, stored);
        if (parsed.type !== 'parsed') continue;
        for (const digest of bundlesByText.get(parsed.record.hash) ?? [])
          users.get(digest)?.add(path.unit);
      }
    }
    return users;
  }

  /** Closes the connection, and cancels any snapshot that was not read to its end. */
  close(): void {
    for (const cancel of this.#cancels.splice(0)) cancel();
    this.#client.close();
  }

  #rangesWithoutHealth(): KeyRange[] {
    // The prefix has no trailing slash, so the range includes CAs and credential values.
    const all = prefixRange(this.#prefix);
    const health = prefixRange(`${this.#prefix}/roster/health/`);
    return [
      { key: all.key, end: health.key },
      { key: health.end ?? health.key, end: all.end },
    ];
  }

  async #record<T>(key: string, parse: (stored: StoredKey) => ParseResult<T>): Promise<T | null> {
    const first = await this.#read(singleKeyRange(key), 'values').next();
    if (first.done === true) return null;
    const parsed = parse(first.value);
    if (parsed.type === 'parsed') return parsed.record;
    throw new StoreUnavailableError(`etcd at ${this.#endpoint}: ${key} ${parsed.problem}`);
  }

  /** Reads a range page by page. The pages may come from different revisions. */
  async *#read(range: KeyRange, what: keyof typeof pageLimits): AsyncGenerator<StoredKey> {
    const options = { serializable: true, keys_only: what === 'keys', limit: pageLimits[what] };
    for (let rest: KeyRange | null = range; rest !== null;) {
      const request = { ...rangeRequestBounds(rest), ...options };
      const call = this.#client.kv.range(request, { deadline: Infinity });
      const { kvs, more } = await this.#ask('answer a read', call);
      for (const { key, value, create_revision: created, mod_revision: modified } of kvs) {
        const revisions = { createRevision: Number(created), modRevision: Number(modified) };
        yield { key: String(key), value: String(value), lease: null, ...revisions };
      }
      rest = more ? { key: `${String(kvs.at(-1)?.key)}\0`, end: range.end } : null;
    }
  }

  #ask<T>(doing: string, call: Promise<T>): Promise<T> {
    return rejectAfter(silenceMs, call).catch((error: unknown) => {
      throw translateEtcdError(error, this.#endpoint, doing);
    });
  }

  #lacks(what: string): StoreUnavailableError {
    return new StoreUnavailableError(`etcd at ${this.#endpoint} does not have ${what}`);
  }
}
