import { causesOf, conditionOf } from '@muster/core';
import type { ClusterSnapshot, Explainer } from '@muster/core';
import type { CausesBody } from '@muster/protocol';
import type { ApiContext } from '../http/context.ts';
import { toJson } from '../http/response-cache.ts';
import type { HandlersOf } from '../http/router.ts';
import { snapshotFor } from '../lists/list-snapshot.ts';
import { sendList } from '../lists/send-list.ts';
import { renderProjects, stuckRollingChanges } from '../projects/render-projects.ts';
import { renderAbsent } from '../render/absent-machines.ts';
import { renderStates } from '../render/render.ts';
import type { causeOperations } from './operations.ts';

/** These limits keep the answer small, however much is wrong. */
const maxCauses = 100;
const maxNames = 20;
const maxWhyLength = 2000;

export function causeHandlers(context: ApiContext): HandlersOf<typeof causeOperations> {
  const rendered = new WeakMap<ClusterSnapshot, { silentSince: number | null; text: Buffer }>();
  return {
    '/v1/causes': {
      GET: async (exchange) => {
        await snapshotFor(exchange, context);
        const view = await context.units.cluster();
        const [snapshot, silentSince] = [view.snapshot(), view.silentSince()];
        let kept = rendered.get(snapshot);
        if (kept?.silentSince !== silentSince) {
          const text = toJson(renderCauses(snapshot, context.explainer, silentSince));
          rendered.set(snapshot, (kept = { silentSince, text }));
        }
        await sendList(exchange, kept.text);
      },
    },
  };
}

function renderCauses(
  snapshot: ClusterSnapshot,
  explainer: Explainer,
  silentSince: number | null,
): CausesBody {
  const { projects } = renderProjects(snapshot, explainer);
  const all = causesOf({
    snapshot,
    silentSince,
    copies: renderStates(snapshot, (state) => conditionOf(state, null) !== 'up'),
    pending: explainer.pending(snapshot),
    absent: renderAbsent(snapshot),
    stuckRollouts: projects.filter(({ state }) => state === 'stuck'),
    stuckRollingChanges: stuckRollingChanges(snapshot, explainer),
  });
  const causes = all.slice(0, maxCauses).map(({ units = [], machines = [], ...cause }) => ({
    ...cause,
    why: cause.why.slice(0, maxWhyLength),
    units: units.slice(0, maxNames),
    unitCount: units.length,
    machines: machines.slice(0, maxNames),
    since: cause.since ?? null,
  }));
  const silence = silentSince === null ? {} : { silentSince };
  return { revision: snapshot.revision, total: all.length, causes, ...silence };
}
