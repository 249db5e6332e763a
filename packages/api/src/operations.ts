import type { ControlContext, PrometheusExporter } from '@muster/control/common/context';
import { recordVersion } from '@muster/core/model/releases';
import type { VersionBody } from '@muster/protocol/bodies';
import { accessOperations } from './access/operations.ts';
import { backupOperations } from './backups/operations.ts';
import { backupStorageOperations } from './backups/storage-operations.ts';
import { downloadOperations } from './builds/download-operations.ts';
import { buildOperations } from './builds/operations.ts';
import { clusterOperations } from './cluster/operations.ts';
import { credentialOperations } from './credentials/operations.ts';
import { variableOperations } from './credentials/variable-operations.ts';
import { dataOperations } from './data/operations.ts';
import { encryptionOperations } from './encryption/operations.ts';
import { eventOperations } from './events/operations.ts';
import { fileOperations } from './files/operations.ts';
import { firewallOperations } from './firewall/operations.ts';
import { alreadySent, sendJson } from './http/exchange.ts';
import type { HttpExchange } from './http/exchange.ts';
import type { ApiRoute } from './http/router.ts';
import { systemdQueryOperations } from './inspect/operations.ts';
import { journalOperations } from './journals/operations.ts';
import { limitsOperations } from './limits/operations.ts';
import { localEtcdStatusOperations } from './local/operations.ts';
import { machineOperations } from './machines/operations.ts';
import { dnsNameOperations } from './names/operations.ts';
import { notifyOperations } from './notify/operations.ts';
import { problemOperations } from './problems/operations.ts';
import { projectOperations } from './projects/operations.ts';
import { previewOperations } from './projects/preview-operations.ts';
import { restoreOperations } from './restores/operations.ts';
import { failedChangeOperations } from './rolling-updates/operations.ts';
import { ingressRouteOperations } from './routes/operations.ts';
import { imageOperations } from './runs/image-operations.ts';
import { runOperations } from './runs/operations.ts';
import { portForwardOperations } from './runs/port-forward.ts';
import { etcdServerOperations } from './servers/operations.ts';
import { timerOperations } from './timers/operations.ts';
import { unitOperations } from './units/operations.ts';
import { osUpdateOperations } from './updates/operations.ts';
import { usageOperations } from './use/operations.ts';
import { defineOperations } from './v1/define-operations.ts';
import { buildOpenApi, mapEntries } from './v1/openapi.ts';
import type { OperationsByPath } from './v1/openapi.ts';

const selfDescriptionOperations = defineOperations({
  '/v1/version': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary:
        "Returns the version and state of this musterd, and the caller's role. It works without etcd.",
      isLocal: true,
      handle: ({ caller: { role, project, logs } }, { self, standing, hasAgent }): VersionBody => ({
        version: self.version,
        recordVersion,
        machine: self.machineId,
        hostname: self.hostname,
        ...(role === null ? {} : { role }),
        ...(project === undefined ? {} : { project }),
        ...(logs === undefined ? {} : { logs }),
        ...(hasAgent === false && { hasAgent }),
        ...(standing === undefined ? {} : { standing: standing() }),
      }),
    },
  },
  '/v1/openapi.json': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'Returns the OpenAPI document.',
      isLocal: true,
      handle: (_, { self }): object => buildOpenApi(apiOperations, self.version),
    },
  },
});

/** All routes of /v1 with their methods. The first route that matches a path counts. */
export const apiOperations: OperationsByPath = {
  ...selfDescriptionOperations,
  ...accessOperations,
  ...clusterOperations,
  ...firewallOperations,
  ...encryptionOperations,
  ...problemOperations,
  ...notifyOperations,
  ...machineOperations,
  ...etcdServerOperations,
  ...unitOperations,
  ...systemdQueryOperations,
  ...journalOperations,
  ...localEtcdStatusOperations,
  ...projectOperations,
  ...limitsOperations,
  ...previewOperations,
  ...failedChangeOperations,
  ...osUpdateOperations,
  ...usageOperations,
  ...dnsNameOperations,
  ...dataOperations,
  ...timerOperations,
  ...ingressRouteOperations,
  ...imageOperations,
  ...runOperations,
  ...buildOperations,
  ...downloadOperations,
  ...portForwardOperations,
  ...credentialOperations,
  ...variableOperations,
  ...fileOperations,
  ...backupOperations,
  ...backupStorageOperations,
  ...restoreOperations,
  ...eventOperations,
};

/** Creates all routes under `/v1`, and `/metrics`. */
export function createApiRoutes(context: ControlContext): readonly ApiRoute[] {
  const routes = Object.entries(apiOperations).map(([path, operations]) => ({
    path,
    methods: mapEntries(operations, ({ handle, responses }) => async (exchange: HttpExchange) => {
      const body = await handle(exchange, context);
      if (body === undefined || body === alreadySent) return;
      sendJson(exchange.res, Number(Object.keys(responses)[0]), body);
    }),
  }));
  return context.metrics === undefined ? routes : [...routes, metricsRoute(context.metrics)];
}

function metricsRoute({ contentType, render }: PrometheusExporter): ApiRoute {
  const answer = async ({ res }: HttpExchange): Promise<void> => {
    const text = Buffer.from(await render());
    res.writeHead(200, { 'Content-Type': contentType, 'Content-Length': text.length });
    res.end(text);
  };
  return { path: '/metrics', methods: { GET: answer } };
}
