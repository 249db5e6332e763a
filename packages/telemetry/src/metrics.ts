import { Registry } from 'prom-client';
import type { AgentObserver } from '@muster/agent';
import type { ApiMetricsObserver, PrometheusExporter } from '@muster/api';
import type { Clock, JobEnd, StoreConnectivity } from '@muster/core';
import { causeCodes, version } from '@muster/core';
import type { StoreMetricsObserver } from '@muster/registry';
import type { SchedulerGauges, SchedulerObserver } from '@muster/scheduler';
import type { BusObserver } from '@muster/systemd';
import { apiMetrics } from './api-metrics.ts';
import { MetricFactory } from './metric-factory.ts';
import { addProcessMetrics } from './process-metrics.ts';
import { addRouteMetrics } from './route-metrics.ts';
import { addServerMetrics } from './server-metrics.ts';
import type { ServerMetricSource } from './server-metrics.ts';
import { treeMetrics } from './tree-metrics.ts';
import type { TreeMetricsRecorder } from './tree-metrics.ts';
import { unitMetrics } from './unit-metrics.ts';
import type { UsageMetricSource } from './unit-metrics.ts';

/** Values that are read only when the metrics are requested. */
interface MetricSources {
  readonly registry: {
    readonly contact: StoreConnectivity;
    readonly agent: { session(): string | null };
    revision(): number | null;
    isTrusted(): boolean;
  };
  /** Null if this machine has no agent. */
  readonly agent: {
    activeStates(): ReadonlyMap<string, number>;
    flapping(): readonly string[];
    unhealthy(): number;
  } | null;
  readonly offlineStart: { units(): number | null };
  readonly use: UsageMetricSource;
  /** Returns null on a machine that does not lead. */
  readonly causes: () => readonly { readonly code: string }[] | null;
  readonly servers: () => ServerMetricSource;
}

/**
 * All metrics of this process, and the observers that update them. docs/reference/metrics.md
 * describes them.
 */
export interface Metrics {
  readonly page: PrometheusExporter;
  readonly registry: Omit<StoreMetricsObserver, 'contact'>;
  readonly bus: BusObserver;
  readonly jobEnded: (end: JobEnd) => void;
  readonly agent: AgentObserver;
  readonly scheduler: SchedulerObserver;
  readonly api: ApiMetricsObserver;
  readonly trees: TreeMetricsRecorder;
  /** @param waiting - the number of changed keys that need a restart */
  readonly reloaded: (result: 'applied' | 'refused', waiting: number) => void;
  readonly setHostsProblem: (hasProblem: boolean) => void;
  readonly setSources: (sources: Partial<MetricSources>) => void;
}

export function createMetrics(clock: Clock): Metrics {
  const registers = new Registry();
  const factory = new MetricFactory(registers);
  const sources: Partial<MetricSources> = {};
  factory
    .gauge('muster_build_info', 'The version that runs; always 1.', ['version'])
    .set({ version }, 1);
  addCauseMetrics(factory, () => sources.causes?.() ?? null);
  addProcessMetrics(factory);
  const measureUnits = unitMetrics(factory);
  addServerMetrics(factory, () => sources.servers?.());
  addStoreMetrics(factory, () => sources.registry, clock);
  factory.computedGauge(
    'muster_machine_registered',
    'Whether this machine is registered: 0 or 1; no value where no unit can run.',
    () => (sources.agent == null ? null : Number(sources.registry?.agent.session() != null)),
  );
  factory.computedGauge(
    'muster_agent_units_without_store',
    'Units that run by their assignments from before this boot, because etcd has not answered since.',
    () => (sources.agent == null ? null : (sources.offlineStart?.units() ?? 0)),
  );
  const hosts = factory.gauge(
    'muster_hosts_file_problem',
    'Whether names cannot be written to a hosts file: 0 or 1.',
  );
  return {
    setHostsProblem: (hasProblem) => hosts.set(Number(hasProblem)),
    page: {
      contentType: registers.contentType,
      render: () => measureUnits(sources.use).then(() => registers.metrics()),
    },
    ...loopMetrics(factory, () => sources.agent, clock),
    registry: registryMetrics(factory),
    ...systemdMetrics(factory, () => sources.agent != null),
    api: apiMetrics(factory),
    trees: treeMetrics(factory),
    reloaded: reloadMetrics(factory),
    setSources: (more) => void Object.assign(sources, more),
  };
}

function addCauseMetrics(factory: MetricFactory, read: MetricSources['causes']): void {
  const help =
    'Things that are wrong in the cluster, by the code of the cause; only on the leader.';
  factory.computedGauges('code', { name: 'muster_causes', help }, () => {
    const causes = read();
    const counts = new Map(causes && causeCodes.map((code) => [code, 0]));
    for (const { code } of causes ?? []) counts.set(code, (counts.get(code) ?? 0) + 1);
    return counts;
  });
}

