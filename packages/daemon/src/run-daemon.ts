import { setMaxListeners } from 'node:events';
import { hostname } from 'node:os';
import type { OfflineStart } from '@muster/agent';
import { MusterError, StoreUntrustedError, untilAborted } from '@muster/core';
import type { RunResult } from '@muster/core';
import {
  KeptFilesOnDisk,
  readCapacity,
  readEtcdTls,
  readFacts,
  readHaproxy,
  readPodman,
  readSandboxGaps,
  watchFacts,
} from '@muster/host';
import type { Facts } from '@muster/host';
import { openEtcdAdmin, openRegistryOn } from '@muster/registry';
import type { EtcdAdmin, Registry } from '@muster/registry';
import { createExplainer } from '@muster/scheduler';
import { Admission, startDevEtcd } from '@muster/servers';
import type { DevEtcd, MachineNotices } from '@muster/servers';
import { openInspector, QueuedLinter, UseMeter } from '@muster/systemd';
import { createMetrics, OutageLog, unitProjects } from '@muster/telemetry';
import type { Metrics } from '@muster/telemetry';
import { membersOn } from '@muster/updates';
import { createScheduler } from './create-scheduler.ts';
import { DaemonApi } from './daemon-api.ts';
import { reloadTargets, reloadWith } from './reload-targets.ts';
import type { RunningConfig } from './reload/reload.ts';
import { StatusLine, statusText } from './service-manager/status-line.ts';
import type { StatusFacts } from './service-manager/status-line.ts';
import { openCheckpoints, createAgent } from './create-agent.ts';
import { backupAccess } from './create-backups.ts';
import { createFiles } from './create-files.ts';
import type { FilesPart } from './create-files.ts';
import { createHealth } from './create-health.ts';
import type { HealthPart } from './create-health.ts';
import { createRunner } from './create-runner.ts';
import { createNames } from './create-names.ts';
import { createNotices } from './create-notices.ts';
import { createNotify } from './create-notify.ts';
import type { NotifyPart } from './create-notify.ts';
import { createOfflineStart } from './create-offline-start.ts';
import {
  checkConfiguredCertificates,
  logCertificates,
  watchCertificates,
} from './certificate-warnings.ts';
import { createMember, memberAccess } from './create-member.ts';
import type { MemberPart } from './create-member.ts';
import { assertOwnMembership, knownRefusal } from './known-refusal.ts';
import type { DaemonParts } from './daemon-parts.ts';
import { watchMachine } from './watch-machine.ts';

/** The time limit for a run of systemd-analyze. Requests do not wait that long for it. */
const lintLimitMs = 10_000;

/** The daemon's own part of its status. The registry reports the rest. */
interface DaemonStatus {
  isLeading: boolean;
  isStoreSilent: boolean;
  /** Has to be called when the status changes. */
  changed: () => void;
  /** Returns the whole status as one line. */
  text: () => string;
}

/** The parts of a running musterd. */
interface Daemon {
  readonly running: RunningConfig;
  readonly registry: Registry;
  readonly member: MemberPart | null;
  readonly api: DaemonApi;
  readonly files: FilesPart;
  readonly runner: ReturnType<typeof createRunner>;
  readonly health: HealthPart;
  readonly notices: MachineNotices | null;
  readonly notify: NotifyPart;
  readonly metrics: Metrics;
  readonly meter: UseMeter;
  readonly daemonStatus: DaemonStatus;
  readonly admission: Admission;
}

/**
 * Starts all parts of musterd, and runs them until the signal aborts. Then it stops gracefully: a
 * reload ends, the loops finish their current pass, and the machine gives up leadership. Units keep
 * running, and the cluster keeps them assigned for `agent.away`.
 * @throws {MusterError} if musterd cannot run at all
 */
