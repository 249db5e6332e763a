import { Registry } from 'prom-client';
import type { AgentObserver } from '@muster/agent/act/observer';
import type { Agent } from '@muster/agent/agent';
import type { JobEnd } from '@muster/core/interfaces/systemd';
import type { LocalTraffic } from '@muster/core/model/traffic';
import type { Clock } from '@muster/core/runtime/clock';
import { version } from '@muster/core/runtime/version';
import { clusterProblemCodes } from '@muster/core/status/problem-codes';
import type { Registry as MusterRegistry } from '@muster/registry/registry';
import type { StoreMetricsObserver } from '@muster/registry/store/observed-store';
import type { SchedulerGauges } from '@muster/scheduler/leader/plan-counts';
import type { SchedulerObserver } from '@muster/scheduler/leader/scheduler-options';
import type { BusObserver } from '@muster/systemd/dbus/bus';
import { apiMetrics } from './api-metrics.ts';
import { MetricFactory } from './metric-factory.ts';
import { addProcessMetrics } from './process-metrics.ts';
import { addRouteMetrics, addTrafficMetrics } from './route-metrics.ts';
import { addServerMetrics } from './server-metrics.ts';
import type { ServerMetricSource } from './server-metrics.ts';
import { bundleMetrics } from './bundle-metrics.ts';
import { unitMetrics } from './unit-metrics.ts';
import type { UsageMetricSource } from './unit-metrics.ts';

/** Values that are read only when the metrics are requested. */
interface MetricSources {
  readonly registry: Pick<MusterRegistry, 'contact' | 'revision' | 'isTrusted'> & {
    readonly agent: { session(): string | null };
  };
  /** Null if this machine has no agent. */
  readonly agent: Pick<Agent, 'activeStates' | 'flapping' | 'unhealthy'> | null;
  readonly offlineStart: { units(): number | null };
  readonly use: UsageMetricSource;
  readonly traffic: () => Pick<LocalTraffic, 'totals'> | null;
  /** Returns null on a machine that does not lead. */
  readonly problems: () => readonly { readonly code: string }[] | null;
  readonly servers: () => ServerMetricSource;
}

/** All metrics of this process, and the observers that update them. The manual quotes their help. */
export type Metrics = Readonly<ReturnType<typeof createMetrics>>;

export function createMetrics(clock: Clock, registers = new Registry()) {
  const factory = new MetricFactory(registers);
  const sources: Partial<MetricSources> = {};
  factory
    .gauge('muster_build_info', 'The version of musterd; always 1.', ['version'])
    .set({ version }, 1);
  addProblemMetrics(factory, () => sources.problems?.() ?? null);
  addProcessMetrics(factory);
  const measureUnits = unitMetrics(factory);
  addServerMetrics(factory, () => sources.servers?.());
  addTrafficMetrics(factory, () => sources.traffic?.()?.totals());
  addStoreMetrics(factory, () => sources.registry, clock);
  factory.computedGauge(
    'muster_machine_registered',
    'Whether this machine has a valid lease: 0 or 1.',
    () => (sources.agent == null ? null : Number(sources.registry?.agent.session() != null)),
  );
  factory.computedGauge(
    'muster_agent_units_without_store',
    'Units that were started without etcd after a boot, while etcd has not responded since.',
    () => (sources.agent == null ? null : (sources.offlineStart?.units() ?? 0)),
  );
  const hosts = factory.gauge(
    'muster_hosts_file_problem',
    'Whether service discovery names cannot be written to a hosts file: 0 or 1.',
  );
  return {
    setHostsProblem: (hasProblem: boolean) => hosts.set(Number(hasProblem)),
    page: {
      contentType: registers.contentType,
      render: () => measureUnits(sources.use).then(() => registers.metrics()),
    },
    ...loopMetrics(factory, sources, clock),
    registry: registryMetrics(factory),
    ...systemdMetrics(factory, () => sources.agent != null),
    api: apiMetrics(factory),
    bundles: bundleMetrics(factory),
    reloaded: reloadMetrics(factory),
    connectionsRefused: isolationMetrics(factory),
    setSources: (more: Partial<MetricSources>) => void Object.assign(sources, more),
  };
}

function isolationMetrics(factory: MetricFactory): {
  add(project: string, count: number): void;
  remove(project: string): void;
} {
  const refusals = factory.counter(
    'muster_project_refused_connections_total',
    'TCP connections and UDP packets from this machine that `--connect` has refused, by project.',
    ['project'],
  );
  return {
    add: (project, count) => refusals.inc({ project }, count),
    remove: (project) => refusals.remove({ project }),
  };
}

