import { hostname } from 'node:os';
import type { AlertsComponent } from '@muster/alerts';
import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import { readBackupDetails, removeLocalCopy, removeProjectData } from '@muster/data/machine';
import { openKeptUnitsFile, readSystemDetails } from '@muster/host';
import type { ProxyController } from '@muster/ingress';
import type { FirewallController } from '@muster/network';
import type { BundleService, MachineCaches } from '@muster/provision';
import type { MembershipComponent, ServerHealthComponent } from '@muster/servers';
import { openInspector, QueuedLinter } from '@muster/systemd';
import type { LocalExecRunner, Podman, UsageMeter } from '@muster/systemd';
import type { UsageSampler } from '@muster/telemetry';
import { etcdMemberIdsOn } from '@muster/updates';
import { DaemonApi } from './daemon-api.ts';
import type { DaemonContext } from './daemon-context.ts';
import type { MachineDisk } from './machine-disk.ts';

/** The timeout for one run of systemd-analyze. Requests stop waiting for its result sooner. */
const lintTimeoutMs = 10_000;

/** The components that the API serves. They are created before it. */
export interface ApiComponents {
  readonly files: BundleService;
  readonly caches: MachineCaches;
  readonly disk: MachineDisk;
  readonly health: ServerHealthComponent;
  readonly member: MembershipComponent | null;
  readonly runner: LocalExecRunner;
  readonly containers: Podman;
  readonly meter: UsageMeter;
  readonly sampler: UsageSampler;
  readonly proxy: ProxyController;
  readonly alerts: AlertsComponent;
  readonly firewall: FirewallController | null;
}

export function createApi(
  context: DaemonContext,
  components: ApiComponents,
  explainer: PlacementExplainer,
): DaemonApi {
  const { files, health, member, runner, containers } = components;
  const { meter, sampler, proxy, alerts, firewall } = components;
  const { config, registry, metrics, acceptance, status, inherited, env, clock, log } = context;
  const { id, version } = context.running.machine;
  const linterOptions = { path: env['PATH'], limitMs: lintTimeoutMs, directory: config.runtime };
  return new DaemonApi({
    ...member?.apiOptions,
    onServerCall: (address) => firewall?.admit(address),
    admitToEtcd: async (machine, address) => firewall?.admitToEtcd(machine, address),
    units: registry.units,
    bundles: files.bundles.served,
    members: registry.members,
    servers: health.watch,
    testNotify: alerts.test,
    maintenance: health.maintainer,
    membersOn: async (machine) => etcdMemberIdsOn(await registry.members.locate(), machine, id),
    inspector: openInspector({ manager: config.agent.manager, env }),
    runner,
    containers,
    disk: components.disk,
    explainer,
    meter,
    usageHistory: sampler.history,
    readDetails: async () => ({ ...(await readSystemDetails()), backups: readBackupDetails() }),
    ...(config.agent.manager === 'system' && { removeProjectData, removeLocalCopy }),
    traffic: () => proxy.traffic,
    linter: new QueuedLinter({ ...linterOptions, log }),
    self: {
      machineId: id,
      version,
      // The host name may change while musterd runs.
      get hostname() {
        return hostname();
      },
    },
    refusal: () => acceptance.refusal,
    clock,
    log: log.child({ component: 'api' }),
    inherited,
    fleetTokenLimit: config.api.tokenLimit,
    hasAgent: context.hasAgent,
    standing: () => status.text(),
    ownUnits: () => registry.agent.snapshot().assignments.map(({ unit }) => unit),
    keptFiles: openKeptUnitsFile(config.state),
    metrics: metrics.page,
    observer: metrics.api,
    audit: log.audit,
    readSocket: `${config.runtime}/read.sock`,
  });
}
