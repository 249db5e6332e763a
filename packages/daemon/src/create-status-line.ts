import type { OfflineStart } from '@muster/agent/outages/offline-start';
import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import type { DaemonApi } from './daemon-api.ts';
import type { DaemonContext, StatusLineSources } from './daemon-context.ts';
import { StatusLine, formatStatusLine } from './service-manager/status-line.ts';
import type { StatusLineData } from './service-manager/status-line.ts';

/** Returns the status that applies until `createStatusLine` is called. */
export function initialDaemonStatus(): StatusLineSources {
  return { isLeading: false, isStoreSilent: false, changed: () => {}, text: () => 'starting' };
}

/** Creates the line that `systemctl status musterd` shows, and connects `context.status` to it. */
export function createStatusLine(
  { running, registry, acceptance, status, sdNotify, clock }: DaemonContext,
  { api, offlineStart }: { api: DaemonApi; offlineStart: OfflineStart },
): StatusLine {
  const storeState = (): StatusLineData['store'] => {
    if (!registry.isTrusted()) return 'untrusted';
    return status.isStoreSilent ? 'silent' : 'answers';
  };
  const facts = (): StatusLineData => ({
    machine: running.machine.id,
    bound: api.bound,
    isLeading: status.isLeading,
    isRegistered: registry.agent.session() !== null,
    store: storeState(),
    // The number is unknown while etcd is not trusted, or has never been read.
    units: snapshotOrNull(registry.agent)?.assignments.length ?? null,
    unitsWithoutStore: offlineStart.units(),
    refusal: acceptance.refusal,
    lockout: status.lockout ?? null,
    lostAddress: running.machine.lostAddress,
    isRetiring: running.machine.isRetiring === true,
  });
  const line = new StatusLine({ notifier: sdNotify, clock, facts });
  status.text = () => formatStatusLine(facts());
  status.changed = () => line.changed();
  registry.agent.onChange(status.changed);
  offlineStart.onChange(status.changed);
  return line;
}
