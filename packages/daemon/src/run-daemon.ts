import { setMaxListeners } from 'node:events';
import { createAlerts } from '@muster/alerts';
import { linkSignals, untilAborted } from '@muster/core';
import type { ExecResult } from '@muster/core';
import { measureDiskImage } from '@muster/data/machine';
import { readCapacity, detectMachineInfo, readMachineFeatures } from '@muster/host';
import type { DetectedMachineInfo, MachineRecordUpdater } from '@muster/host';
import { createProxyController } from '@muster/ingress';
import {
  createFirewallController,
  createIsolationController,
  createTunnelController,
} from '@muster/network';
import type { IsolationController, TunnelController } from '@muster/network';
import {
  createHostsFileController,
  createBundleService,
  credentialFetcher,
} from '@muster/provision';
import { createExplainer } from '@muster/scheduler';
import { createMembershipComponent, createServerHealth, startDevEtcd } from '@muster/servers';
import { UsageMeter } from '@muster/systemd';
import { createMetrics, createProjectLookup, UsageSampler } from '@muster/telemetry';
import { wasCutOffByUpdate } from '@muster/updates';
import { assertJoinedMachineId, createMachineAdmission } from './admission.ts';
import {
  checkConfiguredCertificates,
  logCertificateProblems,
  checkCertificatesDaily,
} from './certificate-warnings.ts';
import { createAgent, createPodman } from './create-agent.ts';
import { createApi } from './create-api.ts';
import type { ApiComponents } from './create-api.ts';
import { createNoteKeeper } from './create-note-keeper.ts';
import { createOfflineStart, openAssignmentFile } from './create-offline-start.ts';
import { createExecRunner } from './create-runner.ts';
import { createScheduler } from './create-scheduler.ts';
import { createStatusLine, initialDaemonStatus } from './create-status-line.ts';
import type { DaemonApi } from './daemon-api.ts';
import type { DaemonContext, DaemonOptions } from './daemon-context.ts';
import { openEtcdRegistry } from './open-store.ts';
import { handleConfigReloads } from './serve-reloads.ts';
import { publishMachineChanges, watchMachineProblems } from './watch-machine.ts';

interface Services extends ApiComponents {
  readonly api: DaemonApi;
  readonly isolation: IsolationController | null;
  readonly tunnel: TunnelController | null;
}

/**
 * Starts all components of musterd, and runs them until the signal aborts. Then it stops
 * gracefully: a running reload ends, the loops finish their current pass, and the machine gives up
 * leadership. Units keep running, and the cluster keeps them assigned for `agent.away`.
 * @throws {MusterError} if musterd cannot run at all
 */
export async function runDaemon(options: DaemonOptions, signal: AbortSignal): Promise<void> {
  const { config, clock, log } = options;
  const facts = await detectMachineInfo(config.machine.address);
  const capacity = await readCapacity(config);
  assertJoinedMachineId(config, facts.id);
  const machine = { ...facts, apiUrl: null, metadata: config.machine.metadata, capacity };
  const etcd = config.dev
    ? await startDevEtcd({ directory: config.state, clock, log: log.child({ component: 'etcd' }) })
    : null;
  const metrics = createMetrics(clock);
  const admission = await createMachineAdmission(options, facts.bootId);
  const status = initialDaemonStatus();
  const shared = { ...options, running: { config, machine }, metrics, admission, status };
  // etcd cannot answer before `services` exists, because nothing is awaited in between.
  const objection = async (): Promise<string | null> =>
    services.member?.notices.objection() ?? null;
  const store = await openEtcdRegistry(shared, { etcd, objection }).catch(
    async (error: unknown) => {
      // Otherwise the child process would keep this process alive.
      await etcd?.stop();
      throw error;
    },
  );
  const context: DaemonContext = { ...shared, ...store };
  const services = createServices(context, facts, signal);
  const { api } = services;
  try {
    // Check the certificates before using them, because TLS errors do not name the faulty file.
    logCertificateProblems(await checkConfiguredCertificates(config), log);
    const apiUrl = await api.listen(config.api, facts.address);
    log.info({ listen: api.bound }, 'the API listens');
    const features = await readMachineFeatures(config.agent.manager);
    context.running.machine = { ...machine, ...features, apiUrl };
    await services.member?.notices.begin();
    await runLoops(context, services, signal);
  } finally {
    await options.reloads.end();
    await services.runner.close();
    await api.server.close();
    await services.files.close();
    await store.registry.close();
    await etcd?.stop();
  }
}

