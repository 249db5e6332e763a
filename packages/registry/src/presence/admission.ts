import { StoreUnavailableError } from '@muster/core';
import type { Clock } from '@muster/core';

/** A read that takes this much longer than the fastest one shows that etcd is overloaded. */
const lateMs = 500;
/** That limit grows by this share of the time spent waiting, as etcd may stay slow. */
const growth = 0.01;
/** The leader waits for longer than this after each machine that returns. */
const maxPauseMs = 8_000;

/**
 * Repeats a read until etcd answers it promptly, so that machines register in turn after an outage.
 * etcd refuses renewals while it is a second behind with its writes. If all machines registered and
 * wrote their states at once, they would lose their new leases again and again.
 */
export async function readWhenPrompt<T>(
  { clock, closing }: { readonly clock: Clock; readonly closing: AbortSignal },
  record: { readonly fastestReadMs: number; read(): Promise<T> },
): Promise<T> {
  const beganAt = clock.monotonic();
  for (let attempt = 1; !closing.aborted; attempt += 1) {
    const askedAt = clock.monotonic();
    const result = await record.read();
    const tookMs = clock.monotonic() - askedAt;
    if (tookMs <= record.fastestReadMs + lateMs + growth * (askedAt - beganAt)) return result;
    // The first read may have waited only for an election.
    if (attempt === 1) continue;
    // The last digits of the duration differ between machines, and spread their next reads.
    const spread = 0.5 + (tookMs % 10) / 20;
    await clock.sleep(spread * Math.min(maxPauseMs, 6 * tookMs), closing);
  }
  throw new StoreUnavailableError('the registry was closed while this machine waited to register');
}
