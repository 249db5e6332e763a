import { randomBytes } from 'node:crypto';
import { exchange } from '@muster/client';

const limitMs = 5_000;

/** See `Issuers.answersChallenge`. */
export async function answersChallenge(
  host: string,
  thumbprint: string,
  signal: AbortSignal,
): Promise<boolean> {
  const token = randomBytes(16).toString('hex');
  try {
    const url = new URL(`http://${host}/.well-known/acme-challenge/${token}`);
    const { status, body } = await exchange(url, { limitMs, signal });
    return status === 200 && body.trimEnd() === `${token}.${thumbprint}`;
  } catch {
    return false;
  }
}
