import { createHash, randomBytes } from 'node:crypto';

const linkLifeMs = 5 * 60_000;

/**
 * Tracks one-time login links, and the session tokens that browsers got for them. Only hashes are
 * compared, which prevents timing attacks.
 */
export class LoginLinks {
  readonly #now: () => number;
  /** The expiry time of each unused link, keyed by its hash. */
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

  /** Redeems a link for a session token. Returns null if it is unknown, used or expired. */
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
