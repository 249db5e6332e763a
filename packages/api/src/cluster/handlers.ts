import { manualPage, StoreUnavailableError } from '@muster/core';
import { quorumStatusOf, lacksMajority, describeQuorum } from '@muster/core/recovery';
import type { RebalancePlanBody, RebalanceStatusBody } from '@muster/protocol';
import { schedulerPolicyPatch, rebalanceRequest } from '@muster/protocol/schemas/requests';
import { writeContextOf } from '../http/context.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import type { HandlersOf } from '../http/router.ts';
import { snapshotGetHandler } from '../lists/list-handlers.ts';
import { renderCluster, renderRebalance } from '../render/render.ts';
import { renderRollingUpdates } from '../render/rolling-updates.ts';
import { readValidJson } from '../v1/check-body.ts';
import type { clusterOperations } from './operations.ts';
import { writeSchedulerPolicy } from './write-policy.ts';
import { beginRebalance, stopRebalance } from './write-rebalance.ts';

export function clusterHandlers(context: ApiContext): HandlersOf<typeof clusterOperations> {
  const { explainer, clock } = context;
  const summary = snapshotGetHandler(context, (s) => ({
    ...renderCluster(s),
    ...renderRollingUpdates(s, explainer, clock.monotonic()),
  }));
  return {
    '/v1/cluster': {
      GET: async (exchange) => {
        await untilClusterIsRead(context);
        await summary(exchange);
      },
      PATCH: async (exchange) => {
        const patch = await readValidJson(exchange, schedulerPolicyPatch);
        if (patch.etcd === 'large' && context.servers?.isManaged !== true) {
          const message = `"musterctl init" has not set up the etcd of this cluster, so tune it yourself: ${manualPage('docs/reference/performance.md')}`;
          throw new HttpError(409, 'own-etcd', message);
        }
        const body = await writeSchedulerPolicy(writeContextOf(exchange, context), patch);
        sendJson(exchange.res, 200, body);
      },
    },
    '/v1/rebalance': {
      GET: snapshotGetHandler(context, (s): RebalanceStatusBody => {
        return { revision: s.revision, rebalance: renderRebalance(s) };
      }),
      POST: async (exchange) => {
        const request = await readValidJson(exchange, rebalanceRequest);
        const body = await beginRebalance(writeContextOf(exchange, context), request);
        sendJson(exchange.res, body.result === 'begun' ? 202 : 200, body);
      },
      DELETE: async (exchange) => {
        const body = await stopRebalance(writeContextOf(exchange, context));
        sendJson(exchange.res, body.result === 'ending' ? 202 : 200, body);
      },
    },
    '/v1/rebalance/plan': {
      GET: snapshotGetHandler(context, (s): RebalancePlanBody => ({
        revision: s.revision,
        ...explainer.rebalance(s),
      })),
    },
  };
}

/** If etcd has not been read within this time, the servers are polled to find out why. */
const quorumCheckDelayMs = 1000;

/**
 * Waits for the first read of the cluster, but fails early if etcd has lost its quorum.
 * @throws {StoreUnavailableError}
 */
async function untilClusterIsRead({ units, servers, clock }: ApiContext): Promise<void> {
  if (servers?.isManaged !== true) return;
  const over = new AbortController();
  const read = units.cluster().finally(() => over.abort());
  const failEarly = async (): Promise<unknown> => {
    await clock.sleep(quorumCheckDelayMs, over.signal);
    const survey = over.signal.aborted ? null : await servers.look().catch(() => null);
    const votes = survey && quorumStatusOf(survey);
    if (votes === null || !lacksMajority(votes)) return read;
    throw new StoreUnavailableError(
      `${describeQuorum(votes)}; "musterctl servers" shows which are down`,
    );
  };
  await Promise.race([read, failEarly()]);
}
