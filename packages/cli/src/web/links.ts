import { createHash, randomBytes } from 'node:crypto';

const linkLifeMs = 5 * 60_000;

/**
 * The links that were printed, and the tokens that browsers got for them. Only hashes are compared,
 * so that the duration of a comparison says nothing about a secret.
 */
export class Links {
  readonly #now: () => number;
  /** hash → when the link expires */
  readonly #links = new Map<string, number>();
  readonly #tokens = new Set<string>();

  constructor(now: () => number) {
    this.#now = now;
  }

  create(): string {
    const link = newSecret();
    this.#links.set(hashOf(link), this.#now() + linkLifeMs);
    return link;
  }

  /** Uses a link up. @returns a token; null: the link is unknown, used or too old */
  exchange(link: string): string | null {
    const expires = this.#links.get(hashOf(link));
    this.#links.delete(hashOf(link));
    if (expires === undefined || this.#now() >= expires) return null;
    const token = newSecret();
    this.#tokens.add(hashOf(`Bearer ${token}`));
    return token;
  }

  admits(authorization = ''): boolean {
    return this.#tokens.has(hashOf(authorization));
  }
}

function newSecret(): string {
  return randomBytes(32).toString('base64url');
}

function hashOf(secret: string): string {
  return createHash('sha256').update(secret).digest('hex');
}