export async function runDaemon(parts: DaemonParts, signal: AbortSignal): Promise<void> {
  const { config, clock, log } = parts;
  const facts = await readFacts(config.machine.address);
  const capacity = await readCapacity(config);
  assertOwnMembership(config, facts.id);
  const etcd = config.dev
    ? await startDevEtcd({ directory: config.state, clock, log: log.child({ component: 'etcd' }) })
    : null;
  const metrics = createMetrics(clock);
  const daemonStatus = {
    isLeading: false,
    isStoreSilent: false,
    changed: () => undefined,
    text: () => 'starting',
  };
  const admission = new Admission(await knownRefusal(parts, facts.bootId));
  // etcd cannot answer before `notices` is made, because nothing is awaited in between.
  const objection = async (): Promise<string | null> => notices?.objection() ?? null;
  const store = { facts, etcd, metrics, daemonStatus, objection };
  const { registry, admin } = await openStore(parts, store).catch(async (error: unknown) => {
    // Otherwise the child process would keep this process alive.
    await etcd?.stop();
    throw error;
  });
  const peers: DaemonApi['peers'] = (machine, apiUrl) => api.peers(machine, apiUrl);
  const files = createFiles(parts, { facts, capacity, registry, metrics, peers });
  const health = createHealth(parts, { registry, admin, admission, metrics });
  const notices = createNotices(parts, {
    registry,
    admin,
    admission,
    health: health.own,
    bootId: facts.bootId,
  });
  const runner = createRunner(parts, { registry, files, bootId: facts.bootId });
  const meter = new UseMeter({ manager: config.agent.manager, env: parts.env, clock, signal });
  metrics.setSources({ use: { meter, projectsOf: unitProjects(registry.units, clock) } });
  const notify = createNotify({
    units: registry.units,
    access: config.membership === undefined ? null : registry.access,
    servers: health.watch,
    runUnit: (command): Promise<RunResult> => api.runOwnCommand(command),
    metrics,
    clock,
    log: log.child({ component: 'notify' }),
  });
  const shared = {
    meter,
    runner,
    notify,
    notices,
    registry,
    files,
    health,
    metrics,
    daemonStatus,
    admission,
  };
  const api = openApi(parts, { ...shared, facts, admin });
  try {
    // This comes before the certificates are used, because errors of TLS do not name the file.
    logCertificates(await checkConfiguredCertificates(config), log);
    const apiUrl = await api.listen(config.api, facts.address);
    log.info({ listen: api.bound }, 'the API listens');
    const programs = {
      podman: await readPodman[config.agent.manager](),
      haproxy: await readHaproxy(),
      ...(await readSandboxGaps(config.agent.manager)),
    };
    const machine = { ...facts, ...programs, apiUrl, metadata: config.machine.metadata, capacity };
    const running: RunningConfig = { config, machine };
    const member = createMember(parts, { ...shared, admin, running, api });
    await notices?.begin();
    await runParts(parts, { ...shared, running, member, api }, signal);
  } finally {
    await parts.reloads.end();
    await runner.close();
    await api.close();
    await files.close();
    await registry.close();
    await etcd?.stop();
  }
}

/** Runs all parts until the signal aborts or one of them fails. */
async function runParts(parts: DaemonParts, daemon: Daemon, signal: AbortSignal): Promise<void> {
  const { log, notifier, reloads } = parts;
  const { running, registry, files, metrics, admission } = daemon;
  const fatal = new AbortController();
  const stopSignal = AbortSignal.any([signal, fatal.signal]);
  // Each loop of musterd listens to this signal, and they are more than the ten at which Node warns.
  setMaxListeners(50, stopSignal);
  const offlinePart = await createOfflineStart(parts, { registry, running });
  const { offlineStart } = offlinePart;
  const agent = parts.hasAgent
    ? createAgent(parts, { ...daemon, offlinePart }, (error) => fatal.abort(error))
    : null;
  const scheduler = running.config.scheduler.enabled
    ? createScheduler(parts, daemon, stopSignal)
    : null;
  metrics.setSources({ registry, agent: agent?.agent ?? null, offlineStart });
  daemon.meter.units = () => agent?.agent.unitNames() ?? [];
  const status = statusLine(parts, daemon, offlineStart);
  const names = createNames(parts, daemon, agent?.publish);
  const work = Promise.all([
    names.run(stopSignal),
    files.run(running, agent?.publish, stopSignal),
    watchMachine(parts, { ...daemon, publish: agent?.publish }, stopSignal),
    agent?.run(stopSignal),
    daemon.member?.run(offlineStart, stopSignal),
    admission.whileAdmitted((s) => scheduler?.run(s) ?? untilAborted(s), stopSignal),
  ]);
  // The failure has to end the other parts, even before `work` is awaited below.
  work.catch((error: unknown) => fatal.abort(error));
  try {
    await notifier.ready(status.text());
    log.info({ machine: running.machine.id, version: running.machine.version }, 'musterd runs');
    const targets = reloadTargets(parts, daemon, { agent, scheduler, stopSignal });
    reloads.serveWith(async () => {
      await notifier.reloading();
      await reloadWith(parts, daemon, targets);
      names.changed();
      await notifier.ready(status.text());
    });
    const { clock } = parts;
    const urlAt = (address: string | null): string | null => daemon.api.urlAt(address);
    const programs = { podman: readPodman[running.config.agent.manager], haproxy: readHaproxy };
    await Promise.all([
      work,
      watchCertificates(running, parts, stopSignal),
      watchFacts({ running, clock, log, urlAt, ...programs, publish: targets.publish }, stopSignal),
    ]);
    // Otherwise a late reload would report that musterd is ready after it has reported that it
    // stops.
    await reloads.end();
    await notifier.stopping();
  } finally {
    status.close();
  }
  if (fatal.signal.aborted) throw fatal.signal.reason;
}

