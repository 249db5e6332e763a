import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { sumTrafficByMinute } from '@muster/core/model/traffic';
import type { TrafficBody } from '@muster/protocol/bodies';
import { copyTrafficResponse, localTrafficResponse } from '@muster/protocol/schemas/use-schemas';
import type { ControlContext } from '../common/context.ts';
import { pollMachines } from './poll-machines.ts';
import type { Poller } from './poll-machines.ts';

type Requester = Poller & Pick<ControlContext, 'traffic'>;
type Records = Pick<ClusterSnapshot, 'proxies' | 'machines'>;
type Query = { readonly project?: string; readonly period?: 'minute' | 'hour' };

export async function localRouteTraffic({ traffic }: Requester, { project, period }: Query) {
  return { routes: (await traffic?.()?.routes(period === 'hour' ? 60 : 1, project)) ?? [] };
}

/** Adds up the traffic of all ingress machines. Those that fail go into `missing`. */
export async function collectRouteTraffic(
  snapshot: Records,
  query: Query,
  requester: Requester,
  signal: AbortSignal,
): Promise<TrafficBody> {
  const question = {
    path: `/v1/local/traffic?${new URLSearchParams(query).toString()}`,
    schema: localTrafficResponse,
    local: () => localRouteTraffic(requester, query),
  };
  const { answers, missing } = await pollMachines(
    ingressMachines(snapshot),
    question,
    requester,
    signal,
  );
  const byRoute = Map.groupBy(
    answers.flatMap(({ answer }) => answer.routes),
    ({ route }) => route,
  );
  const routes = [...byRoute].map(([route, all]) => ({ route, minutes: sumTrafficByMinute(all) }));
  return { routes, missing };
}

export async function localCopyTraffic({ traffic }: Requester) {
  return { copies: (await traffic?.()?.copies()) ?? [] };
}

/** Returns the counts of each ingress machine that answers. */
export async function collectCopyTraffic(
  snapshot: Records,
  requester: Requester,
  signal: AbortSignal,
) {
  const local = () => localCopyTraffic(requester);
  const question = { path: '/v1/local/traffic/copies', schema: copyTrafficResponse, local };
  const { answers } = await pollMachines(ingressMachines(snapshot), question, requester, signal);
  return new Map(answers.map(({ machine, answer }) => [machine, answer.copies]));
}

function ingressMachines({ proxies, machines }: Records) {
  return [...proxies.keys()].map((machine) => ({ machine, presence: machines.get(machine) }));
}
