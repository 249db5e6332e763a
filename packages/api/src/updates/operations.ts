import * as Type from '@sinclair/typebox';
import { renderOutdatedUnits } from '@muster/control/updates/render-outdated';
import { renderAbsentUpdateRows, renderOsUpdates } from '@muster/control/updates/render-updates';
import { assertProjectsSurviveUpgrade } from '@muster/control/updates/release-obstacles';
import { writeUpdateGroup } from '@muster/control/updates/write-group';
import { actOnPackageRollout } from '@muster/control/updates/write-packages';
import { previewReboot, requestReboot } from '@muster/control/updates/write-reboot';
import { writePackageSkips } from '@muster/control/updates/write-skips';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { listFreshnessQuery, rebootQuery } from '@muster/protocol/schemas/queries';
import { drainRequest } from '@muster/protocol/schemas/requests';
import * as schemas from '@muster/protocol/schemas/update-schemas';
import { toJsonBuffer } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { writeContextOf } from '../http/write-context.ts';
import { sendList, sendSnapshotBody, snapshotRead } from '../lists/list-handlers.ts';
import { snapshotForRequest, etcdOutageField, holdersForDisplay } from '../lists/list-snapshot.ts';
import { validateBody, validateQuery, readValidJson } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { machineIdInPath } from '../v1/read-request.ts';

export const osUpdateOperations = defineOperations({
  '/v1/machines/{id}/reboot': {
    GET: {
      roles: ['reader'],
      summary: 'Returns what a reboot would do, and what would keep it from starting.',
      query: Type.Object({ ...listFreshnessQuery.properties, ...rebootQuery.properties }),
      handle: async (exchange, context) => {
        const machine = machineIdInPath(exchange);
        const { force, with: others = '' } = validateQuery(rebootQuery, exchange.query);
        const asked = { machine, isForced: force === 'true', rebooted: others.split(',') };
        const snapshot = await snapshotForRequest(exchange, context);
        const writer = writeContextOf(exchange, context);
        const body = await previewReboot(context, writer, snapshot, asked);
        return sendSnapshotBody(exchange, context, body);
      },
    },
    PUT: {
      changesUnits: true,
      summary: 'Drains, reboots and checks a machine (202). Uncordoning it cancels this.',
      errors: ['conflict', 'not-now', 'store-full'],
      handle: async (exchange, context) => {
        const machine = machineIdInPath(exchange);
        const request = await readValidJson(exchange, drainRequest);
        return requestReboot(writeContextOf(exchange, context), machine, request);
      },
    },
  },
  '/v1/updates': {
    GET: {
      ...snapshotRead,
      summary: 'Lists which machines need a reboot, their progress, and what they wait for.',
      handle: async (exchange, context) => {
        const { units, clock, explainer } = context;
        const isNeeded = concernsEtcd(await snapshotForRequest(exchange, context));
        const silence = await etcdOutageField(context);
        const members =
          isNeeded && silence.silentSince === undefined
            ? await context.members?.probe().catch(() => null)
            : null;
        const holders = (await holdersForDisplay(context)) ?? [];
        const snapshot = (await units.clusterForDisplay()).snapshot();
        const now = { at: clock.now(), members: members ?? null };
        const body = renderOsUpdates(snapshot, explainer, now);
        const absent = renderAbsentUpdateRows(snapshot, holders, body);
        const outdated = renderOutdatedUnits(snapshot);
        return sendList(exchange, toJsonBuffer({ ...body, absent, outdated, ...silence }));
      },
    },
  },
  '/v1/updates/{group}': {
    PATCH: {
      summary: 'Turns the OS updates of a group on, changes their settings, or pauses them.',
      errors: [
        'conflict',
        'not-found',
        'not-now',
        'refused',
        'store-full',
        'machine-unreachable',
        'tree-missing',
      ],
      handle: async (exchange, context) => {
        const patch = await readValidJson(exchange, schemas.updateGroupPatch);
        const group = groupOf(exchange);
        const { release, upgrade } = patch;
        const { signal } = exchange;
        if (release != null && upgrade !== undefined && upgrade.isForced !== true)
          await assertProjectsSurviveUpgrade({ ...context, signal }, group, release);
        return writeUpdateGroup(writeContextOf(exchange, context), group, patch);
      },
    },
    DELETE: {
      summary: 'Turns the OS updates of a group off, so that its machines reboot only on request.',
      errors: ['conflict', 'not-found'],
      handle: (exchange, context) =>
        writeUpdateGroup(writeContextOf(exchange, context), groupOf(exchange), null),
    },
  },
  '/v1/updates/{group}/packages': {
    POST: {
      changesUnits: true,
      summary: "Starts, accepts, abandons or rolls back the rollout of a group's package updates.",
      errors: ['conflict', 'not-found', 'not-now', 'store-full'],
      handle: async (exchange, context) => {
        const { action } = await readValidJson(exchange, schemas.packageActionRequest);
        return actOnPackageRollout(writeContextOf(exchange, context), groupOf(exchange), action);
      },
    },
  },
  '/v1/updates/{group}/skips': {
    POST: {
      summary: 'Leaves the pending versions of source packages out, or allows them again.',
      errors: ['conflict', 'not-found', 'not-now', 'store-full'],
      handle: async (exchange, context) => {
        const request = await readValidJson(exchange, schemas.packageSkipRequest);
        return writePackageSkips(writeContextOf(exchange, context), groupOf(exchange), request);
      },
    },
  },
});

function groupOf({ params }: HttpExchange): string {
  return validateBody(schemas.updateGroupName, params['group'], 'the name of a group');
}

/** Whether a machine with a member of etcd has to reboot. Otherwise the members need not be asked. */
function concernsEtcd({ machines, maintenance }: ClusterSnapshot): boolean {
  return machines.values().some(({ id, system }) => {
    const hasToReboot =
      system?.rebootNeed === 'yes' ||
      (system?.packages?.plan.length ?? 0) > 0 ||
      maintenance.get(id)?.task?.type === 'reboot';
    return hasToReboot && system?.etcdMembers?.length !== 0;
  });
}