function addProblemMetrics(factory: MetricFactory, read: MetricSources['problems']): void {
  const help = 'Current problems of the cluster, by code; only on the leader.';
  factory.computedByLabel('code', { name: 'muster_causes', help }, () => {
    const problems = read();
    const counts = new Map<string, number>(
      problems && clusterProblemCodes.map((code) => [code, 0]),
    );
    for (const { code } of problems ?? []) counts.set(code, (counts.get(code) ?? 0) + 1);
    return counts;
  });
}

function loopMetrics(
  factory: MetricFactory,
  sources: Partial<MetricSources>,
  clock: Clock,
): { agent: AgentObserver; scheduler: SchedulerObserver } {
  const passes = factory.counter('muster_loop_passes_total', 'Passes of a reconcile loop.', [
    'loop',
    'result',
  ]);
  const help = 'Duration of the passes of a reconcile loop.';
  const durations = factory.seconds('muster_loop_pass_duration_seconds', help, ['loop']);
  const passed = (loop: string): AgentObserver['passed'] => {
    for (const result of ['ok', 'failed']) passes.inc({ loop, result }, 0);
    return ({ ms, isFailed }) => {
      passes.inc({ loop, result: isFailed ? 'failed' : 'ok' });
      durations.observe({ loop }, ms / 1000);
    };
  };
  const tasks = factory.counterFor(
    'muster_agent_tasks_total',
    'Steps that the agent took for single units, by the requested systemd job.',
    { job: ['start', 'stop', 'restart', 'none'], result: ['done', 'failed'] },
  );
  const probes = factory.counterFor(
    'muster_agent_probes_total',
    'Health check probes. A void probe does not count, as when musterd itself stalled.',
    { type: ['http', 'tcp', 'exec', 'container'], result: ['passed', 'failed', 'void'] },
  );
  addUnitStates(factory, sources);
  return {
    agent: {
      passed: passed('agent'),
      taskEnded: (job, result) => tasks.inc({ job, result }),
      probed: (type, result) => probes.inc({ type, result }),
    },
    scheduler: { passed: passed('scheduler'), ...schedulerMetrics(factory, clock) },
  };
}

function addUnitStates(factory: MetricFactory, sources: Partial<MetricSources>): void {
  const states = ['active', 'activating', 'deactivating', 'failed', 'inactive', 'reloading'];
  const none = new Map(states.map((state) => [state, 0]));
  const help = 'Units on this machine, by their active state in systemd.';
  factory.computedByLabel('active_state', { name: 'muster_agent_units', help }, () => {
    const counts = sources.agent?.activeStates();
    return counts === undefined ? new Map() : new Map([...none, ...counts]);
  });
  factory.computedGauge(
    'muster_agent_units_flapping',
    'Units on this machine with at least 5 unrequested restarts in 10 minutes.',
    () => sources.agent?.flapping().length ?? null,
  );
  factory.computedGauge(
    'muster_agent_units_unhealthy',
    'Units on this machine that are active, but fail their health check.',
    () => sources.agent?.unhealthy() ?? null,
  );
}

function schedulerMetrics(factory: MetricFactory, clock: Clock): Omit<SchedulerObserver, 'passed'> {
  const leading = factory.gauge(
    'muster_scheduler_leading',
    'Whether this machine is the leader: 0 or 1.',
  );
  const won = factory.counter(
    'muster_scheduler_elections_won_total',
    'How often this machine became leader.',
  );
  const changes = factory.counterFor(
    'muster_scheduler_changes_total',
    'Changes of assignments that the leader tried to write.',
    { result: ['committed', 'conflict', 'not-leader'] },
  );
  const checks = factory.counterFor(
    'muster_scheduler_plan_checks_total',
    'Self-checks that compare a plan with one computed from scratch. A different plan is a bug in muster.',
    { result: ['same', 'different'] },
  );
  let lastPlan: SchedulerGauges | null = null;
  addPlanMetrics(factory, () => lastPlan);
  addRouteMetrics(factory, () => lastPlan?.snapshot, clock);
  return {
    leads: (isLeading) => {
      leading.set(isLeading ? 1 : 0);
      if (isLeading) won.inc();
      else lastPlan = null;
    },
    planned: (counts) => {
      lastPlan = counts;
    },
    committed: (results) => {
      for (const result of results) changes.inc({ result });
    },
    checked: (result) => checks.inc({ result }),
  };
}

