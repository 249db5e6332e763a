import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { previewPoolName, previewPoolOf } from '@muster/core/projects/previews';
import { journalRequest } from '@muster/protocol/schemas/journal-schemas';
import type { HttpExchange } from '../http/exchange.ts';
import type { ProjectNameSource } from '../http/permission.ts';
import { validateBody } from '../v1/check-body.ts';
import { readDestroyRequest, readUnitsRequest } from '../v1/read-request.ts';

interface Asked extends Pick<HttpExchange, 'params'> {
  readonly scope: ProjectNameSource;
  readonly body: unknown;
}

/**
 * Returns the preview of a pool that a request names first, or null. The pool's deployer then acts
 * as a deployer of that preview, so the usual checks decide whether the whole request lies in it.
 */
export function previewNamedIn(
  snapshot: ClusterSnapshot,
  pool: string,
  asked: Asked,
): string | null {
  const production = pool.slice(previewPoolName('').length);
  // The units of runs and builds have a prefix before the project's name.
  const [preview] = new RegExp(`pr\\d+-${production}`).exec(firstName(asked) ?? '') ?? [];
  return preview !== undefined && previewPoolOf(snapshot, preview) !== null ? preview : null;
}

function firstName({ scope, params, body }: Asked): string | undefined {
  if (scope === 'unit-states') return readUnitsRequest(body)[0]?.name;
  if (scope === 'unit-names') return readDestroyRequest(body)[0];
  if (scope !== 'journal') return params['project'] ?? params['name'] ?? params['credential'];
  const { project, units } = validateBody(journalRequest, body);
  return project ?? units?.[0];
}
