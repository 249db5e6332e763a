import type { Digest } from '@muster/core/model/bundle';
import type { AcmeOrderRetryState, Route } from '@muster/core/model/route';
import type { KeyEvent } from '@muster/registry/store/store';
import { bundlesOf } from './releases.ts';

/** The fields of records that the checkers read. Each kind has some of them. */
interface Fields {
  readonly hash?: string;
  readonly desiredState?: string;
  readonly role?: string;
  readonly incarnation?: number;
  readonly isLeaving?: true;
  readonly isSafe?: boolean;
  readonly machines?: readonly string[];
  readonly machine?: string;
  readonly project?: string | null;
  readonly order?: AcmeOrderRetryState;
  readonly routes?: readonly Route[];
  readonly ports?: readonly number[];
  readonly isUp?: boolean;
  readonly isShuttingDown?: boolean;
  readonly activeState?: string;
  readonly check?: { readonly status?: string; readonly hasPassed?: boolean };
  readonly isFailing?: true;
  readonly isStandby?: true;
  readonly revision?: number;
  readonly done?: readonly number[];
  readonly failures?: readonly { readonly machine: string }[];
}

export interface Order {
  readonly unit: string;
  readonly text: string;
  /** The machine has to run the unit. */
  readonly isToRun: boolean;
}

const prefix = '/muster/';

/** The records in etcd, read without muster's own views. Keys have no prefix here. */
export class Records {
  readonly #values = new Map<string, string>();

  /** @returns the key */
  apply(event: KeyEvent): string {
    const key = (event.type === 'put' ? event.stored.key : event.key).slice(prefix.length);
    if (event.type === 'put') this.#values.set(key, event.stored.value);
    else this.#values.delete(key);
    return key;
  }

  has(key: string): boolean {
    return this.#values.has(key);
  }

  fields(key: string): Fields {
    return JSON.parse(this.#values.get(key) ?? '{}') as Fields;
  }

  /** Returns what follows `folder/` in each key that begins so. */
  names(folder: string): string[] {
    const keys = [...this.#values.keys()].filter((key) => key.startsWith(`${folder}/`));
    return keys.map((key) => key.slice(folder.length + 1));
  }

  get bundleReplicas(): readonly string[] {
    return this.fields('keepers').machines ?? [];
  }

  /** Returns the text of a unit or an assignment. */
  textAt(key: string): string {
    return this.#values.get(`file/${this.fields(key).hash}`) ?? '';
  }

  /** Returns the bundles of all stored texts. */
  namedBundles(): Set<Digest> {
    const texts = this.names('file').map((hash) => this.#values.get(`file/${hash}`) ?? '');
    return new Set(texts.flatMap(bundlesOf));
  }

  order(machine: string, unit: string): Order {
    const key = `assignment/${machine}/${unit}`;
    const { role, desiredState = '', isLeaving } = this.fields(key);
    const isToRun = role === 'holder' && desiredState.startsWith('launched') && !isLeaving;
    return { unit, text: this.textAt(key), isToRun };
  }

  orders(machine: string): Order[] {
    return this.names(`assignment/${machine}`).map((unit) => this.order(machine, unit));
  }

  isLaunched(unit: string): boolean {
    return this.fields(`unit/${unit}`).desiredState?.startsWith('launched') ?? false;
  }
}
