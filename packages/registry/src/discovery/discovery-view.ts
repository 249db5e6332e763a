import { Listeners, StoreUnavailableError } from '@muster/core';
import type { Address, Credential, Parsed, WatchedRecords, WatchedSnapshot } from '@muster/core';
import type { Keepers, Tree } from '@muster/core/files';
import { parseAddress, parseCredential } from '../records/discovery-codec.ts';
import type { Keys } from '../records/keys.ts';
import { parseKeepers, parseTree } from '../records/tree-codec.ts';
import { oneKey } from '../store/store.ts';
import type { KeyRange } from '../store/store.ts';
import type { Change } from '../view/diff.ts';
import { Informer } from '../view/informer.ts';
import type { InformerOptions } from '../view/informer.ts';

interface DiscoveryViewOptions extends Omit<InformerOptions, 'ranges' | 'clusterKey' | 'apply'> {
  readonly keys: Keys;
}

/**
 * A check for missed events makes etcd sort all addresses, and every machine checks. Each address
 * therefore puts the next check off by this time: 5,000 of them by 50 s.
 */
const checkDelayMsPerAddress = 10;

/**
 * Watches all addresses, credentials, keepers and trees for one machine. It is apart from the agent's
 * watch, so that changes on other machines do not wake the agent.
 */
export class DiscoveryView {
  readonly #addresses = new RecordSet<Address>();
  readonly #credentials = new RecordSet<Credential>();
  readonly #keepers = new RecordSet<Keepers>();
  readonly #trees = new RecordSet<Tree>();
  readonly addresses = this.#expose(this.#addresses, (keys) => keys.range('address'));
  readonly credentials = this.#expose(this.#credentials, (keys) => keys.range('credential'));
  /** It has one record at most. */
  readonly keepers = this.#expose(this.#keepers, (keys) => oneKey(keys.keepers));
  readonly trees = this.#expose(this.#trees, (keys) => keys.range('tree'));
  readonly #options: DiscoveryViewOptions;
  readonly #informer: Informer;
  #mayStart = true;
  #checkedAt = 0;

  constructor(options: DiscoveryViewOptions) {
    const { keys, identity, contact } = options;
    const sets = [this.#addresses, this.#credentials, this.#keepers, this.#trees];
    this.#options = options;
    this.#informer = new Informer({
      ...options,
      contact: {
        onRevision: (listener) =>
          contact.onRevision((revision) => {
            if (this.#takeCheck()) listener(revision);
          }),
      },
      ranges: [
        oneKey(keys.cluster),
        keys.range('address'),
        keys.range('credential'),
        oneKey(keys.keepers),
        keys.range('tree'),
      ],
      clusterKey: keys.cluster,
      apply: (changes) => changes.forEach((change) => this.#apply(change)),
    });
    this.#informer.onChange(() => sets.forEach((set) => set.announceChanges()));
    identity.onChange(() => sets.forEach((set) => set.listeners.call()));
  }

  close(): Promise<void> {
    this.#mayStart = false;
    return this.#informer.close();
  }

  #expose<T>(set: RecordSet<T>, rangeIn: (keys: Keys) => KeyRange): WatchedRecords<T> {
    return {
      snapshot: () => {
        this.#start();
        this.#options.identity.assertTrusted();
        if (this.#informer.revision > 0) return set.snapshot();
        throw new StoreUnavailableError(
          'etcd: names, credentials and trees have not been read yet',
        );
      },
      onChange: (listener) => {
        this.#start();
        return set.listeners.add(listener);
      },
      isCompleteTo: (revision) => {
        this.#start();
        return this.#informer.isCompleteTo(rangeIn(this.#options.keys), revision);
      },
    };
  }

  #start(): void {
    if (this.#mayStart) this.#informer.start();
    this.#mayStart = false;
  }

  #takeCheck(): boolean {
    const now = this.#options.clock.monotonic();
    if (now - this.#checkedAt < this.#addresses.size * checkDelayMsPerAddress) return false;
    this.#checkedAt = now;
    return true;
  }

  #apply({ key, stored }: Change): void {
    const { keys, log } = this.#options;
    const path = keys.path(key);
    let problem: string | null = null;
    if (path.type === 'address') {
      const name = `${path.unit}/${path.machine}`;
      problem = this.#addresses.put(name, stored && parseAddress(path, stored));
    } else if (path.type === 'credential') {
      problem = this.#credentials.put(path.name, stored && parseCredential(path.name, stored));
    } else if (path.type === 'keepers') {
      problem = this.#keepers.put('keepers', stored && parseKeepers(stored));
    } else if (path.type === 'tree') {
      problem = this.#trees.put(path.digest, stored && parseTree(path.digest, stored));
    }
    if (problem === null) return;
    log.warn({ key, problem }, 'a record in etcd does not parse; it is left alone');
  }
}

class RecordSet<T> {
  readonly listeners = new Listeners();
  readonly #records = new Map<string, T>();
  readonly #unreadable = new Set<string>();
  #snapshot: WatchedSnapshot<T> | null = null;
  /** The first read is announced even if it finds no record. */
  #hasChanged = true;

  get size(): number {
    return this.#records.size;
  }

  /** @returns the problem of the record; null: it is valid or was removed */
  put(name: string, parsed: Parsed<T> | null): string | null {
    this.#snapshot = null;
    this.#hasChanged = true;
    if (parsed?.type === 'malformed') {
      this.#unreadable.add(name);
      return parsed.problem;
    }
    this.#unreadable.delete(name);
    if (parsed === null) this.#records.delete(name);
    else this.#records.set(name, parsed.record);
    return null;
  }

  snapshot(): WatchedSnapshot<T> {
    this.#snapshot ??= { records: new Map(this.#records), unreadable: [...this.#unreadable] };
    return this.#snapshot;
  }

  announceChanges(): void {
    if (!this.#hasChanged) return;
    this.#hasChanged = false;
    this.listeners.call();
  }
}