async function openStore(
  { config, clock, log, knownStore, acceptStore }: DaemonParts,
  {
    facts,
    etcd,
    metrics,
    daemonStatus,
    objection,
  }: {
    facts: Facts;
    etcd: DevEtcd | null;
    metrics: Metrics;
    daemonStatus: DaemonStatus;
    objection: () => Promise<string | null>;
  },
): Promise<{ registry: Registry; admin: EtcdAdmin }> {
  if (!acceptStore && (await knownStore.load()) === null) {
    const checkpoints = await openCheckpoints(config, facts.bootId, log).load();
    if (checkpoints.size > 0) {
      throw new StoreUntrustedError(
        `units of a cluster run here, but ${config.state} does not say of which; start musterd once with --accept-store to join the one that is configured`,
      );
    }
  }
  const tls = config.etcd.tls === null ? null : await readEtcdTls(config.etcd.tls);
  const outage = new OutageLog({ code: 'store-unavailable', name: 'etcd', clock, log });
  const admin = openEtcdAdmin({
    endpoints: etcd === null ? config.etcd.endpoints : [etcd.endpoint],
    ...(tls === null ? {} : { tls }),
    prefix: config.etcd.prefix,
    ownAddress: config.membership?.address ?? facts.address,
    log: log.child({ component: 'registry' }),
  });
  const registry = openRegistryOn(admin.store, {
    prefix: config.etcd.prefix,
    machineId: facts.id,
    clock,
    log: log.child({ component: 'registry' }),
    knownStore,
    objection,
    isEtcdManaged: config.membership?.etcd === null,
    machineTtlMs: config.machine.ttlSeconds * 1000,
    observer: {
      ...metrics.registry,
      contact: (isUnbroken, error) => {
        daemonStatus.isStoreSilent = !isUnbroken;
        daemonStatus.changed();
        if (isUnbroken) outage.ended();
        else outage.began(error);
      },
    },
  });
  const close = async (): Promise<void> => {
    outage.close();
    await registry.close();
  };
  return { registry: { ...registry, close }, admin };
}

function openApi(
  { config, clock, log, env, inherited }: DaemonParts,
  {
    facts,
    registry,
    admin,
    metrics,
    meter,
    daemonStatus,
    admission,
    files,
    health,
    notify,
    notices,
    runner,
  }: Omit<Daemon, 'running' | 'member' | 'api'> & { facts: Facts; admin: EtcdAdmin },
): DaemonApi {
  return new DaemonApi({
    ...memberAccess(config, registry, admin),
    ...backupAccess({ config, clock, log }, { registry, admin, files }),
    units: registry.units,
    trees: files.trees.served,
    members: registry.members,
    servers: health.watch,
    localStore: notices ?? undefined,
    testNotify: notify.test,
    maintenance: health.maintainer,
    membersOn: async (machine) => membersOn(await registry.members.locate(), machine, facts.id),
    inspector: openInspector({ manager: config.agent.manager, env }),
    runner,
    explainer: createExplainer(),
    meter,
    linter: new QueuedLinter({
      path: env['PATH'],
      limitMs: lintLimitMs,
      directory: config.runtime,
      log,
    }),
    self: {
      machineId: facts.id,
      version: facts.version,
      // The host name may change while musterd runs.
      get hostname() {
        return hostname();
      },
    },
    refusal: () => admission.refusal,
    clock,
    log: log.child({ component: 'api' }),
    inherited,
    fleetTokenLimit: config.api.tokenLimit,
    standing: () => daemonStatus.text(),
    ownUnits: () => registry.agent.snapshot().assignments.map(({ unit }) => unit),
    keptFiles: new KeptFilesOnDisk(config.state),
    metrics: metrics.page,
    observer: metrics.api,
    audit: log.audit,
    readSocket: `${config.runtime}/read.sock`,
  });
}

function statusLine(
  { notifier, clock }: DaemonParts,
  daemon: Daemon,
  offlineStart: OfflineStart,
): StatusLine {
  const { running, registry, api, daemonStatus, admission } = daemon;
  const storeState = (): 'answers' | 'silent' | 'untrusted' => {
    if (!registry.isTrusted()) return 'untrusted';
    return daemonStatus.isStoreSilent ? 'silent' : 'answers';
  };
  const facts = (): StatusFacts => ({
    machine: running.machine.id,
    bound: api.bound,
    isLeading: daemonStatus.isLeading,
    isRegistered: registry.agent.session() !== null,
    store: storeState(),
    units: countUnits(registry),
    unitsWithoutStore: offlineStart.units(),
    refusal: admission.refusal,
    lostAddress: running.machine.lostAddress,
    isRetiring: running.machine.isRetiring === true,
  });
  const status = new StatusLine({ notifier, clock, facts });
  daemonStatus.text = () => statusText(facts());
  daemonStatus.changed = () => status.changed();
  registry.agent.onChange(daemonStatus.changed);
  offlineStart.onChange(daemonStatus.changed);
  return status;
}

/** Returns null if the number is unknown, because the store is not trusted or was never read. */
function countUnits({ agent }: Registry): number | null {
  try {
    return agent.snapshot().assignments.length;
  } catch (error) {
    if (error instanceof MusterError) return null;
    throw error;
  }
}
