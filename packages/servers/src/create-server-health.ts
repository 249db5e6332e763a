import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { serviceUrl, tlsPaths } from '@muster/host/config/membership';
import { isOwnAddress } from '@muster/host/config/own-address';
import type { ComponentContext } from '@muster/host/config/running-config';
import { readApiTls } from '@muster/host/config/tls-files';
import { systemctl } from '@muster/host/runtime/run-program';
import { hostOfEndpoint } from '@muster/registry/etcd/member-probe';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { Registry } from '@muster/registry/registry';
import type { Metrics } from '@muster/telemetry/metrics';
import { LocalServerHealth, measureHealth } from './health/local-server-health.ts';
import { fetchEtcdVersion } from './health/peer-version.ts';
import { HealthReporter } from './health/report-health.ts';
import { ServerStatusCache } from './health/server-status-cache.ts';
import { surveyExternalEtcd, surveyManagedServers } from './health/survey-servers.ts';
import type { DirectServerRequests } from './health/survey-servers.ts';
import { EtcdMaintainer } from './maintenance/maintainer.ts';
import { installedEtcdVersion } from './members/etcd-version.ts';
import { etcdService, LocalEtcd } from './members/local-etcd.ts';
import type { MachineAcceptance } from './notices/machine-acceptance.ts';
import { fetchEtcdReports } from './notices/ask-machines.ts';

const checkEveryMs = 10_000;
const directCallTimeoutMs = 2000;

/** Tracks the health of this machine and of all servers. */
export interface ServerHealthComponent {
  readonly own: LocalServerHealth;
  readonly watch: ServerStatusCache;
  /** The health checks and etcd's maintenance. Empty unless this machine runs muster's etcd. */
  readonly loops: readonly Pick<ReconcileLoop, 'run'>[];
  /** Restarts and defragments the local etcd. It runs as one of `loops`. */
  readonly maintainer?: EtcdMaintainer;
}

interface Context extends ComponentContext {
  readonly registry: Registry;
  readonly admin: EtcdAdmin;
  readonly acceptance: MachineAcceptance;
  readonly metrics: Pick<Metrics, 'setSources'>;
}

export function createServerHealth(context: Context): ServerHealthComponent {
  const { registry, admin, acceptance, metrics, clock, log } = context;
  const { membership, state } = context.config;
  const own = new LocalServerHealth();
  const isManaged = membership?.etcd === null;
  const address = isManaged && membership.role === 'server' ? membership.address : null;
  const sources = {
    admin,
    knownVoters: () => admin.store.endpoints.map(hostOfEndpoint),
    own: () => own.current(),
    direct: address === null ? null : directCalls(state),
  };
  const survey = () => (isManaged ? surveyManagedServers(sources) : surveyExternalEtcd(admin));
  const watch = new ServerStatusCache({ survey, isManaged, clock });
  if (membership === undefined || address === null) return { own, watch, loops: [] };

  metrics.setSources({ servers: () => ({ own: own.current(), survey: watch.last }) });
  const server = { machine: membership.machine, address, state, maintenance: admin.maintenance };
  const reporter = new HealthReporter(admin);
  const repeat = (pass: () => Promise<unknown>): ReconcileLoop =>
    new ReconcileLoop({
      clock,
      pass: async () => {
        await pass();
      },
      resyncMs: checkEveryMs,
      maxBackoffMs: checkEveryMs,
      // The usual cause is an outage of etcd, which is logged elsewhere.
      onFailure: (err) => log.debug({ err }, 'cannot follow the health of the servers'),
    });
  const measuring = repeat(async () => own.setMeasured(await measureHealth(server)));
  // Writing the result is a separate loop, so that a stuck etcd cannot delay the next health check.
  // Other machines request the result directly.
  const reporting = repeat(async () => {
    const current = own.current();
    // A refused machine may be a clone, which would overwrite the report of its original.
    if (current === null || acceptance.refusal !== null) return;
    if (registry.revision() === null) throw new Error('etcd is not read or not trusted');
    await reporter.report(current);
  });
  own.onChange(() => reporting.kick());
  const maintainer = createMaintainer(context, server, { own, watch });
  const loops = [measuring, reporting, repeat(() => watch.look()), maintainer];
  return { own, watch, maintainer, loops };
}

function directCalls(state: string): DirectServerRequests {
  return {
    reports: async (addresses) => {
      const tls = await readApiTls(tlsPaths(state, 'api')).catch(() => null);
      if (tls === null) return new Map();
      return fetchEtcdReports({ addresses, tls, limitMs: directCallTimeoutMs });
    },
    fetchEtcdVersion: (address) =>
      readApiTls(tlsPaths(state, 'etcd')).then(
        (tls) => fetchEtcdVersion(serviceUrl(address, 'peers'), tls, directCallTimeoutMs),
        () => null,
      ),
  };
}

function createMaintainer(
  { registry, admin, acceptance, clock, log }: Context,
  { machine, address, state }: Record<'machine' | 'address' | 'state', string>,
  { own, watch }: Pick<ServerHealthComponent, 'own' | 'watch'>,
): EtcdMaintainer {
  return new EtcdMaintainer({
    machine,
    state,
    endpoint: serviceUrl(address, 'etcd'),
    admin,
    view: () => registry.units.cluster(),
    clock,
    log: log.child({ component: 'maintenance' }),
    report: (due) => own.report({ due }),
    survey: () => watch.look(),
    isOwnMember: async () => acceptance.refusal === null && (await isOwnAddress(address)),
    quotaBytes: () => new LocalEtcd(state).runningQuotaBytes(),
    installed: installedEtcdVersion,
    // With this job mode, the restart fails instead of replacing a queued stop job.
    tryRestart: () => systemctl('try-restart', '--job-mode=fail', etcdService),
    returnMs: 60_000,
    settleMs: 5000,
    defragmentTimeoutMs: 60_000,
    pauseMs: { busy: 2000, idle: 10_000 },
  });
}
