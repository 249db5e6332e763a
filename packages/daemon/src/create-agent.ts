import { setMaxListeners } from 'node:events';
import { join } from 'node:path';
import { AddressRecordWatcher } from '@muster/agent/act/own-addresses';
import { Agent } from '@muster/agent/agent';
import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import type { Log } from '@muster/core/runtime/log';
import { linkSignals } from '@muster/core/runtime/signals';
import { openStorageProbe } from '@muster/data/machine/ask-storage';
import { readSnapshotSummary } from '@muster/data/machine/backup-records';
import { pauseAwareProber } from '@muster/data/machine/paused-units';
import { UnitStartMarkers } from '@muster/data/machine/start-markers';
import { openUnitDataHost } from '@muster/data/machine/unit-data-host';
import type { Config } from '@muster/host/config/config-model';
import { writeFileAtomically } from '@muster/host/state-files/atomic-file';
import { openNumberMapFile } from '@muster/host/state-files/map-files';
import type { TunnelController } from '@muster/network/encryption/tunnel-controller';
import type { IsolationController } from '@muster/network/isolation/isolation-controller';
import { TrialFirewall } from '@muster/network/trial/trial-firewall';
import { openTrialHost } from '@muster/network/trial/trial-host';
import { createCredentialController } from '@muster/provision/credentials/create-controller';
import { MachineEnvUpdater } from '@muster/provision/machine-env-file';
import { MountPointCleaner } from '@muster/provision/mount-points';
import { UnitHealthProber } from '@muster/provision/probes/machine-prober';
import { createConfinementCheck, openBundleMountHost } from '@muster/provision/unit-host';
import type { MachineSelfReport } from '@muster/registry/presence/presence-record';
import { FileCheckpointStore } from '@muster/systemd/manager/checkpoint-store';
import { openSystemd } from '@muster/systemd/manager/manager';
import { Podman } from '@muster/systemd/podman/podman';
import { OutageLog } from '@muster/telemetry/outage-log';
import { createOsUpdates } from '@muster/updates/create-updates';
import { readHostDropIns } from '@muster/systemd/files/host-drop-ins';
import type { ApiComponents } from './create-api.ts';
import type { OfflineStartComponent } from './create-offline-start.ts';
import type { DaemonContext } from './daemon-context.ts';
import {
  announceDaemonStop,
  waitForClientsOnLeave,
  waitForUnitsOnShutdown,
} from './presence/leave-cluster.ts';
import { DisabledAgentEvictor } from './presence/retirement.ts';
import { registerMachine } from './register-machine.ts';

/** Registers this machine, and runs its units. */
export type AgentComponent = ReturnType<typeof createAgent>;

interface AgentOptions extends Pick<
  ApiComponents,
  'files' | 'containers' | 'runner' | 'firewall' | 'proxy'
> {
  readonly isolation: IsolationController | null;
  readonly tunnel: TunnelController | null;
  readonly offline: OfflineStartComponent;
  /** Called with the reason when this process can no longer register the machine. */
  readonly fail: (error: unknown) => void;
}

export function createAgent(context: DaemonContext, options: AgentOptions) {
  const { config, running, registry } = context;
  const parts = assembleAgent(context, options);
  /**
   * Makes all units leave this machine; `run` resolves after that. The caller has to publish the
   * changed machine record afterwards.
   */
  const retire = (): void => {
    running.machine = { ...running.machine, isRetiring: true };
    parts.retirement.begin();
  };
  if (!config.agent.enabled) retire();
  return {
    agent: parts.agent,
    /** Resolves after the signal has aborted and the cluster knows whether the units keep running. */
    run: (signal: AbortSignal) => runAgent(context, { ...options, ...parts }, signal),
    /** Publishes the machine's record, and updates the environment file for units. Never rejects. */
    publish: async (machine: MachineSelfReport) => {
      await parts.environment.setMachine(machine);
      await registry.presence.update(machine);
    },
    retire,
  };
}

/** Creates the `Agent` with its dependencies, and returns those that have to be run or closed. */
function assembleAgent(
  context: DaemonContext,
  { files, containers, runner, offline, isolation, firewall, tunnel, proxy }: AgentOptions,
) {
  const { config, running, registry, metrics, env, clock } = context;
  const { machine } = running;
  const log = context.log.child({ component: 'agent' });
  const { systemd, outage } = connectSystemd(context);
  const shared = { registry: registry.agent, clock, log };
  const environment = new MachineEnvUpdater(config, { ...shared, machine });
  const checkpoints = openCheckpointStore(config, machine.bootId, log);
  const openView = () => registry.units.cluster();
  const retirement = new DisabledAgentEvictor({ ...shared, systemd, checkpoints });
  const local = { manager: config.agent.manager, env, directory: config.runtime };
  const address = (): string | null => running.machine.address;
  const prober = new UnitHealthProber({ ...local, address, clock, log });
  const { offlineStart, keptFiles } = offline;
  const storage = openStorageProbe(log);
  const emptyStarts = { markers: new UnitStartMarkers(), storage, openView, clock, log };
  const host = openBundleMountHost(context);
  const mountPoints = new MountPointCleaner({ host, stateDirectory: config.state, clock, log });
  const trial = createTrialFirewall(context);
  const agent = new Agent({
    containers,
    unitHost: host,
    mountPoints,
    dataHost: openUnitDataHost(config.agent.manager, log, writeFileAtomically),
    emptyStarts: config.agent.manager === 'system' ? emptyStarts : undefined,
    readSnapshots: (timer) => readOwnSnapshots(context, timer),
    hostClash: createConfinementCheck(context, isolation),
    hostDropIns: config.agent.manager === 'system' ? readHostDropIns : undefined,
    firewall: firewall ?? undefined,
    tunnel: tunnel ?? undefined,
    trial,
    prober: pauseAwareProber(prober, clock),
    portStore: openNumberMapFile(join(config.state, 'ports.json'), log),
    upHistoryStore: openNumberMapFile(join(config.state, 'up.json'), log),
    bundles: files.bundles,
    proxy,
    credentials: createCredentialController(context, { kept: keptFiles, runs: runner, log }),
    addresses: new AddressRecordWatcher(machine.id, registry.addresses, clock),
    proxies: registry.proxy,
    registry: retirement.agentRegistry(),
    systemd,
    checkpoints,
    clock,
    log,
    bootId: machine.bootId,
    pollMs: config.agent.pollMs,
    offlineStart,
    keptFiles,
    observer: metrics.agent,
  });
  const loops = { retirement, mountPoints, trial };
  return { agent, systemd, outage, environment, checkpoints, prober, log, ...loops };
}

