import type { Agent } from '@muster/agent/agent';
import type { Systemd } from '@muster/core/interfaces/systemd';
import { hasLease } from '@muster/core/model/lease-term';
import type { Clock } from '@muster/core/runtime/clock';
import type { Log } from '@muster/core/runtime/log';
import type { Registry } from '@muster/registry/registry';
import type { PackageManager } from '@muster/updates/apt/apt';
import { OsStateReporter } from '@muster/updates/os-state-reporter';
import type { PerBootOsState } from '@muster/updates/os-state-reporter';
import { PackageInstaller } from '@muster/updates/package-installer';
import { RebootController } from '@muster/updates/reboot-controller';
import { Rollback } from '@muster/updates/rollback';
import type { UpdateUndo } from '@muster/updates/undo/update-undo';

interface SystemPartOptions {
  readonly machine: { readonly id: string; readonly bootId: string; readonly isServer: boolean };
  readonly registry: Registry;
  readonly systemd: Systemd;
  readonly clients: Agent['leaving'];
  /** The file in /run. */
  readonly notes: { saved: PerBootOsState | null };
  readonly reboot: () => Promise<void>;
  readonly apt?: PackageManager & { readonly undo: UpdateUndo };
  readonly failedUnits?: () => Promise<readonly string[]>;
  readonly clock: Clock;
  readonly log: Log;
}

/** Runs the real part of musterd that updates and reboots its machine. */
export async function runSystemPart(
  options: SystemPartOptions,
  signal: AbortSignal,
): Promise<void> {
  const { machine, registry, systemd, clients, notes, reboot, apt, clock, log } = options;
  const state = new OsStateReporter({
    bootId: machine.bootId,
    kernel: 'simulated',
    hasApt: apt !== undefined,
    file: {
      load: () => Promise.resolve(notes.saved),
      save: (saved) => Promise.resolve(void (notes.saved = saved)),
    },
    readVersion: () => Promise.resolve('1'),
    reporter: registry.presence.system,
    log,
  });
  await state.restore();
  const none = (): Promise<never[]> => Promise.resolve([]);
  const maintenance = () => registry.maintenance();
  if (apt !== undefined) {
    const parts = {
      manager: apt,
      rollback: createRollback(options, apt.undo),
      records: registry.packageUpdates,
      maintenance,
      state,
      clock,
      log,
    };
    void new PackageInstaller({ machine: machine.id, ...parts }).run(signal);
  }
  await new RebootController({
    state,
    host: {
      bootedAt: () => Promise.resolve(clock.now()),
      stagedVersion: () => Promise.resolve(null),
      failedUnits: options.failedUnits ?? none,
      blockers: none,
      isGoingDown: () => systemd.isStopping(),
      reboot,
      close: () => Promise.resolve(),
    },
    systemd,
    clients,
    agent: registry.agent,
    maintenance,
    localMembers: () => Promise.resolve(machine.isServer ? [machine.id] : []),
    hasFile: () => false,
    askCommand: () => null,
    rebootCommand: () => null,
    clock,
    log,
  }).run(signal);
}

function createRollback({ machine, registry, clock, log }: SystemPartOptions, undo: UpdateUndo) {
  return new Rollback({
    machine: machine.id,
    undo,
    otherServers: () => Promise.resolve({ servers: [], quorum: 0 }),
    stickyUnits: () => [],
    hasLease: () => hasLease(registry.agent.lease(), clock.monotonic()),
    clock,
    log,
  });
}
