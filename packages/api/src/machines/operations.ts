import * as Type from '@sinclair/typebox';
import { revokeCertificates } from '@muster/control/access/revoke';
import type { ControlContext } from '@muster/control/common/context';
import { assertNoRunningDataOperation } from '@muster/control/machines/data-operation-refusal';
import {
  machineNamesWithoutEtcd,
  renderMachineNames,
} from '@muster/control/machines/machine-names';
import { requestUnitMove } from '@muster/control/machines/move-unit';
import { renderPins } from '@muster/control/machines/pins';
import { planDataMove } from '@muster/control/machines/plan-data-move';
import { planMetadata } from '@muster/control/machines/plan-metadata';
import { declareMachinesLost, forgetMachine } from '@muster/control/machines/write-losses';
import {
  drainRefusal,
  writeCordon,
  requestDrain,
} from '@muster/control/machines/write-maintenance';
import { writeMetadata } from '@muster/control/machines/write-metadata';
import { renderAbsentMachines, renderBrake } from '@muster/control/render/absent-machines';
import {
  machineDrainBlocker,
  renderDrainProgress,
  renderMoves,
} from '@muster/control/render/drain';
import { renderLeftData } from '@muster/control/render/left-data';
import { renderMachines } from '@muster/control/render/render';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { CordonRequest, MachinesBody, MetadataBody } from '@muster/protocol/bodies';
import { listRowKeyFunctions } from '@muster/protocol/list-changes';
import {
  drainQuery,
  listFreshnessQuery,
  incrementalListQuery,
} from '@muster/protocol/schemas/queries';
import * as requests from '@muster/protocol/schemas/requests';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { readJson } from '../http/request-body.ts';
import { writeContextOf } from '../http/write-context.ts';
import {
  incrementalListHandler,
  sendSnapshotBody,
  snapshotGetHandler,
  snapshotGetOperation,
  snapshotRead,
} from '../lists/list-handlers.ts';
import { holdersForDisplay, snapshotForRequest } from '../lists/list-snapshot.ts';
import { validateQuery, readValidJson } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import {
  machineIdInPath,
  parseMachineIdsBody,
  readMetadataPatch,
  unitNameInPath,
} from '../v1/read-request.ts';

const dataMoveQuery = Type.Object({ machine: requests.machineId });

