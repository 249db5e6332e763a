import { hostsFileLines, MusterError, StoreUnavailableError } from '@muster/core';
import type { ComponentContext, UpdateMachine } from '@muster/host';
import type { Registry } from '@muster/registry';
import type { Metrics } from '@muster/telemetry';
import { HostsController } from './hosts-controller.ts';
import { podmanRunDirectory, treeRootHostsPath } from './write-names.ts';

/** Creates the controller that writes the names of the cluster's units to the hosts files. */
export function createHostsController(
  context: ComponentContext & { readonly registry: Registry; readonly metrics: Metrics },
  updateMachine: UpdateMachine,
): HostsController {
  const { config, running, registry, metrics, clock, log } = context;
  // During the hold after a restore, etcd has the backup's addresses. The hosts files are newer.
  const mayWriteNames = (): boolean => {
    try {
      return registry.agent.snapshot().isOnHold !== true;
    } catch (error) {
      if (error instanceof MusterError) return false;
      throw error;
    }
  };
  const controller = new HostsController({
    path: () => running.config.machine.hosts,
    run: podmanRunDirectory(config),
    rootHosts: treeRootHostsPath(config),
    lines: () => {
      if (!mayWriteNames())
        throw new StoreUnavailableError('the names of the cluster are not known yet');
      return hostsFileLines(registry.addresses.snapshot().records.values());
    },
    onProblem: (problem) => {
      metrics.setHostsProblem(problem !== null);
      updateMachine({ hostsProblem: problem ?? undefined });
    },
    clock,
    log: log.child({ component: 'names' }),
  });
  registry.addresses.onChange(() => controller.changed());
  let wasAllowed = false;
  registry.agent.onChange(() => {
    if (wasAllowed !== mayWriteNames()) controller.changed();
    wasAllowed = mayWriteNames();
  });
  return controller;
}
