import { AddressRecordWatcher } from '@muster/agent/act/own-addresses';
import { Agent } from '@muster/agent/agent';
import type { AgentOptions } from '@muster/agent/agent';
import { CredentialInstaller } from '@muster/agent/credentials/credential-controller';
import { credentialFetcherForEtcd } from '@muster/agent/credentials/local-credentials';
import type { CredentialDiskStore } from '@muster/agent/credentials/local-credentials';
import { AssignmentCache } from '@muster/agent/outages/assignment-cache';
import { KeptUnitFileCollector } from '@muster/agent/outages/kept-files';
import { waitForUnitsAtShutdown } from '@muster/agent/outages/machine-shutdown';
import type { ShutdownWaitResult } from '@muster/agent/outages/machine-shutdown';
import { OfflineStart, offlineStartBlocker } from '@muster/agent/outages/offline-start';
import type { ProxyConfigUpdater } from '@muster/agent/prepare/proxy';
import type { BundleProvider, BundleMountHost } from '@muster/core/interfaces/bundle-store';
import type { ContainerRuntime } from '@muster/core/interfaces/containers';
import type { LeaderCampaign } from '@muster/core/interfaces/leadership';
import type {
  AssignmentDiskStore,
  LeaseDiskStore,
  CheckpointStore,
} from '@muster/core/interfaces/local-state';
import type { Prober } from '@muster/core/interfaces/prober';
import type { Systemd } from '@muster/core/interfaces/systemd';
import type { NumberMapStore } from '@muster/core/interfaces/unit-ports';
import type { Metadata } from '@muster/core/model/machine';
import type { KeptUnitFileStore } from '@muster/core/recovery/kept';
import type { Clock } from '@muster/core/runtime/clock';
import { DuplicateMachineError } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import { MemoryKeptFiles } from '@muster/registry/fake-registry';
import type { MachineSelfReport } from '@muster/registry/presence/presence-record';
import type { Registry } from '@muster/registry/registry';
import { Scheduler } from '@muster/scheduler/leader/scheduler';
import type {
  SchedulerObserver,
  SchedulerOptions,
} from '@muster/scheduler/leader/scheduler-options';

/** The default of `machine.ttl`. */
const ttlSeconds = 8;
const leaderTtlSeconds = 3;
/** A machine that boots without the store starts its cached units after this time. */
export const offlineMs = 180_000;

export interface MusterdParts {
  readonly registry: Registry;
  readonly systemd: Systemd;
  readonly prober: Prober;
  /** Absent: the machine has no podman. */
  readonly containers?: (ContainerRuntime & { readonly version: string }) | undefined;
  /** Absent: units with files are not started. */
  readonly bundles?: BundleProvider | undefined;
  readonly proxy?: ProxyConfigUpdater;
  readonly unitHost?: BundleMountHost | undefined;
  readonly hostDropIns?: AgentOptions['hostDropIns'];
  /** Absent: units start without credentials. */
  readonly credentialFiles?: CredentialDiskStore;
  readonly checkpoints: CheckpointStore;
  /** Absent: ports are chosen anew after a boot. */
  readonly portStore?: NumberMapStore;
  readonly upHistoryStore?: NumberMapStore;
  readonly leaseStore: LeaseDiskStore;
  readonly assignments: AssignmentDiskStore;
  /** Absent: the files of kept units do not outlive this musterd. */
  readonly keptFiles?: KeptUnitFileStore;
  /** The boot in which another machine was alive with the same machine-id, as noted in /run. */
  readonly duplicateMachine: { bootId: string | null };
  readonly clock: Clock;
  readonly log: Log;
  /** Called after each plan of a leader: whether a plan from scratch is the same. */
  readonly planChecked?: (isRight: boolean) => void;
  /** Called with the agent before it runs. */
  readonly onAgent?: (agent: Agent) => void;
  /** Lets a test change what the leader writes. */
  readonly alterCampaign?: (campaign: LeaderCampaign) => LeaderCampaign;
  /** These three replace the defaults. */
  readonly offlineMs?: number;
  readonly scheduler?: Partial<SchedulerOptions>;
  readonly facts?: Partial<MachineSelfReport>;
  readonly machine: {
    readonly id: string;
    readonly bootId: string;
    readonly metadata: Metadata;
    readonly address?: string;
  };
}

/**
 * Runs agent, scheduler and presence as musterd does, but without an API.
 * @returns resolves when all parts have ended after the signal's abort. If the machine shuts down,
 * its units have ended and were handed over. `cancelled`: only musterd stops, and its units run on.
 * The caller may then call `presence.park`.
 */
