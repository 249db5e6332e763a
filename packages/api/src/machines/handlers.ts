import type { ClusterSnapshot } from '@muster/core';
import { listRowKeyFunctions } from '@muster/protocol';
import type { BrakeStatusBody, CordonRequest, MachinesBody, MetadataBody } from '@muster/protocol';
import { drainQuery } from '@muster/protocol/schemas/queries';
import { cordonRequest, drainRequest, moveRequest } from '@muster/protocol/schemas/requests';
import type { ClusterAuthServices } from '../access/cluster-access.ts';
import { revokeCertificates } from '../access/revoke.ts';
import { writeContextOf } from '../http/context.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { readJson } from '../http/request-body.ts';
import type { HandlersOf } from '../http/router.ts';
import { incrementalListHandler, snapshotGetHandler } from '../lists/list-handlers.ts';
import { renderAbsentMachines, renderBrake } from '../render/absent-machines.ts';
import { machineDrainBlocker, renderDrainProgress, renderMoves } from '../render/drain.ts';
import { renderMachines } from '../render/render.ts';
import { validateQuery, readValidJson } from '../v1/check-body.ts';
import {
  machineIdInPath,
  parseMachineIdsBody,
  readMetadataPatch,
  unitNameInPath,
} from '../v1/read-request.ts';
import { renderPins } from './pins.ts';
import { machineNamesWithoutEtcd, renderMachineNames } from './machine-names.ts';
import { requestUnitMove } from './move-unit.ts';
import { dataMoveQuery } from './operations.ts';
import type { machineOperations } from './operations.ts';
import { planDataMove } from './plan-data-move.ts';
import { drainRefusal, writeCordon, requestDrain } from './write-maintenance.ts';
import { declareMachinesLost, forgetMachine } from './write-losses.ts';
import { writeMetadata } from './write-metadata.ts';

export function machineHandlers(
  context: ApiContext,
  access?: ClusterAuthServices,
): HandlersOf<typeof machineOperations> {
  const writer = (exchange: HttpExchange) => writeContextOf(exchange, context);
  const setCordon = async (exchange: HttpExchange, request: CordonRequest | null) => {
    const body = await writeCordon(writer(exchange), machineIdInPath(exchange), request);
    sendJson(exchange.res, 200, body);
  };
  return {
    '/v1/machines': {
      GET: incrementalListHandler(context, 'machines', listRowKeyFunctions.machines, renderList),
    },
    '/v1/machine-names': {
      GET: async (exchange) => {
        const known = await machineNamesWithoutEtcd(context);
        if (known !== null) return sendJson(exchange.res, 200, known);
        const holders = (await access?.registry.follow())?.holders().values() ?? [];
        await snapshotGetHandler(context, (s) => renderMachineNames(s, holders))(exchange);
      },
    },
    '/v1/machines/{id}': { DELETE: (exchange) => deleteMachine(exchange, context, access) },
    '/v1/machines/{id}/metadata': {
      PATCH: async (exchange) => {
        const machine = machineIdInPath(exchange);
        const patch = readMetadataPatch(await readJson(exchange));
        const { metadata, isPresent } = await writeMetadata(writer(exchange), machine, patch);
        sendJson(exchange.res, 200, { machine, metadata, isPresent } satisfies MetadataBody);
      },
    },
    '/v1/machines/{id}/cordon': {
      PUT: async (exchange) => setCordon(exchange, await readValidJson(exchange, cordonRequest)),
      DELETE: (exchange) => setCordon(exchange, null),
    },
    '/v1/machines/{id}/drain': {
      GET: snapshotGetHandler(context, (s, exchange) => {
        const machine = machineIdInPath(exchange);
        const isForced = validateQuery(drainQuery, exchange.query).force === 'true';
        const obstacle = drainRefusal(s, machine)?.message ?? machineDrainBlocker(s, machine);
        return { ...renderDrainProgress(s, context.explainer, { machine, isForced }), obstacle };
      }),
      PUT: async (exchange) => {
        const machine = machineIdInPath(exchange);
        const request = await readValidJson(exchange, drainRequest);
        sendJson(exchange.res, 202, await requestDrain(writer(exchange), machine, request));
      },
    },
    '/v1/units/{name}/move': {
      POST: async (exchange) => {
        const name = unitNameInPath(exchange);
        const { machine, ...consent } = await readValidJson(exchange, moveRequest);
        const body = await requestUnitMove(writer(exchange), name, machine, consent);
        sendJson(exchange.res, body.result === 'begun' ? 202 : 200, body);
      },
    },
    '/v1/units/{name}/data-move-plan': { GET: (exchange) => sendDataMovePlan(exchange, context) },
    '/v1/moves': { GET: snapshotGetHandler(context, renderMoves) },
    '/v1/homes': { GET: snapshotGetHandler(context, renderPins) },
    '/v1/brake': {
      GET: snapshotGetHandler(context, (s): BrakeStatusBody => {
        return { revision: s.revision, ...renderBrake(s), absent: renderAbsentMachines(s) };
      }),
    },
    '/v1/brake/release': {
      POST: async (exchange) => {
        const machines = parseMachineIdsBody(await readJson(exchange));
        sendJson(exchange.res, 200, await declareMachinesLost(writer(exchange), machines));
      },
    },
  };
}

async function deleteMachine(
  exchange: HttpExchange,
  context: ApiContext,
  access?: ClusterAuthServices,
): Promise<void> {
  const machine = machineIdInPath(exchange);
  const writer = writeContextOf(exchange, context);
  let body = await forgetMachine(writer, machine, { dropsPins: true });
  if (access !== undefined && machine !== context.self.machineId) {
    const { origin } = writer;
    const holder = await revokeCertificates(access, machine, { origin, why: 'forgotten' });
    if (holder !== null && body.result === 'unknown') body = { ...body, result: 'forgotten' };
  }
  sendJson(exchange.res, body.result === 'pending' ? 202 : 200, body);
}

function renderList(s: ClusterSnapshot): MachinesBody {
  return { revision: s.revision, machines: renderMachines(s), absent: renderAbsentMachines(s) };
}

async function sendDataMovePlan(exchange: HttpExchange, context: ApiContext): Promise<void> {
  const name = unitNameInPath(exchange);
  const { machine } = validateQuery(dataMoveQuery, exchange.query);
  const snapshot = (await context.units.cluster()).snapshot();
  sendJson(exchange.res, 200, planDataMove(snapshot, context.explainer, { name, machine }));
}
