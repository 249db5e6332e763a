import { confirmUpgrade } from '@muster/control/cluster/finish-upgrade';
import { writeSchedulerPolicy } from '@muster/control/cluster/write-policy';
import { beginRebalance, stopRebalance } from '@muster/control/cluster/write-rebalance';
import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { renderCluster, renderRebalance } from '@muster/control/render/render';
import { renderRollingUpdates } from '@muster/control/render/rolling-updates';
import {
  forgottenServerProblem,
  quorumStatusOf,
  lacksMajority,
  describeQuorum,
} from '@muster/core/recovery/servers';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { manualPage } from '@muster/core/runtime/manual';
import { schedulerPolicyPatch } from '@muster/protocol/schemas/policy-schemas';
import * as requests from '@muster/protocol/schemas/requests';
import { sendJson } from '../http/exchange.ts';
import { writeContextOf } from '../http/write-context.ts';
import { sendSnapshotBody, snapshotGetOperation, snapshotRead } from '../lists/list-handlers.ts';
import { snapshotForRequest } from '../lists/list-snapshot.ts';
import { readValidJson } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';

export const clusterOperations = defineOperations({
  '/v1/cluster': {
    GET: {
      ...snapshotRead,
      summary: 'Returns the leader, counts and settings of the cluster.',
      handle: async (exchange, context) => {
        const { explainer, clock } = context;
        await untilClusterIsRead(context);
        const snapshot = await snapshotForRequest(exchange, context);
        const rolling = renderRollingUpdates(snapshot, explainer, clock.monotonic());
        return sendSnapshotBody(exchange, context, { ...renderCluster(snapshot), ...rolling });
      },
    },
    PATCH: {
      summary: 'Changes the given settings of the cluster.',
      errors: ['conflict', 'own-etcd', 'store-full'],
      handle: async (exchange, context) => {
        const patch = await readValidJson(exchange, schedulerPolicyPatch);
        if (patch.etcd === 'large' && context.servers?.isManaged !== true) {
          const message = `"musterctl init" has not set up the etcd of this cluster, so tune it yourself: ${manualPage('docs/reference/performance.md', { withPath: true })}`;
          throw new RequestError('own-etcd', message);
        }
        return writeSchedulerPolicy(writeContextOf(exchange, context), patch);
      },
    },
  },
  '/v1/cluster/finish-upgrade': {
    POST: {
      summary: 'Confirms that all machines of a cluster that was made by hand are upgraded.',
      description:
        'It raises the format of the store, which locks the previous release out for good. In other clusters the leader does that by itself.',
      errors: ['conflict', 'not-now', 'store-full'],
      handle: async (exchange, context) =>
        confirmUpgrade(writeContextOf(exchange, context), await context.access?.registry.holders()),
    },
  },
  '/v1/rebalance': {
    GET: snapshotGetOperation('Returns the rebalance that is in progress or has failed.', (s) => ({
      revision: s.revision,
      rebalance: renderRebalance(s),
    })),
    POST: {
      changesUnits: true,
      summary: 'Starts a rebalance (202).',
      description:
        'The leader makes the moves of `/v1/rebalance/plan` in order. To follow them, repeat `GET /v1/rebalance` with `newerThan` until `rebalance` is null. A failed rebalance stays until it is deleted or another one starts.',
      errors: ['conflict', 'not-now', 'store-full'],
      handle: async (exchange, context) => {
        const request = await readValidJson(exchange, requests.rebalanceRequest);
        const body = await beginRebalance(writeContextOf(exchange, context), request);
        return sendJson(exchange.res, body.result === 'begun' ? 202 : 200, body);
      },
    },
    DELETE: {
      summary: 'Stops a rebalance after its current moves (202), or removes a failed one.',
      errors: ['conflict', 'store-full'],
      handle: async (exchange, context) => {
        const body = await stopRebalance(writeContextOf(exchange, context));
        return sendJson(exchange.res, body.result === 'ending' ? 202 : 200, body);
      },
    },
  },
  '/v1/rebalance/plan': {
    GET: snapshotGetOperation(
      'Lists the moves that a rebalance would make now.',
      (s, _, { explainer }) => ({ revision: s.revision, ...explainer.rebalance(s) }),
    ),
  },
});

/** Its message already says why etcd cannot be read. */
export class NoMajorityError extends StoreUnavailableError {}

/** If etcd has not been read within this time, the servers are polled to find out why. */
const quorumCheckDelayMs = 1000;

/**
 * Waits for the first read of the cluster, but fails early if etcd has lost its quorum and no member
 * serves its data, as after a boot.
 * @throws {NoMajorityError}
 */
async function untilClusterIsRead({ units, servers, clock }: ControlContext): Promise<void> {
  if (servers?.isManaged !== true) return;
  const over = new AbortController();
  const read = units.clusterForDisplay().finally(() => over.abort());
  const failEarly = async (): Promise<unknown> => {
    await clock.sleep(quorumCheckDelayMs, over.signal);
    const survey = over.signal.aborted ? null : await servers.look().catch(() => null);
    const votes = survey && quorumStatusOf(survey);
    const forgotten = survey && forgottenServerProblem(survey);
    if (forgotten) throw new NoMajorityError('this server is no longer part of the cluster');
    const isReadable = survey?.servers.some(({ member }) => member?.databaseBytes != null);
    if (votes === null || !lacksMajority(votes) || isReadable === true) return read;
    throw new NoMajorityError(`${describeQuorum(votes)}; "musterctl servers" shows which are down`);
  };
  await Promise.race([read, failEarly()]);
}
