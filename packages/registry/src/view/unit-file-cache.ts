import { createHash } from 'node:crypto';

/** The total length of the cached files. It is enough for a few hundred typical ones. */
const maxCharacters = 256 * 1024;

/** Caches the unit files last read from etcd. The key is their hash, so they are never stale. */
export class UnitFileCache {
  /** Maps each hash to its text, the oldest first. */
  readonly #texts = new Map<string, string>();
  #characters = 0;

  get(hash: string): string | undefined {
    return this.#texts.get(hash);
  }

  /** Caches a file unless it differs from its hash, so that a repair in etcd takes effect. */
  add(hash: string, text: string): void {
    if (this.#texts.has(hash) || text.length > maxCharacters) return;
    if (createHash('sha1').update(text).digest('hex') !== hash) return;
    this.#texts.set(hash, text);
    this.#characters += text.length;
    for (const [oldest, { length }] of this.#texts) {
      if (this.#characters <= maxCharacters) break;
      this.#texts.delete(oldest);
      this.#characters -= length;
    }
  }
}
