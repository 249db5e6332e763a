import { createHash } from 'node:crypto';

/** The total length of the texts that are kept. It is enough for some hundred usual files. */
const maxCharacters = 256 * 1024;

/** The last unit files that came from etcd. The key is their hash, so they are never outdated. */
export class UnitFileCache {
  /** hash → text, the oldest first */
  readonly #texts = new Map<string, string>();
  #characters = 0;

  get(hash: string): string | undefined {
    return this.#texts.get(hash);
  }

  /** A damaged text is not kept, so that its repair in etcd takes effect. */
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
