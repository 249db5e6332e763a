import { createHash, hash } from 'node:crypto';
import type { Hash } from 'node:crypto';

/** Hashes one file after the other. Most arrive in one chunk, and need no costly `Hash` object. */
export class FileHasher {
  #begun: Hash | null = null;

  update(piece: Uint8Array): void {
    (this.#begun ??= createHash('sha256')).update(piece);
  }

  /** Returns the SHA-256 of the file that ends with this piece. */
  end(last: Uint8Array): string {
    const begun = this.#begun;
    this.#begun = null;
    return begun === null ? hash('sha256', last) : begun.update(last).digest('hex');
  }
}
