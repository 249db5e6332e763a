import { ApiError } from '@muster/client';
import { messageOf } from '@muster/core';
import { routesStatus } from '@muster/core/routes';
import type { RoutesBody } from '@muster/protocol';
import type { ClusterAuthServices } from '../access/cluster-access.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import { peerUnreachableError } from '../http/peers.ts';
import type { HandlersOf } from '../http/router.ts';
import { snapshotGetHandler } from '../lists/list-handlers.ts';
import type { ingressRouteOperations } from './operations.ts';

const noAuthority =
  'there is no internal CA yet: it is made when the proxy runs and the first route needs a certificate from it';

export function ingressRouteHandlers(
  context: ApiContext,
  access: ClusterAuthServices | undefined,
): HandlersOf<typeof ingressRouteOperations> {
  return {
    '/v1/routes': {
      GET: snapshotGetHandler(context, (snapshot): RoutesBody => ({
        revision: snapshot.revision,
        ...routesStatus(snapshot, context.clock.now()),
      })),
    },
    '/v1/routes/ca': {
      GET: async ({ res }) => {
        const isWorker = access?.role === 'worker';
        const certificate = await (isWorker
          ? askLeader(context)
          : context.units.routeCaCertificate());
        if (certificate === null) throw new HttpError(404, 'not-found', noAuthority);
        sendJson(res, 200, { certificate });
      },
    },
  };
}

/** Gets the CA's certificate from the leader, because a worker may not read its record in etcd. */
async function askLeader({ units, peers }: ApiContext): Promise<string | null> {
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

function unreachable(why: string): HttpError {
  return peerUnreachableError(
    `this worker cannot ask the leader for the CA (${why}): run it on a server`,
  );
}
