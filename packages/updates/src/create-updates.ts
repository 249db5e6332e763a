import { existsSync } from 'node:fs';
import { release } from 'node:os';
import { hasLease } from '@muster/core/model/lease-term';
import type { Log } from '@muster/core/runtime/log';
import { untilAborted } from '@muster/core/runtime/signals';
import { etcdClientConfigOf, readMembership } from '@muster/host/config/membership';
import type { ComponentContext } from '@muster/host/config/running-config';
import type { Registry } from '@muster/registry/registry';
import { BusOsRebootServices } from '@muster/systemd/host/host-system';
import type { LocalExecRunner } from '@muster/systemd/runs/machine-runner';
import { Apt, hasApt } from './apt/apt.ts';
import { repeatHostChecks } from './host-checks.ts';
import { PackageInstaller } from './package-installer.ts';
import { openBootStateFile, OsStateReporter, readOsVersion } from './os-state-reporter.ts';
import { localEtcdMemberIds, otherEtcdServers } from './local-members.ts';
import { hostSources, watchOutdatedUnits } from './outdated-units.ts';
import { rebootRequiredFile } from './reboot-need.ts';
import { runShellCommand } from './shell-command.ts';
import type { ShellCommandResult } from './shell-command.ts';
import { RebootController } from './reboot-controller.ts';
import type { RebootControllerOptions } from './reboot-controller.ts';
import { Rollback } from './rollback.ts';
import { KeptSystem } from './undo/update-undo.ts';

const commandTimeoutMs = { needed: 30_000, reboot: 10 * 60_000 };

interface UpdatesOptions extends Pick<RebootControllerOptions, 'systemd' | 'clients'> {
  readonly runner: LocalExecRunner;
}

/**
 * Creates the component that reports on the operating system, updates its packages and reboots it.
 * This has to resolve before the machine registers. `run` never rejects.
 * @returns null with a user's systemd, because that musterd is not in charge of the machine
 */
export async function createOsUpdates(
  context: ComponentContext & { readonly registry: Registry },
  { systemd, runner, clients }: UpdatesOptions,
): Promise<{ run(signal: AbortSignal): Promise<void> } | null> {
  const { config, running, registry, clock, env } = context;
  if (config.agent.manager === 'user') return null;
  const log = context.log.child({ component: 'updates' });
  const state = new OsStateReporter({
    bootId: running.machine.bootId,
    kernel: release(),
    hasApt: hasApt(),
    file: openBootStateFile(config.runtime),
    readVersion: readOsVersion,
    reporter: registry.presence.system,
    log,
  });
  await state.restore();
  runner.refuseWhile(() => state.notes.goesDown);
  const reportBuilds = (): void => state.found({ builds: runner.buildingProjects() });
  runner.changes.add(reportBuilds);
  reportBuilds();
  const runCommand = (key: 'needed' | 'reboot'): Promise<ShellCommandResult> | null => {
    const command = running.config.updates[key];
    return command === null ? null : runShellCommand(command, commandTimeoutMs[key], env);
  };
  const { id: machine, bootId } = running.machine;
  const stickyPrograms = (): Promise<string[]> =>
    new KeptSystem({ env }).programsOf(stickyUnitsOn(machine, registry));
  const manager = new Apt({ bootId, env, stickyPrograms });
  const records = registry.packageUpdates;
  const shared = { maintenance: () => registry.maintenance(), state, clock, log };
  const rollback = createRollback(context, log);
  const installer = new PackageInstaller({ ...shared, machine, manager, rollback, records });
  const run = async (signal: AbortSignal): Promise<void> => {
    const host = new BusOsRebootServices({ env, clock, log });
    const loop = new RebootController({
      ...shared,
      host,
      systemd,
      agent: registry.agent,
      clients,
      runs: () => runner.blockers(),
      isInstalling: () => manager.isInstalling(),
      localMembers: async () =>
        localEtcdMemberIds(await registry.members.locate(), running.machine.address),
      hasFile: () => existsSync(rebootRequiredFile),
      askCommand: () => runCommand('needed'),
      rebootCommand: () => runCommand('reboot'),
    });
    void watchOutdatedUnits({ ...hostSources(systemd), clock, log, state }, signal);
    void repeatHostChecks({ env, clock, log, state }, signal);
    // Waiting for the loop could deadlock: the reboot command may wait for musterd to stop.
    await Promise.race([loop.run(signal), installer.run(signal), untilAborted(signal)]);
    await host.close();
  };
  return { run };
}

function stickyUnitsOn(id: string, { pins }: Registry): string[] {
  return [...pins.snapshot().records.values()].flatMap(({ unit, machine }) =>
    machine === id ? unit : [],
  );
}

function createRollback(
  { config, running, registry, clock, env }: ComponentContext & { readonly registry: Registry },
  log: Log,
): Rollback {
  const { id } = running.machine;
  return new Rollback({
    machine: id,
    undo: new KeptSystem({ env }),
    otherServers: async () => {
      // The servers may have changed since musterd has read its configuration.
      const membership = await readMembership(config.state);
      if (typeof membership === 'string') throw new Error(membership);
      const { endpoints } = membership ? etcdClientConfigOf(membership, config.state) : config.etcd;
      return otherEtcdServers(endpoints, membership?.address ?? running.machine.address);
    },
    stickyUnits: () => stickyUnitsOn(id, registry),
    hasLease: () => hasLease(registry.agent.lease(), clock.monotonic()),
    clock,
    log,
  });
}

/** Whether the last update was undone because this machine had lost the cluster. Never rejects. */
export async function wasCutOffByUpdate(env: ComponentContext['env']): Promise<boolean> {
  const status = await new KeptSystem({ env }).status().catch(() => null);
  return (
    status?.state === 'rebooted' &&
    (status.cause === 'no-network' || status.cause === 'cannot-join')
  );
}
