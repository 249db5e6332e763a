import type { VersionBody } from '@muster/protocol';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { HandlersOf } from '../http/router.ts';
import { buildOpenApi } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';
import type { apiInfoOperations } from './operations.ts';

export function apiInfoHandlers(
  { self, standing }: ApiContext,
  all: OperationsByPath,
): HandlersOf<typeof apiInfoOperations> {
  const { version, machineId: machine, hostname } = self;
  return {
    '/v1/version': {
      GET: async ({ res, caller: { role, project } }) => {
        const body: VersionBody = {
          version,
          machine,
          hostname,
          ...(role === null ? {} : { role }),
          ...(project === undefined ? {} : { project }),
          ...(standing === undefined ? {} : { standing: standing() }),
        };
        sendJson(res, 200, body);
      },
    },
    '/v1/openapi.json': { GET: async ({ res }) => sendJson(res, 200, buildOpenApi(all, version)) },
  };
}