export const machineOperations = defineOperations({
  '/v1/machines': {
    GET: {
      roles: ['reader'],
      summary: 'Lists the reachable machines, and unreachable ones that have units.',
      query: incrementalListQuery,
      handle: incrementalListHandler('machines', listRowKeyFunctions.machines, renderList),
    },
  },
  '/v1/machine-names': {
    GET: {
      ...snapshotRead,
      summary:
        'Lists the host names and addresses of all known machines, including unreachable ones.',
      handle: async (exchange, context) => {
        const known = await machineNamesWithoutEtcd(context);
        if (known !== null) return known;
        const holders = (await holdersForDisplay(context)) ?? [];
        const snapshot = await snapshotForRequest(exchange, context);
        return sendSnapshotBody(exchange, context, renderMachineNames(snapshot, holders));
      },
    },
  },
  '/v1/machines/{id}': {
    DELETE: {
      summary: 'Removes all records of an unreachable machine (202 if that takes more than 10 s).',
      errors: ['conflict', 'machine-present', 'store-full'],
      handle: async (exchange, context) => {
        const { access } = context;
        const machine = machineIdInPath(exchange);
        const writer = writeContextOf(exchange, context);
        let body = await forgetMachine(writer, machine, { dropsPins: true });
        if (access !== undefined && machine !== context.self.machineId) {
          const { origin } = writer;
          const holder = await revokeCertificates(access, machine, { origin, why: 'forgotten' });
          if (holder !== null && body.result === 'unknown') body = { ...body, result: 'forgotten' };
        }
        return sendJson(exchange.res, body.result === 'pending' ? 202 : 200, body);
      },
    },
  },
  '/v1/machines/{id}/metadata': {
    PATCH: {
      changesUnits: true,
      summary: 'Sets the metadata of a machine.',
      description:
        'The machine may be unreachable, and keeps this metadata while it is. A machine can have 256 KiB of it.',
      errors: ['conflict', 'store-full'],
      handle: async (exchange, context) => {
        const machine = machineIdInPath(exchange);
        const patch = readMetadataPatch(await readJson(exchange));
        const writer = writeContextOf(exchange, context);
        const { metadata, isPresent } = await writeMetadata(writer, machine, patch);
        return { machine, metadata, isPresent } satisfies MetadataBody;
      },
    },
  },
  '/v1/machines/{id}/metadata-plan': {
    POST: {
      isReadOnly: true,
      summary:
        'Returns what a change of metadata would mean for units with data. Nothing is written.',
      handle: async (exchange, context) => {
        const machine = machineIdInPath(exchange);
        const patch = readMetadataPatch(await readJson(exchange));
        const snapshot = (await context.units.cluster()).snapshot();
        return planMetadata(snapshot, context.explainer, machine, patch);
      },
    },
  },
  '/v1/machines/{id}/cordon': {
    PUT: {
      summary: 'Cordons a machine: it keeps its units, but gets no new ones.',
      errors: ['conflict', 'restore-held', 'store-full'],
      handle: async (exchange, context) =>
        setCordon(exchange, context, await readValidJson(exchange, requests.cordonRequest)),
    },
    DELETE: {
      summary: 'Uncordons a machine, and ends its drain or reboot.',
      errors: ['conflict', 'not-now'],
      handle: (exchange, context) => setCordon(exchange, context, null),
    },
  },
  '/v1/machines/{id}/drain': {
    GET: {
      roles: ['reader'],
      summary: 'Returns the progress of a drain, or what a drain would do.',
      query: Type.Object({ ...listFreshnessQuery.properties, ...drainQuery.properties }),
      handle: snapshotGetHandler((s, exchange, context) => {
        const machine = machineIdInPath(exchange);
        const isForced = validateQuery(drainQuery, exchange.query).force === 'true';
        const obstacle = drainRefusal(s, machine)?.message ?? machineDrainBlocker(s, machine);
        return { ...renderDrainProgress(s, context.explainer, { machine, isForced }), obstacle };
      }),
    },
    PUT: {
      changesUnits: true,
      summary: 'Drains a machine (202). It gets no new units until it is uncordoned.',
      errors: ['conflict', 'not-now', 'store-full'],
      handle: async (exchange, context) => {
        const machine = machineIdInPath(exchange);
        const request = await readValidJson(exchange, requests.drainRequest);
        return requestDrain(writeContextOf(exchange, context), machine, request);
      },
    },
  },
  '/v1/units/{name}/move': {
    POST: {
      changesUnits: true,
      summary: 'Moves a unit, and those that must run with it, to a machine (202).',
      errors: ['conflict', 'leaves-data', 'not-found', 'not-now', 'store-full'],
      handle: async (exchange, context) => {
        const name = unitNameInPath(exchange);
        const { machine, ...consent } = await readValidJson(exchange, requests.moveRequest);
        const writer = writeContextOf(exchange, context);
        assertNoRunningDataOperation((await context.units.cluster()).snapshot(), name);
        const body = await requestUnitMove(writer, name, machine, consent);
        return sendJson(exchange.res, body.result === 'begun' ? 202 : 200, body);
      },
    },
  },
  '/v1/units/{name}/data-move-plan': {
    GET: {
      summary: 'Returns what `musterctl move` has to move, or why it cannot.',
      query: dataMoveQuery,
      errors: ['not-found', 'not-now'],
      handle: async (exchange, context) => {
        const name = unitNameInPath(exchange);
        const { machine } = validateQuery(dataMoveQuery, exchange.query);
        const snapshot = (await context.units.cluster()).snapshot();
        return planDataMove(snapshot, context.explainer, { name, machine });
      },
    },
  },
  '/v1/homes': {
    GET: snapshotGetOperation(
      'Lists the machines to which stateful units are pinned, including destroyed units.',
      renderPins,
    ),
  },
  '/v1/left-data': {
    GET: snapshotGetOperation(
      'Lists the data that units have left on other machines.',
      (snapshot, _, context) => renderLeftData(snapshot, context.clock.now()),
    ),
  },
  '/v1/brake': {
    GET: snapshotGetOperation('Returns whether failover is paused.', (s) => ({
      revision: s.revision,
      ...renderBrake(s),
      absent: renderAbsentMachines(s),
    })),
  },
  '/v1/brake/release': {
    POST: {
      changesUnits: true,
      summary: 'Declares unreachable machines lost, so that their units start elsewhere.',
      errors: ['conflict', 'store-full'],
      handle: async (exchange, context) => {
        const machines = parseMachineIdsBody(await readJson(exchange));
        return declareMachinesLost(writeContextOf(exchange, context), machines);
      },
    },
  },
  '/v1/moves': {
    GET: snapshotGetOperation('Lists the moves that drains and users have requested.', renderMoves),
  },
});

function renderList(s: ClusterSnapshot): MachinesBody {
  return { revision: s.revision, machines: renderMachines(s), absent: renderAbsentMachines(s) };
}

function setCordon(exchange: HttpExchange, context: ControlContext, request: CordonRequest | null) {
  return writeCordon(writeContextOf(exchange, context), machineIdInPath(exchange), request);
}
