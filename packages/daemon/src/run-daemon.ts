import { createAlerts } from '@muster/alerts/create-alerts';
import { removeOldBundles } from '@muster/control/projects/expire-revisions';
import { runUnitCommand } from '@muster/control/runs/run-own-command';
import type { ExecResult } from '@muster/core/interfaces/exec';
import { readCapacity } from '@muster/host/machine/capacity';
import { detectMachineInfo, readMachineFeatures } from '@muster/host/machine/facts';
import type { DetectedMachineInfo } from '@muster/host/machine/facts';
import { createProxyController } from '@muster/ingress/create-ingress';
import { createTunnelController } from '@muster/network/encryption/tunnel-controller';
import { createFirewallController } from '@muster/network/firewall/firewall-controller';
import { readOwnAddresses } from '@muster/network/firewall/firewall-host';
import { createIsolationController } from '@muster/network/isolation/isolation-controller';
import { credentialFetcher } from '@muster/provision/credentials/create-controller';
import { createBundleService } from '@muster/provision/files/create-bundle-service';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { createMembershipComponent } from '@muster/servers/create-member';
import { createServerHealth } from '@muster/servers/create-server-health';
import { startDevEtcd } from '@muster/servers/dev-etcd/dev-etcd';
import { UsageMeter } from '@muster/systemd/manager/use-meter';
import { createMetrics } from '@muster/telemetry/metrics';
import { createProjectLookup } from '@muster/telemetry/unit-projects';
import { UsageSampler } from '@muster/telemetry/usage-sampler';
import { assertJoinedMachineId, createMachineAcceptance } from './machine-acceptance.ts';
import { checkConfiguredCertificates, logCertificateProblems } from './certificate-warnings.ts';
import { createPodman } from './create-agent.ts';
import { createApi } from './create-api.ts';
import { createCaches } from './create-caches.ts';
import { openAssignmentFile } from './create-offline-start.ts';
import { createExecRunner } from './create-runner.ts';
import { initialDaemonStatus } from './create-status-line.ts';
import type { DaemonApi } from './daemon-api.ts';
import type { DaemonContext, DaemonOptions } from './daemon-context.ts';
import { MachineDisk } from './machine-disk.ts';
import { runMachineLoops } from './machine-loops.ts';
import type { Services } from './machine-loops.ts';
import { openEtcdRegistry } from './open-store.ts';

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
  const acceptance = await createMachineAcceptance(options, facts.bootId);
  const status = initialDaemonStatus();
  const shared = { ...options, running: { config, machine }, metrics, acceptance, status };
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
    await runMachineLoops(context, services, signal);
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
  const containers = createPodman(context);
  const caches = createCaches(context, containers);
  const files = createBundleService(context, {
    caches,
    architecture: facts.architecture,
    assignments: openAssignmentFile(context),
    peers: (machine, apiUrl) => api.peers(machine, apiUrl),
    expireRevisions: async (request) => {
      const origin = { by: `musterd@${api.control.self.hostname}`, at: clock.now() };
      return (await removeOldBundles(api.control, request, origin)).bundles;
    },
  });
  const health = createServerHealth(context);
  const firewall = createFirewallController(context);
  const member = createMembershipComponent(context, {
    health,
    files,
    reloadApi: () => api.listen(running.config.api, running.machine.address),
    requestReload: () => context.reloads.request(),
    firewall: admissionHooks(context, firewall, () => api),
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
    runUnit: (command): Promise<ExecResult> => runUnitCommand(api.control, command),
    metrics,
    clock,
    log: log.child({ component: 'notify' }),
  });
  const proxy = createProxyController(context, credentialFetcher(config, registry));
  metrics.setSources({ traffic: () => proxy.traffic });
  const components = {
    files,
    caches,
    disk: new MachineDisk(context, caches, files),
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

/** Connects the requests for etcd's port to the firewall, and to the places that explain an outage. */
function admissionHooks(
  { status }: DaemonContext,
  firewall: Services['firewall'],
  api: () => DaemonApi,
) {
  return {
    ownAddresses: readOwnAddresses,
    isPortClosed: () => firewall?.closesEtcd === true,
    onLockout: (reason: string | null): void => {
      status.lockout = reason;
      api().lockout = reason;
      status.changed();
    },
  };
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
