import type { ProxyValue } from '../haproxy/config-file.ts';

/** A credential gets another value. null: it is removed. */
export type ValueChange = readonly [name: string, value: ProxyValue | null];

type Values = ReadonlyMap<string, ProxyValue>;

/** Among more refused changes than this, none are sought that pass only together. */
const maxEntangled = 8;

/** Finds the changes that HAProxy takes, by trying them. Its messages do not say which one it minds. */
export class ValueAdmission {
  values: Values;
  /** name → HAProxy's message */
  readonly refused = new Map<string, string>();
  readonly #check: (values: Values) => Promise<string | null>;

  constructor(values: Values, check: (values: Values) => Promise<string | null>) {
    this.values = values;
    this.#check = check;
  }

  /** Takes all of the changes, or none. Returns HAProxy's message, or null. */
  async take(changes: readonly ValueChange[]): Promise<string | null> {
    const next = new Map(this.values);
    for (const [name, value] of changes) {
      if (value === null) next.delete(name);
      else next.set(name, value);
    }
    const message = await this.#check(next);
    if (message === null) this.values = next;
    for (const [name] of changes) {
      if (message === null) this.refused.delete(name);
      else if (changes.length === 1) this.refused.set(name, message);
    }
    return message;
  }

  /** Takes as many as it can. One may need another, as a rule needs its `userlist`. */
  async takeMost(changes: readonly ValueChange[]): Promise<void> {
    await this.#bisect(changes);
    const rest = changes.filter(([name]) => this.refused.has(name));
    if (rest.length < changes.length) return this.takeMost(rest);
    if (rest.length < 3 || rest.length > maxEntangled) return;
    for (const broken of rest)
      if ((await this.take(rest.filter((each) => each !== broken))) === null) return;
  }

  async #bisect(changes: readonly ValueChange[]): Promise<void> {
    if (changes.length === 0 || (await this.take(changes)) === null || changes.length === 1) return;
    const half = Math.ceil(changes.length / 2);
    await this.#bisect(changes.slice(0, half));
    await this.#bisect(changes.slice(half));
  }
}
