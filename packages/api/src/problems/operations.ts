import { perServer } from '@muster/control/common/context';
import type { ControlContext } from '@muster/control/common/context';
import { findClusterProblems } from '@muster/control/problems/find-problems';
import type { ProblemSources } from '@muster/control/problems/find-problems';
import { stuckRollingUpdates } from '@muster/control/projects/render-projects';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isRolledOut } from '@muster/core/projects/pending-writes';
import { quorumStatusOf } from '@muster/core/recovery/servers';
import { missingSetupOf } from '@muster/core/status/checklist';
import { conditionOf } from '@muster/core/status/condition';
import { rebootsAsPlanned } from '@muster/core/status/planned-reboot';
import { upgradeWaitsFor } from '@muster/core/status/upgrade';
import type { ClusterProblemsBody } from '@muster/protocol/bodies';
import { toJsonBuffer } from '../http/exchange.ts';
import type { JsonText } from '../http/exchange.ts';
import { sendList, snapshotRead } from '../lists/list-handlers.ts';
import { holdersForDisplay, snapshotForRequest } from '../lists/list-snapshot.ts';
import { defineOperations } from '../v1/define-operations.ts';

/** These limits keep the response small, however much is wrong. */
const maxProblems = 100;
const maxNames = 20;
const maxWhyLength = 2000;

/** Finding stuck rolling updates is expensive, so a larger cluster caches the result for longer. */
const judgedMsPerThousandUnits = 500;

/** The lifetime of a cached response. Some problems arise from time alone. */
const keptMs = 1000;

/** The timeout for a first survey of the servers. A rebooting server would not respond anyway. */
const surveyLimitMs = { usual: 5000, duringReboot: 200 };

interface Rendered extends ProblemSources {
  readonly judged: Judged;
  readonly text: JsonText<ClusterProblemsBody>;
}

interface Judged {
  readonly snapshot: ClusterSnapshot;
  /** Until this time, in boot-clock ms, the result is reused for newer snapshots. */
  readonly until: number;
  readonly stuck: ReturnType<typeof stuckRollingUpdates>;
}

/** All snapshots of a view share the map of units, so this cache is freed with an idle view. */
const renderedByView = perServer(() => new WeakMap<ClusterSnapshot['units'], Rendered>());

export const problemOperations = defineOperations({
  '/v1/causes': {
    GET: {
      ...snapshotRead,
      summary: 'Lists the problems of the cluster, with their reasons and fixes.',
      handle: async (exchange, context) => {
        const snapshot = await snapshotForRequest(exchange, context);
        const reboots = snapshot.maintenance.keys().some((id) => rebootsAsPlanned(snapshot, id));
        const survey = await context.servers?.recent(
          surveyLimitMs[reboots ? 'duringReboot' : 'usual'],
        );
        const view = await context.units.clusterForDisplay();
        const identities = await holdersForDisplay(context);
        const text = textOf(context, {
          snapshot: view.snapshot(),
          silentSince: view.silentSince(),
          survey: survey ?? undefined,
          identities,
        });
        return sendList(exchange, text);
      },
    },
  },
});

/** Whether the problems stay the same while the snapshot does. */
function isTimeless(snapshot: ClusterSnapshot): boolean {
  const { bundles, routes, proxies, states, maintenance, projects } = snapshot;
  if (!projects.values().every(isRolledOut)) return false;
  if (bundles.size + routes.size + proxies.size + maintenance.size > 0) return false;
  for (const copies of states.values()) {
    for (const state of copies.values()) if (conditionOf(state, null) === 'starting') return false;
  }
  return true;
}

function renderProblems(
  { judged: { stuck }, ...sources }: Omit<Rendered, 'text'>,
  { explainer, access, backups }: ControlContext,
): ClusterProblemsBody {
  const { snapshot, now, silentSince, survey } = sources;
  const all = findClusterProblems(sources, explainer, stuck);
  const problems = all
    .slice(0, maxProblems)
    .map(({ units = [], machines = [], recovery: _forAlerts, ...problem }) => ({
      ...problem,
      why: problem.why.slice(0, maxWhyLength),
      units: units.slice(0, maxNames),
      unitCount: units.length,
      machines: machines.slice(0, maxNames),
      since: problem.since ?? null,
    }));
  const silence = silentSince === null ? {} : { silentSince };
  const waitsFor = silentSince === null ? upgradeWaitsFor(snapshot, sources.identities) : [];
  const quorum = survey && { votes: quorumStatusOf(survey) };
  return {
    revision: snapshot.revision,
    total: all.length,
    causes: problems,
    notSetUp: missingSetupOf(snapshot, now, {
      hasAuthority: access !== undefined,
      managesEtcd: backups !== undefined,
    }),
    ...(waitsFor.length > 0 && { upgradeWaitsFor: waitsFor }),
    ...quorum,
    ...silence,
  };
}

function textOf(
  context: ControlContext,
  sources: Omit<ProblemSources, 'now'>,
): JsonText<ClusterProblemsBody> {
  const { snapshot, silentSince, survey, identities } = sources;
  const { explainer, clock } = context;
  const byView = renderedByView(context);
  const kept = byView.get(snapshot.units);
  let judged = kept?.judged;
  const isStale = judged && judged.snapshot !== snapshot && judged.until <= clock.monotonic();
  if (judged === undefined || isStale) {
    const until =
      clock.monotonic() + Math.floor(snapshot.units.size / 1000) * judgedMsPerThousandUnits;
    judged = { snapshot, until, stuck: stuckRollingUpdates(snapshot, explainer) };
  }
  const now = clock.now();
  const isSame =
    kept?.snapshot === snapshot &&
    kept.silentSince === silentSince &&
    kept.judged === judged &&
    kept.survey === survey;
  const canAge = identities !== undefined || !isTimeless(snapshot);
  if (isSame && (Math.abs(now - kept.now) < keptMs || !canAge)) return kept.text;
  const input = { ...sources, now, judged };
  const text = toJsonBuffer(renderProblems(input, context));
  byView.set(snapshot.units, { ...input, text });
  return text;
}
