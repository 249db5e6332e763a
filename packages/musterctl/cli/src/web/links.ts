import { hash, randomBytes } from 'node:crypto';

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
    this.#links.set(hash('sha256', link), this.#now() + linkLifeMs);
    return link;
  }

  /** Redeems a link for a session token. Returns null if it is unknown, used or expired. */
  exchange(link: string): string | null {
    const expires = this.#links.get(hash('sha256', link));
    this.#links.delete(hash('sha256', link));
    if (expires === undefined || this.#now() >= expires) return null;
    const token = newSecret();
    this.#tokens.add(hash('sha256', `Bearer ${token}`));
    return token;
  }

  admits(authorization = ''): boolean {
    return this.#tokens.has(hash('sha256', authorization));
  }
}

function newSecret(): string {
  return randomBytes(32).toString('base64url');
}
