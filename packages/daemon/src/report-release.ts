import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { version } from '@muster/core/runtime/version';
import type { DaemonContext } from './daemon-context.ts';

const everyMs = 5000;

/** Keeps this machine's release in etcd during an upgrade, while it has no presence that shows it. */
export function reportRelease(
  { registry, clock, log }: DaemonContext,
  signal: AbortSignal,
): Promise<void> {
  return new ReconcileLoop({
    clock,
    pass: async () => {
      if (registry.presence.session() === null) await registry.reportRelease(version);
    },
    resyncMs: everyMs,
    maxBackoffMs: everyMs,
    // This is expected on a worker, which may write its record only once a new musterd has led.
    onFailure: (err) => log.debug({ err }, 'cannot store the release of this machine'),
  }).run(signal);
}
