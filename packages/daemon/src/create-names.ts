import { hostsLines, MusterError, StoreUnavailableError } from '@muster/core';
import { HostsKeeper, podmanRunOf, rootHostsOf } from '@muster/provision';
import type { MachineFacts, Registry } from '@muster/registry';
import type { Metrics } from '@muster/telemetry';
import type { DaemonParts } from './daemon-parts.ts';
import type { RunningConfig } from './reload/reload.ts';

/**
 * Creates the part of musterd that writes the names of units to the hosts files.
 * @param publish - absent on a machine without an agent, which has no presence
 */
export function createNames(
  { clock, log }: DaemonParts,
  { registry, running, metrics }: { registry: Registry; running: RunningConfig; metrics: Metrics },
  publish?: (machine: MachineFacts) => Promise<void>,
): HostsKeeper {
  const keeper = new HostsKeeper({
    path: () => running.config.machine.hosts,
    run: podmanRunOf(running.config),
    rootHosts: rootHostsOf(running.config),
    lines: () => {
      if (!mayWriteNames(registry))
        throw new StoreUnavailableError('the names of the cluster are not known yet');
      return hostsLines(registry.addresses.snapshot().records.values());
    },
    onProblem: (problem) => {
      metrics.setHostsProblem(problem !== null);
      running.machine = { ...running.machine, hostsProblem: problem ?? undefined };
      void publish?.(running.machine);
    },
    clock,
    log: log.child({ component: 'names' }),
  });
  registry.addresses.onChange(() => keeper.changed());
  let wasReadable = false;
  registry.agent.onChange(() => {
    if (wasReadable !== mayWriteNames(registry)) keeper.changed();
    wasReadable = mayWriteNames(registry);
  });
  return keeper;
}

/** During the hold after a restore, addresses are those of the backup. The last names are newer. */
function mayWriteNames({ agent }: Registry): boolean {
  try {
    return agent.snapshot().isOnHold !== true;
  } catch (error) {
    if (error instanceof MusterError) return false;
    throw error;
  }
}
