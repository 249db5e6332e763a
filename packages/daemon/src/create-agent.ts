import { join } from 'node:path';
import { Agent, OwnAddresses } from '@muster/agent';
import type { OfflineStart } from '@muster/agent';
import type { UnitHost } from '@muster/core/files';
import type { Config } from '@muster/host';
import { MachineEnvironment, PortFile, readBootId } from '@muster/host';
import { connectOverTcp, LocalHaproxy, ProxyKeeper } from '@muster/ingress';
import {
  createCredentialKeeper,
  MachineProber,
  rootHostsOf,
  valueFetcher,
} from '@muster/provision';
import type { MachineFacts, Registry } from '@muster/registry';
import type { Admission } from '@muster/servers';
import { FileCheckpointStore, localUnitHost, openSystemd, Podman } from '@muster/systemd';
import type { MachineRunner } from '@muster/systemd';
import type { DaemonLog, Metrics } from '@muster/telemetry';
import { OutageLog } from '@muster/telemetry';
import { leaveCluster, untilClientsLeft, untilMayEnd } from './leave-cluster.ts';
import { registerMachine } from './presence/register.ts';
import { Retirement } from './presence/retirement.ts';
import type { RunningConfig } from './reload/reload.ts';
import type { FilesPart } from './create-files.ts';
import { createHostClash } from './create-host-clash.ts';
import type { OfflinePart } from './create-offline-start.ts';
import { createSystemPart } from './create-system-part.ts';
import type { DaemonParts } from './daemon-parts.ts';

/** The parts of musterd that run the units of this machine. */
export interface AgentPart {
  readonly agent: Agent;
  readonly offlineStart: OfflineStart;
  /**
   * Resolves after the signal has aborted and the cluster knows whether the units run on or have
   * ended.
   */
  readonly run: (signal: AbortSignal) => Promise<void>;
  /** Publishes the machine's record, and updates the environment file for units. Never rejects. */
  readonly publish: (machine: MachineFacts) => Promise<void>;
  /**
   * Makes all units leave this machine; `run` resolves after that. The caller has to publish the
   * changed machine record afterwards.
   */
  readonly retire: () => void;
}

/** @param fail - called with the reason when this process cannot register the machine any more */
export function createAgent(
  parts: DaemonParts,
  {
    registry,
    running,
    metrics,
    admission,
    files,
    runner,
    offlinePart: { offlineStart, assignmentCache, keptFiles, onDuplicate, onAccepted },
  }: {
    registry: Registry;
    running: RunningConfig;
    metrics: Metrics;
    admission: Admission;
    files: FilesPart;
    runner: MachineRunner;
    offlinePart: OfflinePart;
  },
  fail: (error: unknown) => void,
): AgentPart {
  const { clock, log, env, leaseStore } = parts;
  const { config, machine } = running;
  const { bootId } = machine;
  const { manager } = config.agent;
  const agentLog = log.child({ component: 'agent' });
  const systemdLog = log.child({ component: 'systemd' });
  const guardDirectory = config.runtime;
  const code = 'systemd-unavailable';
  const outage = new OutageLog({ code, name: 'the message bus of systemd', clock, log });
  const systemd = openSystemd({
    manager,
    env,
    guardDirectory,
    stateDirectory: config.state,
    clock,
    log: systemdLog,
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
  const environment = new MachineEnvironment(config.runtime, {
    registry: registry.agent,
    machine,
    log: agentLog,
  });
  const checkpoints = openCheckpoints(config, bootId, agentLog);
  const retirement = new Retirement({
    registry: registry.agent,
    openView: () => registry.units.cluster(),
    systemd,
    checkpoints,
    clock,
    log: agentLog,
  });
  const containers = new Podman({ manager, env, directory: config.runtime });
  const prober = new MachineProber({
    manager,
    env,
    directory: config.runtime,
    address: () => running.machine.address,
    clock,
    log: agentLog,
  });
  const agent = new Agent({
    containers,
    unitHost: openUnitHost(running, env),
    hostClash: createHostClash(config, env),
    prober,
    portStore: new PortFile(config.state, agentLog),
    trees: files.trees,
    proxy: createProxyKeeper(parts, registry),
    credentials: createCredentialKeeper(
      { config, env, clock, log: agentLog },
      registry,
      keptFiles,
      runner,
    ),
    addresses: new OwnAddresses(machine.id, registry.addresses, clock),
    proxies: registry.proxy,
    registry: retirement.agentRegistry(),
    systemd,
    checkpoints,
    clock,
    log: agentLog,
    bootId,
    pollMs: config.agent.pollMs,
    offlineStart,
    keptFiles,
    observer: metrics.agent,
  });
  const { ttlSeconds } = config.machine;
  const registration = {
    presence: registry.presence,
    machine: () => running.machine,
    lease: { ttlSeconds, leaseStore },
    admission,
    clock,
    log: agentLog,
    onDuplicate,
    onAccepted,
    fail,
  };
  const run = async (signal: AbortSignal): Promise<void> => {
    const system = await createSystemPart(parts, {
      registry,
      running,
      systemd,
      runner,
      clients: agent.leaving,
    });
    void registerMachine(registration, signal);
    // The first unit that starts may already read this file.
    await environment.update();
    const unsubscribe = registry.agent.onChange(() => void environment.update());
    const loops = new AbortController();
    const work = Promise.all([
      agent.run(loops.signal),
      assignmentCache.run(loops.signal),
      system?.run(AbortSignal.any([signal, loops.signal])),
    ]);
    await Promise.race([work, retirement.run(signal)]);
    runner.hangUp();
    const leaving = {
      agent,
      checkpoints,
      systemd,
      registry,
      config: running.config,
      log: agentLog,
    };
    await untilClientsLeft(parts, agent.leaving, running.config);
    const end = retirement.isOver ? 'ended' : await untilMayEnd(parts, leaving);
    loops.abort();
    await work;
    containers.close();
    await prober.close();
    unsubscribe();
    await leaveCluster(leaving, end);
    await systemd.close();
    outage.close();
  };
  const publish = async (changed: MachineFacts): Promise<void> => {
    await environment.setMachine(changed);
    await registry.presence.update(changed);
  };
  const retire = (): void => {
    running.machine = { ...running.machine, isRetiring: true };
    retirement.begin();
  };
  if (!config.agent.enabled) retire();
  return { agent, offlineStart, run, publish, retire };
}

export function openUnitHost(
  running: Pick<RunningConfig, 'config'>,
  env: DaemonParts['env'],
): UnitHost {
  const { config } = running;
  return localUnitHost({
    manager: config.agent.manager,
    env,
    ownDirectories: [config.state, config.runtime],
    hostsFile: rootHostsOf(config),
    namesFile: () => running.config.machine.hosts,
  });
}

function createProxyKeeper({ config, clock, log }: DaemonParts, registry: Registry): ProxyKeeper {
  return new ProxyKeeper({
    host: new LocalHaproxy({ config, clock }),
    registry,
    fetch: valueFetcher(config, registry),
    connect: connectOverTcp,
    clock,
    log: log.child({ component: 'proxy' }),
  });
}

export function openCheckpoints(
  config: Config,
  bootId: string,
  log: DaemonLog,
): FileCheckpointStore {
  return new FileCheckpointStore({ directory: join(config.runtime, 'units'), bootId, log });
}

/**
 * Tells whether an earlier agent of this boot has left units here. They have to be removed even if
 * `agent.enabled` is false now.
 */
export async function hasUnitsLeft(config: Config, log: DaemonLog): Promise<boolean> {
  return (await openCheckpoints(config, await readBootId(), log).load()).size > 0;
}
