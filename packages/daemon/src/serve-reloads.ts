import type { OfflineStart } from '@muster/agent/outages/offline-start';
import { untilAborted } from '@muster/core/runtime/signals';
import { readCapacity } from '@muster/host/machine/capacity';
import { readMachineAddress } from '@muster/host/machine/facts';
import type { Scheduler } from '@muster/scheduler/leader/scheduler';
import { warnOfCertificates } from './certificate-warnings.ts';
import type { AgentComponent } from './create-agent.ts';
import type { DaemonApi } from './daemon-api.ts';
import type { DaemonContext } from './daemon-context.ts';
import { reloadConfig } from './reload/reload.ts';
import type { ConfigReloadHooks } from './reload/reload.ts';
import type { StatusLine } from './service-manager/status-line.ts';

interface Reloadable {
  readonly api: DaemonApi;
  readonly agent: AgentComponent | null;
  readonly offlineStart: OfflineStart;
  readonly scheduler: Scheduler | null;
  readonly names: { changed(): void };
  readonly statusLine: StatusLine;
}

/** Starts to apply reloads of the configuration to the components, until `reloads.end()`. */
export function handleConfigReloads(
  context: DaemonContext,
  { api, agent, offlineStart, scheduler, names, statusLine }: Reloadable,
  stopSignal: AbortSignal,
): Pick<ConfigReloadHooks, 'publish'> {
  const { running, reloads, loadConfig, metrics, sdNotify, log } = context;
  const sources = { config: loadConfig, address: readMachineAddress, capacity: readCapacity };
  const targets: ConfigReloadHooks = {
    listen: (config, address) => api.listen(config.api, address),
    apply: (config) => {
      log.setLevel(config.log.level);
      if (agent !== null) {
        agent.agent.setPoll(config.agent.pollMs);
        if (!config.agent.enabled) agent.retire();
        offlineStart.setAfter(config.agent.offlineMs);
      }
      scheduler?.setCompaction(config.etcd.compactMs);
      api.server.setFleetTokenLimit(config.api.tokenLimit);
    },
    publish: async (machine) => {
      // An unresponsive etcd must not delay musterd's stop.
      if (agent !== null) await Promise.race([agent.publish(machine), untilAborted(stopSignal)]);
      await warnOfCertificates(context);
    },
  };
  reloads.serveWith(async () => {
    await sdNotify.reloading();
    await reloadConfig({ running, sources, targets, log, onEnd: metrics.reloaded });
    names.changed();
    await sdNotify.ready(statusLine.text());
  });
  return targets;
}
