import type { SendTestAlert } from '@muster/control/common/context';
import { findClusterProblems } from '@muster/control/problems/find-problems';
import type { AccessRegistry, IdentityView } from '@muster/core/interfaces/access';
import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import type { Leadership } from '@muster/core/interfaces/leadership';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { Identity } from '@muster/core/model/access';
import { machineDisplayNames } from '@muster/core/model/machine-names';
import { isRestorePending } from '@muster/core/recovery/restore';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { rebootsAsPlanned } from '@muster/core/status/planned-reboot';
import { downServices } from '@muster/core/status/service-impact';
import { isRecoveringFromUpdate } from '@muster/core/updates/package-undo';
import type { ServerStatusCache } from '@muster/servers/health/server-status-cache';
import type { Metrics } from '@muster/telemetry/metrics';
import { absentMachineProblems, isBeingReplaced } from './absent-machines.ts';
import { commitSubjectOf, isCoveredByCommit, readCommitFacts } from './failed-commits.ts';
import { MajorityAlerts } from './majority-alerts.ts';
import type { AlertingServer } from './majority-alerts.ts';
import { emptyAlertState } from './plan-changes.ts';
import type { ProblemSnapshot } from './plan-changes.ts';
import { runAlertLoop } from './reporter.ts';
import { createAlertSender } from './sender.ts';
import type { AlertSenderOptions } from './sender.ts';
import { groupProblemsBySubject, replaceServerNamesWithIds } from './subjects.ts';

interface AlertsOptions extends Pick<AlertSenderOptions, 'runUnit'>, ClockAndLog {
  readonly units: UnitRegistry;
  readonly explainer: PlacementExplainer;
  /** Null if the cluster was configured by hand, without `musterctl init`. */
  readonly access: AccessRegistry | null;
  readonly servers: Pick<ServerStatusCache, 'isManaged' | 'last' | 'recent'>;
  readonly metrics: Pick<Metrics, 'setSources'>;
}

type View = Omit<ClusterView, 'changed' | 'close'>;

interface Leading {
  readonly view: View;
  readonly leadership: Leadership;
  /** Returns whether the scheduler's latest plan has a present machine for every unit. */
  readonly placesAll: () => boolean;
}

export interface AlertsComponent {
  readonly test: SendTestAlert;
  /** Reports the problems, and exports them as a metric, until the signal aborts. Never rejects. */
  whileLeading(access: Leading, signal: AbortSignal): Promise<void>;
  /** Reports a lost majority of etcd from this server, until the signal aborts. Never rejects. */
  watchMajority(server: AlertingServer, signal: AbortSignal): Promise<void>;
}

const surveyTimeoutMs = 1000;

export function createAlerts(options: AlertsOptions): AlertsComponent {
  const { units, access, servers, metrics, runUnit, clock, log } = options;
  const clusterName = async (): Promise<string> =>
    (await access?.authorities())?.cluster ?? (await units.cluster()).snapshot().clusterId;
  const sending = { registry: units.notify, clusterName, runUnit };
  const sender = createAlertSender(sending);
  const recentSurvey = () => servers.recent(surveyTimeoutMs);
  return {
    watchMajority: (server, signal) =>
      new MajorityAlerts({ ...server, ...sending, survey: recentSurvey, clock, log }).run(signal),
    test: async (signal, unstored) => {
      const tested = unstored ?? (await units.notify.read());
      const testSender = createAlertSender({ ...sending, registry: { read: async () => tested } });
      const { hasWebhook, unit, hasHeartbeat } = tested?.settings ?? {};
      const { open } = (await units.cluster()).snapshot().notified ?? emptyAlertState;
      const calls: Awaited<ReturnType<SendTestAlert>>[number][] = [];
      if (hasWebhook || unit) {
        const { failure } = await testSender.send({ ...emptyAlertState, open }, signal);
        calls.push({ target: hasWebhook ? 'webhook' : 'unit', failure });
      }
      if (hasHeartbeat) calls.push({ target: 'heartbeat', failure: await testSender.beat(signal) });
      return calls;
    },
    whileLeading: async ({ view, leadership, placesAll }, signal) => {
      // `pending` needs a second model of the cluster, which is not worth building while the
      // scheduler finds a machine for every unit.
      const explainer: PlacementExplainer = {
        ...options.explainer,
        pending: (snapshot) => (placesAll() ? [] : options.explainer.pending(snapshot)),
      };
      const identities = followIdentities(access);
      metrics.setSources({
        problems: () => {
          const snapshot = snapshotOrNull(view);
          const known = {
            now: clock.now(),
            silentSince: view.silentSince(),
            identities: identities(),
          };
          const survey = servers.last ?? undefined;
          return snapshot && findClusterProblems({ ...known, survey, snapshot }, explainer);
        },
      });
      const observe = (): Promise<ProblemSnapshot> => observeProblems(view, explainer, options);
      await runAlertLoop({ view, leadership, observe, sender, clock, log }, signal);
      metrics.setSources({ problems: () => null });
    },
  };
}

/** A metric cannot wait, so the returned function has no identities until they have been read. */
function followIdentities(access: AccessRegistry | null): () => Identity[] {
  let view: IdentityView | undefined;
  const follow = (): void =>
    void access?.follow().then(
      (followed) => (view = followed),
      () => undefined,
    );
  follow();
  return () => {
    if (view === undefined) follow();
    return [...(view?.holders().values() ?? [])];
  };
}

async function observeProblems(
  view: View,
  explainer: PlacementExplainer,
  { access, servers, clock }: AlertsOptions,
): Promise<ProblemSnapshot> {
  const seen = await servers.recent(surveyTimeoutMs);
  const holders = [...((await access?.follow())?.holders().values() ?? [])];
  const snapshot = view.snapshot();
  const names = machineDisplayNames([
    ...snapshot.machines.values(),
    ...[...(snapshot.hostnames ?? [])].map(([id, hostname]) => ({ id, hostname })),
    ...holders.flatMap(({ name: id, hostname, revoked }) => (revoked ? [] : { id, hostname })),
  ]);
  const survey = seen === null ? undefined : replaceServerNamesWithIds(seen);
  const problems = findClusterProblems(
    { snapshot, now: clock.now(), silentSince: null, survey, identities: holders },
    explainer,
  );
  if (!isRestorePending(snapshot.restore))
    problems.push(...absentMachineProblems(snapshot, access && holders));
  const isExcused = (machine: string, code: string): boolean =>
    rebootsAsPlanned(snapshot, machine) ||
    (code === 'machine-absent' && isBeingReplaced(snapshot, machine, clock.now())) ||
    (code !== 'packages-stopped' && isRecoveringFromUpdate(snapshot, machine, clock.now()));
  const commits = readCommitFacts(snapshot, explainer, clock.now());
  const subjects = new Map(
    groupProblemsBySubject(
      problems,
      names,
      isExcused,
      (problem) => commits.some((facts) => isCoveredByCommit(problem, facts)),
      (units) => downServices(snapshot, units),
    ),
  );
  for (const subject of commits.map(commitSubjectOf))
    if (subject !== null) subjects.set(subject.key, subject);
  return {
    subjects,
    isPartial: isRestorePending(snapshot.restore) || (servers.isManaged && seen === null),
  };
}
