import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { fallbackOnError } from '@muster/core/runtime/errors';
import type { TrafficBody } from '@muster/protocol/bodies';

/** Returns the last minute's traffic, or null if musterd cannot tell, as on a worker. */
export function fetchTraffic(client: ApiClient, project?: string): Promise<TrafficBody | null> {
  return client.traffic(project).catch(fallbackOnError(ApiError, null));
}

export function missingTrafficNotes(traffic: Pick<TrafficBody, 'missing'> | null): string[] {
  return (traffic?.missing ?? []).map(
    ({ machine, why }) => `The traffic lacks the requests of ${machine}, which ${why}.`,
  );
}