/** @param lastPlan - returns null on a machine that does not lead */
function addPlanMetrics(factory: MetricFactory, lastPlan: () => SchedulerGauges | null): void {
  const leaderOnly = 'only on the leader.';
  factory.gaugeTable('muster_scheduler', lastPlan, {
    units: [`Units in the cluster; ${leaderOnly}`, (p) => p.units],
    machines: [
      `Machines that are reachable, or whose musterd was stopped on purpose; ${leaderOnly}`,
      (p) => p.machines,
    ],
    unplaced_units: [`Pending units; ${leaderOnly}`, (p) => p.unplaced],
    absent_machines: [`Unreachable machines that have units; ${leaderOnly}`, (p) => p.absent],
    brake: [`Whether failover is paused, 0 or 1; ${leaderOnly}`, (p) => Number(p.isBraked)],
    reboots_needed: [`Machines that need a reboot; ${leaderOnly}`, (p) => p.rebootsNeeded],
    reboot_problems: [
      `Machines whose reboot has stopped the OS updates of their group; ${leaderOnly}`,
      (p) => p.rebootProblems,
    ],
    moves: [`Moves of units under way; ${leaderOnly}`, (p) => p.moves],
  });
  const help = `Machines that are cordoned, or by the state of their drain or reboot; ${leaderOnly}`;
  factory.computedByLabel(
    'state',
    { name: 'muster_scheduler_maintenance_machines', help },
    () => lastPlan()?.maintenance ?? new Map(),
  );
}

function registryMetrics(factory: MetricFactory): Omit<StoreMetricsObserver, 'contact'> {
  const call = factory.calls('muster_registry_request', 'operation', 'requests to etcd');
  const opened = factory.counter(
    'muster_registry_watches_opened_total',
    'Watches opened on etcd: a few at the start, then only after failures.',
  );
  const failed = factory.counter(
    'muster_registry_watch_failures_total',
    'Watches on etcd that broke or could not be opened; they are retried.',
  );
  const reads = factory.counter(
    'muster_registry_full_reads_total',
    'Complete reads of the watched data: every 5 minutes, and after failures.',
  );
  const renewals = factory.counterFor(
    'muster_machine_lease_renewals_total',
    "Renewals of this machine's lease. The result is gone if the lease had already expired.",
    { result: ['renewed', 'gone', 'unanswered'] },
  );
  return {
    call,
    watchOpened: () => opened.inc(),
    watchFailed: () => failed.inc(),
    fullRead: () => reads.inc(),
    leaseRenewal: (result) => renewals.inc({ result }),
  };
}

function addStoreMetrics(
  factory: MetricFactory,
  registry: () => MetricSources['registry'] | undefined,
  clock: Clock,
): void {
  factory.gaugeTable('muster_registry', registry, {
    store_revision: [
      'The highest etcd revision seen; no value while etcd is not trusted.',
      (store) => store.revision(),
    ],
    store_trusted: [
      'Whether this machine trusts etcd: 0 after it was wiped, restored or replaced, and then no unit is touched.',
      (store) => Number(store.isTrusted()),
    ],
    contact_seconds: [
      'How long etcd has responded to every request; 0 during an outage.',
      ({ contact }) => {
        const since = contact.unbrokenSince();
        return since === null ? 0 : (clock.monotonic() - since) / 1000;
      },
    ],
  });
}

function systemdMetrics(
  factory: MetricFactory,
  isUsed: () => boolean,
): { bus: BusObserver; jobEnded: (end: JobEnd) => void } {
  const call = factory.calls('muster_systemd_call', 'member', 'D-Bus calls');
  let isConnected = false;
  factory.computedGauge(
    'muster_systemd_connected',
    'Whether musterd is connected to D-Bus: 0 or 1.',
    () => (isUsed() ? Number(isConnected) : null),
  );
  const connections = factory.counter(
    'muster_systemd_connections_total',
    'Connections to D-Bus; all but the first are reconnects.',
  );
  const jobs = factory.counter(
    'muster_systemd_jobs_total',
    "Finished systemd jobs that musterd requested, with systemd's result.",
    ['type', 'result'],
  );
  return {
    bus: {
      call,
      connected: () => {
        connections.inc();
        isConnected = true;
      },
      lost: () => {
        isConnected = false;
      },
    },
    jobEnded: ({ type, result }) => jobs.inc({ type, result }),
  };
}

/** The returned function also gets the number of changed keys that need a restart. */
function reloadMetrics(factory: MetricFactory) {
  const reloads = factory.counterFor(
    'muster_config_reloads_total',
    'Reloads of the configuration, by result.',
    { result: ['applied', 'refused'] },
  );
  const last = factory.gauge(
    'muster_config_last_reload_successful',
    'Whether the last reload was applied: 0 or 1; 1 when there was none.',
  );
  last.set(1);
  const waiting = factory.gauge(
    'muster_config_keys_awaiting_restart',
    'Configuration keys with a new value that needs a restart of musterd.',
  );
  return (result: 'applied' | 'refused', keys: number): void => {
    reloads.inc({ result });
    last.set(result === 'applied' ? 1 : 0);
    if (result === 'applied') waiting.set(keys);
  };
}
