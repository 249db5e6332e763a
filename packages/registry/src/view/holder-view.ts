import { isRevoked } from '@muster/core';
import type { Identity, IdentityView, Unsubscribe } from '@muster/core';
import { parseHolder } from '../records/access-codec.ts';
import type { Keys } from '../records/keys.ts';
import { oneKey } from '../store/store.ts';
import type { KeyChange } from './diff.ts';
import { Informer } from './informer.ts';
import type { InformerOptions } from './informer.ts';

export interface HolderViewOptions extends Omit<
  InformerOptions,
  'ranges' | 'clusterKey' | 'apply'
> {
  readonly keys: Keys;
}

const firstReadMs = 3000;

/** Watches the records of issued certificates, from its creation until it is closed. */
export class StoreHolderView implements IdentityView {
  readonly #options: HolderViewOptions;
  readonly #informer: Informer;
  readonly #holders = new Map<string, Identity>();
  readonly #malformed = new Set<string>();

  constructor(options: HolderViewOptions) {
    const { keys } = options;
    this.#options = options;
    this.#informer = new Informer({
      ...options,
      ranges: [oneKey(keys.cluster), keys.range('holder')],
      clusterKey: keys.cluster,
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