function createServices(
  context: DaemonContext,
  facts: DetectedMachineInfo,
  signal: AbortSignal,
): Services {
  const { config, running, registry, metrics, clock, log } = context;
  const files = createBundleService(context, {
    architecture: facts.architecture,
    assignments: openAssignmentFile(context),
    peers: (machine, apiUrl) => api.peers(machine, apiUrl),
  });
  const health = createServerHealth(context);
  const member = createMembershipComponent(context, {
    health,
    files,
    reloadApi: () => api.listen(running.config.api, running.machine.address),
    requestReload: () => context.reloads.request(),
  });
  const isolation = context.hasAgent ? createIsolationController(context) : null;
  const runner = createExecRunner(context, files, isolation);
  const usage = createUsageMeters(context, signal);
  const explainer = createExplainer(registry.trackChanges());
  const alerts = createAlerts({
    units: registry.units,
    explainer,
    access: member === null ? null : registry.access,
    servers: health.watch,
    runUnit: (command): Promise<ExecResult> => api.server.runOwnCommand(command),
    metrics,
    clock,
    log: log.child({ component: 'notify' }),
  });
  const firewall = createFirewallController(context);
  const proxy = createProxyController(context, credentialFetcher(config, registry));
  metrics.setSources({ traffic: () => proxy.traffic });
  const containers = createPodman(context);
  const components = {
    files,
    health,
    member,
    runner,
    containers,
    ...usage,
    proxy,
    alerts,
    firewall,
  };
  const api: DaemonApi = createApi(context, components, explainer);
  return { ...components, api, isolation, tunnel: createTunnelController(context) };
}

function createUsageMeters(context: DaemonContext, signal: AbortSignal) {
  const { config, registry, metrics, env, clock, log } = context;
  const { manager } = config.agent;
  const meter = new UsageMeter({ manager, env, clock, signal });
  metrics.setSources({ use: { meter, projectsOf: createProjectLookup(registry.units, clock) } });
  // A lookup forgets the units that it is not asked for, so the sampler has its own.
  const projectsOf = createProjectLookup(registry.units, clock);
  const sampler = new UsageSampler({ manager, units: () => meter.units(), projectsOf, clock, log });
  return { meter, sampler };
}

/** Alerts about a lost majority if this machine is a server of muster's etcd. */
async function watchMajority(
  { config: { membership, state }, admission, registry, env }: DaemonContext,
  { alerts }: Services,
  signal: AbortSignal,
): Promise<void> {
  if (membership?.role !== 'server' || membership.etcd !== null) return;
  let revision = 0;
  registry.identity.onAnswer((latest) => (revision = latest));
  const server = {
    machine: membership.machine,
    state,
    etcdRevision: () => revision,
    wasCutOffByUpdate: () => wasCutOffByUpdate(env),
  };
  const watching = admission.whileAdmitted((until) => alerts.watchMajority(server, until), signal);
  // A request to an unresponsive etcd must not delay musterd's stop.
  await Promise.race([watching, untilAborted(signal)]);
}

/** Creates agent and scheduler, and runs all loops until the signal aborts or one of them fails. */
async function runLoops(
  context: DaemonContext,
  services: Services,
  signal: AbortSignal,
): Promise<void> {
  const { config, running, registry, metrics, admission, sdNotify, log } = context;
  const { files, member, meter, api } = services;
  const fatal = new AbortController();
  const fail = (error: unknown): void => fatal.abort(error);
  const stop = linkSignals([signal, fatal.signal]).signal;
  // Every loop listens to this signal, and Node would warn about more than ten listeners.
  setMaxListeners(50, stop);
  const offline = await createOfflineStart(context);
  const { offlineStart } = offline;
  const agent = context.hasAgent ? createAgent(context, { ...services, offline, fail }) : null;
  const scheduler = config.scheduler.enabled ? createScheduler(context, services, stop) : null;
  metrics.setSources({ registry, agent: agent?.agent ?? null, offlineStart });
  meter.units = () => agent?.agent.unitNames() ?? [];
  meter.disks = () =>
    new Map(
      [...(agent?.agent.unitData() ?? [])].map(([unit, data]) => [unit, measureDiskImage(data)]),
    );
  const statusLine = createStatusLine(context, { api, offlineStart });
  // A machine without an agent has no record in etcd, so nothing is published there.
  const updateMachine: MachineRecordUpdater = (changes) => {
    running.machine = { ...running.machine, ...changes };
    void agent?.publish(running.machine);
  };
  const notes = agent && (await createNoteKeeper(context, updateMachine));
  const names = createHostsFileController(context, updateMachine);
  const loops = Promise.all([
    names.run(stop),
    services.sampler.run(stop),
    services.isolation?.run(updateMachine, stop),
    services.firewall?.run(updateMachine, stop),
    services.tunnel?.run(updateMachine, stop),
    files.run(updateMachine, stop),
    watchMachineProblems(context, { ...services, agent: agent?.agent, updateMachine }, stop),
    agent?.run(stop),
    notes?.run(stop),
    member?.run(offlineStart, stop),
    watchMajority(context, services, stop),
    admission.whileAdmitted((admitted) => scheduler?.run(admitted) ?? untilAborted(admitted), stop),
  ]);
  // A failure has to stop the other loops at once, even before `loops` is awaited below.
  loops.catch(fail);
  try {
    await sdNotify.ready(statusLine.text());
    log.info({ machine: running.machine.id, version: running.machine.version }, 'musterd runs');
    const reloadable = { api, agent, offlineStart, scheduler, names, statusLine };
    const { publish } = handleConfigReloads(context, reloadable, stop);
    await Promise.all([
      loops,
      checkCertificatesDaily(context, stop),
      publishMachineChanges(context, { api, publish }, stop),
    ]);
    // Otherwise a late reload could send READY=1 to systemd after STOPPING=1.
    await context.reloads.end();
    await sdNotify.stopping();
  } finally {
    statusLine.close();
  }
  if (fatal.signal.aborted) throw fatal.signal.reason;
}