function loopMetrics(
  factory: MetricFactory,
  agent: () => MetricSources['agent'] | undefined,
  clock: Clock,
): { agent: AgentObserver; scheduler: SchedulerObserver } {
  const passes = factory.counter('muster_loop_passes_total', 'Passes of a loop, by result.', [
    'loop',
    'result',
  ]);
  const help = 'How long a pass took.';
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
    'Steps of the agent, for one unit each, by the requested systemd job and the result.',
    { job: ['start', 'stop', 'restart', 'none'], result: ['done', 'failed'] },
  );
  const probes = factory.counterFor(
    'muster_agent_probes_total',
    'Probes of checks, by their type and their result.',
    { type: ['http', 'tcp', 'exec', 'container'], result: ['passed', 'failed', 'void'] },
  );
  addUnitStates(factory, agent);
  return {
    agent: {
      passed: passed('agent'),
      taskEnded: (job, result) => tasks.inc({ job, result }),
      probed: (type, result) => probes.inc({ type, result }),
    },
    scheduler: { passed: passed('scheduler'), ...schedulerMetrics(factory, clock) },
  };
}

function addUnitStates(
  factory: MetricFactory,
  agent: () => MetricSources['agent'] | undefined,
): void {
  const states = ['active', 'activating', 'deactivating', 'failed', 'inactive', 'reloading'];
  const none = new Map(states.map((state) => [state, 0]));
  const help = "This machine's units by systemd's active state; no value where none can run.";
  factory.computedGauges('active_state', { name: 'muster_agent_units', help }, () => {
    const counts = agent()?.activeStates();
    return counts === undefined ? new Map() : new Map([...none, ...counts]);
  });
  factory.computedGauge(
    'muster_agent_units_flapping',
    'Units of this machine that are restarted again and again; no value where none can run.',
    () => agent()?.flapping().length ?? null,
  );
  factory.computedGauge(
    'muster_agent_units_unhealthy',
    'Units of this machine that are active but fail their check; no value where none can run.',
    () => agent()?.unhealthy() ?? null,
  );
}

function schedulerMetrics(factory: MetricFactory, clock: Clock): Omit<SchedulerObserver, 'passed'> {
  const leading = factory.gauge('muster_scheduler_leading', 'Whether this machine leads: 0 or 1.');
  const won = factory.counter(
    'muster_scheduler_elections_won_total',
    'How often this machine became leader.',
  );
  const changes = factory.counterFor(
    'muster_scheduler_changes_total',
    'Changes of placement that the leader tried to write, by result.',
    { result: ['committed', 'conflict', 'not-leader'] },
  );
  const checks = factory.counterFor(
    'muster_scheduler_plan_checks_total',
    'Plans that were compared with a plan computed from scratch, by result.',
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
  const others = 'no value on other machines.';
  const followers = 'no value on machines that do not lead.';
  factory.gaugeTable('muster_scheduler', lastPlan, {
    units: [`Units of the cluster, as the leader saw them last; ${others}`, (p) => p.units],
    machines: [
      `Machines of the cluster, as the leader saw them last; ${others}`,
      (p) => p.machines,
    ],
    unplaced_units: [`Units that the leader could not place; ${others}`, (p) => p.unplaced],
    absent_machines: [`Absent machines that have units; ${followers}`, (p) => p.absent],
    brake: [
      `Whether units of absent machines are held back, 0 or 1; ${followers}`,
      (p) => Number(p.isBraked),
    ],
  });
  const help = `Machines with a cordon or a task, by state; ${followers}`;
  factory.computedGauges(
    'state',
    { name: 'muster_scheduler_maintenance_machines', help },
    () => lastPlan()?.maintenance ?? new Map(),
  );
  factory.gaugeTable('muster_scheduler', lastPlan, {
    reboots_needed: [`Machines that need a reboot; ${followers}`, (p) => p.rebootsNeeded],
    reboot_problems: [`Machines whose reboot has a problem; ${followers}`, (p) => p.rebootProblems],
    moves: [`Moves of units under way; ${followers}`, (p) => p.moves],
  });
}

function registryMetrics(factory: MetricFactory): Metrics['registry'] {
  const call = factory.calls('muster_registry_request', 'operation', 'requests to etcd');
  const opened = factory.counter(
    'muster_registry_watches_opened_total',
    'Watches that were opened.',
  );
  const failed = factory.counter(
    'muster_registry_watch_failures_total',
    'Watches that broke or could not be opened; they are opened again.',
  );
  const reads = factory.counter(
    'muster_registry_full_reads_total',
    'Complete reads of the watched data, where a watch could not continue.',
  );
  const renewals = factory.counterFor(
    'muster_machine_lease_renewals_total',
    "Renewals of this machine's lease, by result.",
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
      'The highest revision of the store that was seen; no value while the store is not trusted.',
      (store) => store.revision(),
    ],
    store_trusted: [
      'Whether the store is the one this machine belongs to: 0 means that nothing is touched.',
      (store) => Number(store.isTrusted()),
    ],
    contact_seconds: [
      'For how long the store has answered every request; 0 if it does not answer.',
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
    'Whether the message bus is connected: 0 or 1; no value where no unit can run.',
    () => (isUsed() ? Number(isConnected) : null),
  );
  const connections = factory.counter(
    'muster_systemd_connections_total',
    'Connections to the message bus; all but the first are reconnects.',
  );
  const jobs = factory.counter(
    'muster_systemd_jobs_total',
    "systemd's jobs that were asked for here and have ended, by type and result.",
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

function reloadMetrics(factory: MetricFactory): Metrics['reloaded'] {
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
  return (result, keys) => {
    reloads.inc({ result });
    last.set(result === 'applied' ? 1 : 0);
    if (result === 'applied') waiting.set(keys);
  };
}
