import { hostname } from 'node:os';
import type { AlertsComponent } from '@muster/alerts/create-alerts';
import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import { readBackupDetails } from '@muster/data/machine/backup-records';
import { removeLocalCopy } from '@muster/data/machine/local-copies';
import { removeProjectData } from '@muster/data/machine/remove-project-data';
import { readSystemDetails } from '@muster/host/machine/system-details';
import { openKeptUnitsFile } from '@muster/host/state-files/map-files';
import type { ProxyController } from '@muster/ingress/proxy/proxy-controller';
import type { FirewallController } from '@muster/network/firewall/firewall-controller';
import type { MachineCaches } from '@muster/provision/caches/machine-caches';
import type { BundleService } from '@muster/provision/files/create-bundle-service';
import type { MembershipComponent } from '@muster/servers/create-member';
import type { ServerHealthComponent } from '@muster/servers/create-server-health';
import { QueuedLinter } from '@muster/systemd/analyze/queued-linter';
import { openInspector } from '@muster/systemd/manager/inspector';
import type { UsageMeter } from '@muster/systemd/manager/use-meter';
import type { Podman } from '@muster/systemd/podman/podman';
import type { LocalExecRunner } from '@muster/systemd/runs/machine-runner';
import type { UsageSampler } from '@muster/telemetry/usage-sampler';
import { etcdMemberIdsOn } from '@muster/updates/local-members';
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
