import type { Clock } from '@muster/core';
import { HttpError } from '../http/http-error.ts';

const maxAtOnce = 10;
const maxWrongTokens = 10;
const windowMs = 60_000;
/** Beyond this number the oldest addresses are forgotten, so that memory is bounded. */
const maxAddresses = 10_000;

/** Limits the work that callers without a certificate can cause. */
export class JoinLimits {
  readonly #clock: Clock;
  /** When each address has sent wrong tokens, by the boot clock. */
  readonly #wrong = new Map<string, readonly number[]>();
  #running = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @throws {HttpError} 429 or 503 */
  async run<T>(address: string, join: () => Promise<T>): Promise<T> {
    this.assertNotBlocked(address);
    if (this.#running >= maxAtOnce) {
      const message = `${maxAtOnce} others are joining through this server; try again`;
      throw new HttpError(503, 'busy', message, { headers: { 'Retry-After': '1' } });
    }
    this.#running += 1;
    try {
      return await join();
    } finally {
      this.#running -= 1;
    }
  }

  /** @throws {HttpError} 429 */
  assertNotBlocked(address: string): void {
    if (this.#recent(address).length < maxWrongTokens) return;
    const message = `${address} has sent ${maxWrongTokens} wrong tokens; try again in a minute`;
    throw new HttpError(429, 'too-many-attempts', message, { headers: { 'Retry-After': '60' } });
  }

  countWrongToken(address: string): void {
    const times = [...this.#recent(address), this.#clock.monotonic()];
    this.#wrong.delete(address);
    this.#wrong.set(address, times);
    const [oldest = ''] = this.#wrong.keys();
    if (this.#wrong.size > maxAddresses) this.#wrong.delete(oldest);
  }

  #recent(address: string): readonly number[] {
    const since = this.#clock.monotonic() - windowMs;
    return (this.#wrong.get(address) ?? []).filter((time) => time > since);
  }
}