export async function runMusterd(
  parts: MusterdParts,
  signal: AbortSignal,
): Promise<ShutdownWaitResult> {
  const { registry, leaseStore, assignments, duplicateMachine, clock, log } = parts;
  const { bootId } = parts.machine;
  const lease = await leaseStore.load();
  const offlineStart = new OfflineStart({
    connectivity: registry.contact,
    assignments,
    clock,
    log,
    afterMs: parts.offlineMs ?? offlineMs,
    barrier: offlineStartBlocker({ bootId, lease, refusedIn: duplicateMachine.bootId }),
  });
  const { systemd, checkpoints } = parts;
  const store = parts.keptFiles ?? new MemoryKeptFiles();
  const keptFiles = new KeptUnitFileCollector({
    registry: registry.agent,
    store,
    assignments,
    log,
  });
  const agent = new Agent({
    registry: registry.agent,
    systemd,
    prober: parts.prober,
    portStore: parts.portStore,
    upHistoryStore: parts.upHistoryStore,
    containers: parts.containers,
    proxy: parts.proxy,
    bundles: parts.bundles,
    unitHost: parts.unitHost,
    hostDropIns: parts.hostDropIns,
    credentials: credentialsOf(parts, keptFiles),
    keptFiles,
    addresses: new AddressRecordWatcher(parts.machine.id, registry.addresses, clock),
    proxies: registry.proxy,
    checkpoints,
    clock,
    log,
    bootId,
    pollMs: 1000,
    offlineStart: offlineStart,
  });
  parts.onAgent?.(agent);
  const assignmentCache = new AssignmentCache({
    registry: registry.agent,
    assignments,
    keptFiles,
    clock,
    log,
  });
  const over = new AbortController();
  const loops = [agent, schedulerOf(parts), assignmentCache].map((part) => part.run(over.signal));
  const registered = register(parts).catch((err: unknown) => {
    log.error({ err }, 'this machine is not registered');
    if (!(err instanceof DuplicateMachineError)) return;
    duplicateMachine.bootId = bootId;
    offlineStart.forbid('another machine is alive');
  });
  const work = Promise.all([...loops, registered]);
  await Promise.race([work, untilAborted(signal)]);
  const end = await untilMayEnd(parts);
  over.abort();
  await work;
  if (end !== 'ended' || registry.agent.session() === null) return end;
  try {
    await agent.report();
    await registry.presence.handOver();
  } catch (err) {
    log.warn({ err }, 'could not hand units over');
  }
  return end;
}

async function untilMayEnd({
  systemd,
  registry,
  clock,
  log,
}: MusterdParts): Promise<ShutdownWaitResult> {
  if (!(await systemd.isStopping().catch(() => false))) return 'cancelled';
  void registry.presence.announceShutdown();
  return waitForUnitsAtShutdown({ systemd, clock, log, onWait: () => undefined });
}

function untilAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    signal.addEventListener('abort', () => resolve(), { once: true });
    if (signal.aborted) resolve();
  });
}

function credentialsOf(
  { registry, credentialFiles: files, clock, log }: MusterdParts,
  kept: KeptUnitFileCollector,
): CredentialInstaller | undefined {
  if (files === undefined) return undefined;
  const store = registry.units.credentials;
  const sources = { registry: registry.agent, watched: registry.credentials, store, kept };
  return new CredentialInstaller({
    ...sources,
    files,
    fetch: credentialFetcherForEtcd(store),
    clock,
    log,
  });
}

function schedulerOf(parts: MusterdParts): Scheduler {
  const { registry, clock, log, machine, planChecked, alterCampaign = (same) => same } = parts;
  return new Scheduler({
    campaign: alterCampaign(
      registry.campaign({
        machine: machine.id,
        apiUrl: null,
        ttlSeconds: leaderTtlSeconds,
        extendedTtlSeconds: 2 * leaderTtlSeconds,
      }),
    ),
    openView: () => registry.units.cluster(),
    contact: registry.contact,
    leases: registry.leases,
    clock,
    log,
    machineTtlMs: ttlSeconds * 1000,
    compactMs: null,
    ...(planChecked === undefined ? {} : { checkMs: 0, observer: observerOf(planChecked) }),
    ...parts.scheduler,
  });
}

function observerOf(planned: (isRight: boolean) => void): SchedulerObserver {
  const nothing = (): void => undefined;
  return {
    passed: nothing,
    leads: nothing,
    planned: nothing,
    committed: nothing,
    checked: (result) => planned(result === 'same'),
  };
}

function register(parts: MusterdParts): Promise<void> {
  const { registry, leaseStore } = parts;
  return registry.presence.register(factsOf(parts), { ttlSeconds, leaseStore });
}

export function factsOf({ machine, containers, facts }: MusterdParts): MachineSelfReport {
  return {
    id: machine.id,
    bootId: machine.bootId,
    hostname: machine.id,
    address: machine.address ?? null,
    apiUrl: null,
    metadata: machine.metadata,
    capacity: { cpus: 1, memoryBytes: 2 ** 30 },
    version: 'test',
    ...(containers === undefined ? {} : { podman: containers.version }),
    ...facts,
  };
}
