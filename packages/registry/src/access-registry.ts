import type { AccessRegistry, IdentityView } from '@muster/core/interfaces/access';
import { isRevoked } from '@muster/core/model/access';
import type { Authorities, Identity, JoinToken } from '@muster/core/model/access';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { ConflictError, StoreUnavailableError } from '@muster/core/runtime/errors';
import type { ParseResult } from '@muster/core/text/json-fields';
import {
  encodeIdentity,
  parseCaRecord,
  parseHolder,
  parseTokenRecord,
} from './records/access-codec.ts';
import { newNonce } from './store/nonce.ts';
import { get, singleKeyRange, put, remove, unchanged, getKey } from './store/store.ts';
import type { KeyRange, StoredKey } from './store/store.ts';
import type { KeyChange } from './view/diff.ts';
import { Informer } from './view/informer.ts';
import type { WatchContext } from './view/informer.ts';

type Parse<T> = (stored: StoredKey) => ParseResult<T>;

export class EtcdAccessRegistry implements AccessRegistry {
  readonly #options: WatchContext;
  #view: StoreHolderView | null = null;
  #isClosed = false;

  constructor(options: WatchContext) {
    this.#options = options;
  }

  authorities(): Promise<Authorities | null> {
    return this.#one(this.#options.keys.authorities, parseCaRecord);
  }

  async found(authorities: Authorities, firstServer: Identity): Promise<Authorities> {
    const { store, keys, identity } = this.#options;
    await identity.verify();
    const { gets } = await store.txn({
      compare: [{ target: 'create', key: keys.authorities, equals: 0 }],
      success: [
        put(keys.authorities, JSON.stringify(authorities)),
        put(keys.holder(firstServer.name), encodeIdentity(firstServer, newNonce())),
      ],
      failure: [getKey(keys.authorities)],
    });
    const stored = gets[0]?.keys[0];
    return stored === undefined ? authorities : parseOrThrow(stored, parseCaRecord);
  }

  token(hash: string): Promise<JoinToken | null> {
    return this.#one(this.#options.keys.token(hash), parseTokenRecord);
  }

  tokens(): Promise<readonly JoinToken[]> {
    return this.#all(this.#options.keys.tokens, parseTokenRecord);
  }

  async putToken(token: JoinToken): Promise<void> {
    const { store, keys } = this.#options;
    await store.txn({ success: [put(keys.token(token.hash), JSON.stringify(token))] });
  }

  async deleteToken(hash: string): Promise<void> {
    const { store, keys } = this.#options;
    await store.txn({ success: [remove(keys.token(hash))] });
  }

  holder(name: string): Promise<Identity | null> {
    return this.#one(this.#options.keys.holder(name), parseHolder);
  }

  holders(): Promise<readonly Identity[]> {
    return this.#all(this.#options.keys.range('holder'), parseHolder);
  }

  async writeHolder(holder: Identity): Promise<boolean> {
    const { store, keys } = this.#options;
    const key = keys.holder(holder.name);
    const value = encodeIdentity(holder, newNonce());
    const { succeeded, gets } = await store.txn({
      compare: [unchanged(key, holder.modRevision)],
      success: [put(key, value)],
      failure: [getKey(key)],
    });
    // A retried transaction fails because of its own first write, which counts as success.
    return succeeded || gets[0]?.keys[0]?.value === value;
  }

  async follow(): Promise<IdentityView> {
    if (this.#isClosed) throw new StoreUnavailableError('etcd: the connection is closed');
    this.#view ??= new StoreHolderView(this.#options);
    await this.#view.untilRead();
    return this.#view;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#view?.close();
  }

  async #one<T>(key: string, parse: Parse<T>): Promise<T | null> {
    const [stored] = await this.#read(singleKeyRange(key));
    return stored === undefined ? null : parseOrThrow(stored, parse);
  }

  async #all<T>(range: KeyRange, parse: Parse<T>): Promise<T[]> {
    return (await this.#read(range)).flatMap((stored) => {
      const parsed = parse(stored);
      if (parsed.type === 'parsed') return [parsed.record];
      this.#options.log.warn({ key: stored.key }, 'a record does not parse, and is not listed');
      return [];
    });
  }

  async #read(range: KeyRange): Promise<readonly StoredKey[]> {
    const { gets } = await this.#options.identity.read([get(range)]);
    return gets[0]?.keys ?? [];
  }
}

/** The error omits the parser's message, which could quote a part of a private key. */
function parseOrThrow<T>(stored: StoredKey, parse: Parse<T>): T {
  const parsed = parse(stored);
  if (parsed.type === 'parsed') return parsed.record;
  throw new ConflictError(`the record ${stored.key} in etcd does not parse; repair it there`);
}

const firstReadMs = 3000;

/** Watches the records of issued certificates, from its creation until it is closed. */
class StoreHolderView implements IdentityView {
  readonly #options: WatchContext;
  readonly #informer: Informer;
  readonly #holders = new Map<string, Identity>();
  readonly #malformed = new Set<string>();

  constructor(options: WatchContext) {
    const { keys } = options;
    this.#options = options;
    this.#informer = new Informer({
      ...options,
      ranges: [singleKeyRange(keys.cluster), keys.range('holder')],
      apply: (changes) => changes.forEach((change) => this.#apply(change)),
    });
    this.#informer.start();
  }

  /** @throws {StoreUnavailableError} if etcd has never been read */
  untilRead(): Promise<void> {
    return this.#informer.atLeast(1, firstReadMs);
  }

  holders(): ReadonlyMap<string, Identity> {
    return this.#holders;
  }

  isRevoked(name: string, generation: number): boolean {
    return this.#malformed.has(name) || isRevoked(this.#holders.get(name) ?? null, generation);
  }

  onChange(listener: () => void): Unsubscribe {
    return this.#informer.onChange(listener);
  }

  close(): Promise<void> {
    return this.#informer.close();
  }

  #apply({ key, stored }: KeyChange): void {
    const { keys, log } = this.#options;
    const path = keys.path(key);
    if (path.type !== 'holder') return;
    this.#holders.delete(path.name);
    this.#malformed.delete(path.name);
    if (stored === null) return;
    const parsed = parseHolder(stored);
    if (parsed.type === 'parsed') return void this.#holders.set(path.name, parsed.record);
    this.#malformed.add(path.name);
    log.warn({ key, problem: parsed.problem }, 'a record does not parse: its holder is refused');
  }
}