/** Only a machine that `init`, `join` or `restore` has set up can be part of a test restore. */
function createTrialFirewall({ config, registry, clock, log }: DaemonContext) {
  if (config.membership === undefined || config.agent.manager !== 'system') return undefined;
  return new TrialFirewall({
    agent: registry.agent,
    machines: registry.machines,
    host: openTrialHost(),
    stateDirectory: config.state,
    clock,
    log: log.child({ component: 'firewall' }),
  });
}

/** The default snapshot depends on the cluster and its latest restore, so both have to be known. */
async function readOwnSnapshots({ registry, knownStore }: DaemonContext, timer: string) {
  const cluster = (await knownStore.load().catch(() => null))?.clusterId;
  const snapshot = snapshotOrNull(registry.agent);
  if (cluster === undefined || snapshot === null) return undefined;
  return readSnapshotSummary(timer, { cluster, restore: snapshot.restore ?? null });
}

export function createPodman(context: DaemonContext): Podman {
  const { config, registry, env, clock } = context;
  const log = context.log.child({ component: 'agent' });
  const store = openNumberMapFile(join(config.state, 'images.json'), log);
  const cleanup = { store, openView: () => registry.units.cluster(), clock, log };
  return new Podman({
    manager: config.agent.manager,
    env,
    directory: config.runtime,
    stateDirectory: config.state,
    cleanup,
  });
}

function connectSystemd({ config, running, metrics, env, clock, log }: DaemonContext) {
  const code = 'systemd-unavailable';
  const outage = new OutageLog({ code, name: 'the message bus of systemd', clock, log });
  const systemd = openSystemd({
    manager: config.agent.manager,
    env,
    guardDirectory: config.runtime,
    stateDirectory: config.state,
    machineAddress: () => running.machine.address,
    clock,
    log: log.child({ component: 'systemd' }),
    observer: {
      call: metrics.bus.call,
      connected: () => {
        metrics.bus.connected();
        outage.ended();
      },
      lost: (reason) => {
        metrics.bus.lost(reason);
        outage.began(reason);
      },
    },
  });
  systemd.onJobEnd(metrics.jobEnded);
  return { systemd, outage };
}

async function runAgent(
  context: DaemonContext,
  parts: AgentOptions & ReturnType<typeof assembleAgent>,
  signal: AbortSignal,
): Promise<void> {
  const { running, registry } = context;
  const { agent, systemd, environment, checkpoints, retirement, runner, offline, log } = parts;
  const updates = await createOsUpdates(context, { systemd, runner, clients: agent.leaving });
  void registerMachine(context, { offline, log, fail: parts.fail }, signal);
  // machine.env has to be written before the agent runs, because the first unit may read it.
  await environment.update();
  const unsubscribe = registry.agent.onChange(() => void environment.update());
  // The agent outlives `signal`, because it reports on the units while the machine shuts down.
  const loops = new AbortController();
  setMaxListeners(50, loops.signal);
  const work = Promise.all([
    agent.run(loops.signal),
    offline.assignmentCache.run(loops.signal),
    updates?.run(linkSignals([signal, loops.signal]).signal),
  ]);
  // A stop of musterd does not wait for these.
  void parts.containers.networks?.watch({ clock: context.clock, log }, loops.signal);
  void parts.containers.pulled?.run(loops.signal);
  void parts.mountPoints.run(loops.signal);
  void parts.trial?.run(loops.signal);
  await Promise.race([work, retirement.run(signal)]);

  runner.hangUp();
  const leaving = { agent, checkpoints, systemd, registry, config: running.config, log };
  await waitForClientsOnLeave(context, agent.leaving, running.config);
  const end = retirement.isOver ? 'ended' : await waitForUnitsOnShutdown(context, leaving);
  loops.abort();
  await work;
  parts.containers.close();
  await parts.prober.close();
  unsubscribe();
  await announceDaemonStop(leaving, end);
  await systemd.close();
  parts.outage.close();
}

export function openCheckpointStore(config: Config, bootId: string, log: Log): FileCheckpointStore {
  return new FileCheckpointStore({ directory: join(config.runtime, 'units'), bootId, log });
}
