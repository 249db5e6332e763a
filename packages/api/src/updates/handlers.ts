import type { ClusterSnapshot } from '@muster/core';
import type { UpdateGroupPatch } from '@muster/protocol';
import { rebootQuery } from '@muster/protocol/schemas/queries';
import { drainRequest } from '@muster/protocol/schemas/requests';
import {
  packageActionRequest,
  updateGroupName,
  updateGroupPatch,
} from '@muster/protocol/schemas/update-schemas';
import type { ClusterAuthServices } from '../access/cluster-access.ts';
import { writeContextOf } from '../http/context.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { toJsonBuffer } from '../http/response-cache.ts';
import type { HandlersOf } from '../http/router.ts';
import { sendList } from '../lists/list-handlers.ts';
import { snapshotForRequest, etcdOutageField } from '../lists/list-snapshot.ts';
import { validateBody, validateQuery, readValidJson } from '../v1/check-body.ts';
import { machineIdInPath } from '../v1/read-request.ts';
import type { osUpdateOperations } from './operations.ts';
import { previewReboot, requestReboot } from './write-reboot.ts';
import { renderOutdatedUnits } from './render-outdated.ts';
import { renderAbsentUpdateRows, renderOsUpdates } from './render-updates.ts';
import { writeUpdateGroup } from './write-group.ts';
import { actOnPackageRollout } from './write-packages.ts';

export function osUpdateHandlers(
  context: ApiContext,
  access?: ClusterAuthServices,
): HandlersOf<typeof osUpdateOperations> {
  const { units, explainer, clock } = context;
  const writer = (exchange: HttpExchange) => writeContextOf(exchange, context);
  const changeGroup = async (
    exchange: HttpExchange,
    patch: UpdateGroupPatch | null,
  ): Promise<void> => {
    sendJson(exchange.res, 200, await writeUpdateGroup(writer(exchange), groupOf(exchange), patch));
  };
  return {
    '/v1/machines/{id}/reboot': {
      GET: async (exchange) => {
        const machine = machineIdInPath(exchange);
        const { force, with: others = '' } = validateQuery(rebootQuery, exchange.query);
        const asked = { machine, isForced: force === 'true', rebooted: others.split(',') };
        const snapshot = await snapshotForRequest(exchange, context);
        const body = await previewReboot(context, writer(exchange), snapshot, asked);
        await sendList(exchange, toJsonBuffer({ ...body, ...(await etcdOutageField(context)) }));
      },
      PUT: async (exchange) => {
        const machine = machineIdInPath(exchange);
        const request = await readValidJson(exchange, drainRequest);
        sendJson(exchange.res, 202, await requestReboot(writer(exchange), machine, request));
      },
    },
    '/v1/updates': {
      GET: async (exchange) => {
        const isNeeded = concernsEtcd(await snapshotForRequest(exchange, context));
        const silence = await etcdOutageField(context);
        const members =
          isNeeded && silence.silentSince === undefined
            ? await context.members?.probe().catch(() => null)
            : null;
        const holders = (await access?.registry.follow())?.holders().values() ?? [];
        const snapshot = (await units.cluster()).snapshot();
        const now = { at: clock.now(), members: members ?? null };
        const body = renderOsUpdates(snapshot, explainer, now);
        const absent = renderAbsentUpdateRows(snapshot, holders, body);
        const outdated = renderOutdatedUnits(snapshot);
        await sendList(exchange, toJsonBuffer({ ...body, absent, outdated, ...silence }));
      },
    },
    '/v1/updates/{group}': {
      PATCH: async (exchange) =>
        changeGroup(exchange, await readValidJson(exchange, updateGroupPatch)),
      DELETE: (exchange) => changeGroup(exchange, null),
    },
    '/v1/updates/{group}/packages': {
      POST: async (exchange) => {
        const { action } = await readValidJson(exchange, packageActionRequest);
        const body = await actOnPackageRollout(writer(exchange), groupOf(exchange), action);
        sendJson(exchange.res, 200, body);
      },
    },
  };
}

function groupOf({ params }: HttpExchange): string {
  return validateBody(updateGroupName, params['group'], 'the name of a group');
}

/** Whether a machine with a member of etcd has to reboot. Otherwise the members need not be asked. */
function concernsEtcd({ machines, maintenance }: ClusterSnapshot): boolean {
  return [...machines.values()].some(({ id, system }) => {
    const hasToReboot =
      system?.rebootNeed === 'yes' ||
      (system?.packages?.plan.length ?? 0) > 0 ||
      maintenance.get(id)?.task?.type === 'reboot';
    return hasToReboot && system?.etcdMembers?.length !== 0;
  });
}
