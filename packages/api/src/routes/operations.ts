import { ApiError } from '@muster/client/api-error';
import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { peerUnreachableError } from '@muster/control/common/peers';
import { retryCertificateOrder } from '@muster/control/routes/retry-order';
import { messageOf } from '@muster/core/runtime/errors';
import { routesStatus } from '@muster/core/status/route-status';
import { writeContextOf } from '../http/write-context.ts';
import { snapshotGetOperation } from '../lists/list-handlers.ts';
import { defineOperations } from '../v1/define-operations.ts';

const noAuthority =
  'there is no internal CA yet: it is made when the proxy runs and the first route needs a certificate from it';

export const ingressRouteOperations = defineOperations({
  '/v1/routes': {
    GET: snapshotGetOperation(
      'Lists the routes with their instances and certificates, and the proxies.',
      (snapshot, _, context) => ({
        revision: snapshot.revision,
        ...routesStatus(snapshot, context.clock.now()),
      }),
    ),
  },
  '/v1/routes/ca': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'Returns the certificate of the internal CA for routes.',
      description:
        'The error is `not-found` until a host needs this CA. A worker cannot read it from etcd, and asks the leader.',
      errors: ['machine-unreachable', 'not-found'],
      handle: async (_, context) => {
        const isWorker = context.access?.role === 'worker';
        const certificate = await (isWorker
          ? askLeader(context)
          : context.units.routeCaCertificate());
        if (certificate === null) throw new RequestError('not-found', noAuthority);
        return { certificate };
      },
    },
  },
  '/v1/routes/{host}/retry': {
    POST: {
      summary: "Makes the leader repeat the failed order of a host's certificate now.",
      description:
        'The error is `refused` if no order has failed, or while the CA demands a pause.',
      errors: ['conflict', 'not-found', 'refused'],
      handle: (exchange, context) =>
        retryCertificateOrder(writeContextOf(exchange, context), exchange.params['host'] ?? ''),
    },
  },
});

/** Gets the CA's certificate from the leader, because a worker may not read its record in etcd. */
async function askLeader({ units, peers }: ControlContext): Promise<string | null> {
  const { leader, machines } = (await units.cluster()).snapshot();
  const url = leader && (machines.get(leader.machine)?.apiUrl ?? leader.apiUrl);
  if (leader === null || url === null) throw unreachable('there is none');
  try {
    return (await (await peers(leader.machine, url)).routeAuthority()).certificate;
  } catch (error) {
    if (error instanceof ApiError && error.code === 'not-found') return null;
    throw unreachable(messageOf(error));
  }
}

function unreachable(why: string): RequestError {
  return peerUnreachableError(
    `this worker cannot ask the leader for the CA (${why}): run it on a server`,
  );
}
