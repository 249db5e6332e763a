import { ReconcileLoop, version } from '@muster/core';
import type { DaemonContext } from './daemon-context.ts';

const everyMs = 5000;

/** Keeps this machine's release in etcd during an upgrade, also again after a restore. */
export function reportRelease(
  { registry, clock, log }: DaemonContext,
  signal: AbortSignal,
): Promise<void> {
  return new ReconcileLoop({
    clock,
    pass: () => registry.storeInstalledRelease(version),
    resyncMs: everyMs,
    maxBackoffMs: 2 * everyMs,
    // This is expected on a worker, which may write its record only once a new musterd has led.
    onFailure: (err) => log.debug({ err }, 'cannot store the release of this machine'),
  }).run(signal);
}
