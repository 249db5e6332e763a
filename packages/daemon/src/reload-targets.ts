import { untilAborted } from '@muster/core';
import { readAddress, readCapacity } from '@muster/host';
import type { Scheduler } from '@muster/scheduler';
import type { Metrics } from '@muster/telemetry';
import { warnOfCertificates } from './certificate-warnings.ts';
import type { AgentPart } from './create-agent.ts';
import type { DaemonApi } from './daemon-api.ts';
import type { DaemonParts } from './daemon-parts.ts';
import { reload } from './reload/reload.ts';
import type { ReloadTargets, RunningConfig } from './reload/reload.ts';

/** Returns how a reload reaches the running parts of musterd. */
export function reloadTargets(
  { clock, log }: DaemonParts,
  { api, running }: { api: DaemonApi; running: RunningConfig },
  {
    agent,
    scheduler,
    stopSignal,
  }: { agent: AgentPart | null; scheduler: Scheduler | null; stopSignal: AbortSignal },
): ReloadTargets {
  return {
    listen: (config, address) => api.listen(config.api, address),
    apply: (config) => {
      log.setLevel(config.log.level);
      agent?.agent.setPoll(config.agent.pollMs);
      if (!config.agent.enabled) agent?.retire();
      agent?.offlineStart.setAfter(config.agent.offlineMs);
      scheduler?.setCompaction(config.etcd.compactMs);
      api.setTokenLimit(config.api.tokenLimit);
    },
    // If musterd has to stop in the meantime, it does not wait for an etcd that is silent.
    publish: async (machine) => {
      if (agent !== null) await Promise.race([agent.publish(machine), untilAborted(stopSignal)]);
      await warnOfCertificates(running, { clock, log });
    },
  };
}

export function reloadWith(
  { loadConfig, log }: DaemonParts,
  { running, metrics }: { running: RunningConfig; metrics: Metrics },
  targets: ReloadTargets,
): Promise<void> {
  return reload({
    running,
    sources: { config: loadConfig, address: readAddress, capacity: readCapacity },
    targets,
    log,
    onEnd: metrics.reloaded,
  });
}
