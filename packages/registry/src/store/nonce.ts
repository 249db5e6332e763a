import { randomBytes } from 'node:crypto';

const digits = 24;
/** Random digits are fetched for many nonces at once, because each call of OpenSSL is slow. */
let unused = '';

/**
 * Returns 96 random bits in hex. A nonce marks a write, so that the writer recognizes its own
 * record when the response was lost.
 */
export function newNonce(): string {
  if (unused === '') unused = randomBytes(32 * digits).toString('hex');
  const nonce = unused.slice(0, digits);
  unused = unused.slice(digits);
  return nonce;
}
