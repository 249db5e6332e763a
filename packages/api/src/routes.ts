import type { IncomingMessage } from 'node:http';
import { NotFoundError, parseUnitFile, UnitFileSyntaxError } from '@muster/core';
import type {
  Clock,
  EtcdMembers,
  Explainer,
  Inspector,
  Origin,
  UnitFile,
  UnitLinter,
  UnitRegistry,
} from '@muster/core';
import { rowKeys } from '@muster/protocol';
import type {
  BrakeStatusBody,
  CordonRequest,
  MachinesBody,
  MetadataBody,
  RebalancePlanBody,
  RebalanceStandingBody,
  StatesBody,
  UnitsBody,
  VersionBody,
} from '@muster/protocol';
import type { ClusterAccess } from './access/cluster-access.ts';
import { accessHandlers } from './access/handlers.ts';
import { revokeCertificates } from './access/revoke.ts';
import { renderDrain, renderMoves } from './render/drain.ts';
import { renderAbsent, renderBrake } from './render/absent-machines.ts';
import { EventStreams } from './events/event-streams.ts';
import { sendJson } from './http/exchange.ts';
import type { Exchange } from './http/exchange.ts';
import { getExplanation, postPlan } from './units/explain-units.ts';
import type { Forwarder } from './http/forwarder.ts';
import { inspectHere, inspectUnit } from './machines/inspect.ts';
import { getMachineUse, getOwnUse } from './machines/machine-use.ts';
import type { UseOptions } from './machines/machine-use.ts';
import { answersFrom, longList } from './lists/answer-list.ts';
import { renderRolling } from './render/rolling-changes.ts';
import { originOf } from './http/origin.ts';
import {
  readCordonRequest,
  readDrainQuery,
  readDrainRequest,
  readMachineId,
  readMachinesRequest,
  readMetadataPatch,
  readMoveRequest,
  readPolicyRequest,
  readRebalanceRequest,
  readUnitName,
} from './v1/read-request.ts';
import { readJson } from './http/request-body.ts';
import {
  renderCluster,
  renderDetail,
  renderMachines,
  renderStates,
  renderUnits,
} from './render/render.ts';
import type { HandlersOf, Route } from './http/router.ts';
import { ResourceCache } from './render/allocated-resources.ts';
import { StreamLimit } from './http/stream-limit.ts';
import { GlobalUnits } from './render/global-units.ts';
import { postWait } from './units/wait-handler.ts';
import { operations } from './operations.ts';
import { projectHandlers } from './projects/handlers.ts';
import { updateHandlers } from './updates/handlers.ts';
import { buildOpenApi } from './v1/openapi.ts';
import { acceptLosses, forgetMachine } from './machines/write-losses.ts';
import { writePolicy } from './cluster/write-policy.ts';
import { beginRebalance, stopRebalance } from './cluster/write-rebalance.ts';
import { renderRebalance } from './render/policy.ts';
import { moveUnit } from './machines/move-unit.ts';
import { writeDrain } from './machines/write-drain.ts';
import { writeCordon } from './machines/write-cordon.ts';
import { writeMetadata } from './machines/write-metadata.ts';
import { deleteUnit, postDestroy, postUnits, putUnit } from './units/unit-handlers.ts';
import { credentialHandlers } from './credentials/handlers.ts';
import { nameHandlers } from './names/handlers.ts';
import { renderHomes } from './machines/homes.ts';

export interface RoutesOptions {
  readonly units: UnitRegistry;
  /** Absent: the cluster was set up by hand. */
  readonly access?: ClusterAccess;
  readonly inspector: Inspector;
  readonly explainer: Explainer;
  /** Tells why a machine with a member of etcd is not rebooted; absent: that is not known. */
  readonly members?: EtcdMembers;
  /** Adds systemd's warnings about unit files; absent: there are only those of muster. */
  readonly linter?: UnitLinter;
  readonly self: {
    readonly machineId: string;
    readonly hostname: string;
    readonly version: string;
  };
  readonly clock: Clock;
  readonly forward: Forwarder;
  /** Returns the status of this musterd in one line. */
  readonly standing?: () => string;
  /** Returns the names of the units that are assigned to this machine; absent: there are none. */
  readonly ownUnits?: () => readonly string[];
  /** The response to `/metrics`; absent: this path does not exist. */
  readonly metrics?: MetricsPage;
}

/** The metrics of this musterd, for Prometheus. */
export interface MetricsPage {
  readonly contentType: string;
  readonly render: () => Promise<string>;
}

const maxJournals = 100;

interface Context extends RoutesOptions {
  readonly globals: GlobalUnits;
  readonly needs: ResourceCache;
  readonly inspect: UseOptions;
  readonly events: EventStreams;
}

/** Creates all routes under `/v1`, and `/metrics`. */
export function createRoutes(options: RoutesOptions): readonly Route[] {
  const { units: registry, inspector, forward, self, clock } = options;
  const { machineId } = self;
  const journals = new StreamLimit(maxJournals, 'journals');
  const inspect: UseOptions = {
    ownUnits: options.ownUnits ?? (() => []),
    clock,
    registry,
    inspector,
    forward,
    machineId,
    journals,
  };
  const events = new EventStreams({ history: registry.history, clock });
  const context: Context = {
    ...options,
    globals: new GlobalUnits(),
    needs: new ResourceCache(),
    inspect,
    events,
  };
  const routes = Object.entries(createHandlers(context)).map(([path, methods]) => {
    return { path, methods };
  });
  return options.metrics === undefined ? routes : [...routes, metricsRoute(options.metrics)];
}

function metricsRoute({ contentType, render }: MetricsPage): Route {
  const answer = async ({ res }: Exchange): Promise<void> => {
    const text = Buffer.from(await render());
    res.writeHead(200, { 'Content-Type': contentType, 'Content-Length': text.length });
    res.end(text);
  };
  return { path: '/metrics', methods: { GET: answer } };
}

/** To add a route, describe it in `operations.ts` and handle it here. The first match counts. */
function createHandlers(context: Context): HandlersOf<typeof operations> {
  const { self, globals, needs, events, explainer, inspect } = context;
  const { list } = answersFrom(context);
  return {
    '/v1/version': { GET: async (exchange) => getVersion(exchange, context) },
    '/v1/openapi.json': {
      GET: async ({ res }) => sendJson(res, 200, buildOpenApi(operations, self.version)),
    },
    ...accessHandlers(context),
    '/v1/cluster': {
      GET: list((s) => ({
        ...renderCluster(s),
        ...renderRolling(s, explainer, context.clock.monotonic()),
      })),
      PATCH: (exchange) => patchCluster(exchange, context),
    },
    '/v1/machines': {
      GET: longList(context, 'machines', rowKeys.machines, (s): MachinesBody => {
        const { revision } = s;
        return { revision, machines: renderMachines(s, needs), absent: renderAbsent(s) };
      }),
    },
    '/v1/machines/{id}': { DELETE: (exchange) => deleteMachine(exchange, context) },
    '/v1/machines/{id}/metadata': { PATCH: (exchange) => patchMachine(exchange, context) },
    '/v1/machines/{id}/cordon': {
      PUT: async (exchange) =>
        changeCordon(exchange, context, readCordonRequest(await readJson(exchange))),
      DELETE: (exchange) => changeCordon(exchange, context, null),
    },
    '/v1/machines/{id}/drain': {
      GET: list((s, { params, query }) => {
        const machine = readMachineId(params['id'] ?? '');
        return renderDrain(s, explainer, { machine, ...readDrainQuery(query) });
      }),
      PUT: (exchange) => putDrain(exchange, context),
    },
    '/v1/machines/{id}/use': { GET: (exchange) => getMachineUse(exchange, inspect) },
    '/v1/units': {
      GET: longList(context, 'units', rowKeys.units, (s): UnitsBody => {
        return { revision: s.revision, units: renderUnits(s, globals) };
      }),
      POST: (exchange) => postUnits(exchange, context),
    },
    '/v1/units/destroy': { POST: (exchange) => postDestroy(exchange, context) },
    '/v1/units/{name}': {
      GET: (exchange) => getUnit(exchange, context),
      PUT: (exchange) => putUnit(exchange, context),
      DELETE: (exchange) => deleteUnit(exchange, context),
    },
    '/v1/units/{name}/move': { POST: (exchange) => postMove(exchange, context) },
    '/v1/units/{name}/explanation': { GET: (exchange) => getExplanation(exchange, context) },
    '/v1/units/{name}/status': { GET: (exchange) => inspectUnit('status', exchange, inspect) },
    '/v1/units/{name}/journal': { GET: (exchange) => inspectUnit('journal', exchange, inspect) },
    '/v1/states': {
      GET: longList(context, 'states', rowKeys.states, (s): StatesBody => {
        return { revision: s.revision, states: renderStates(s), pending: explainer.pending(s) };
      }),
    },
    '/v1/plan': { POST: (exchange) => postPlan(exchange, context) },
    ...projectHandlers(context),
    ...updateHandlers(context),
    ...nameHandlers(context),
    ...credentialHandlers(context),
    '/v1/homes': { GET: list(renderHomes) },
    '/v1/wait': { POST: (exchange) => postWait(exchange, context) },
    '/v1/events': { GET: (exchange) => events.serve(exchange) },
    '/v1/brake': {
      GET: list((s): BrakeStatusBody => {
        return { revision: s.revision, ...renderBrake(s), absent: renderAbsent(s) };
      }),
    },
    '/v1/brake/release': { POST: (exchange) => postRelease(exchange, context) },
    '/v1/moves': { GET: list(renderMoves) },
    '/v1/rebalance': {
      GET: list((s): RebalanceStandingBody => {
        return { revision: s.revision, rebalance: renderRebalance(s) };
      }),
      POST: (exchange) => postRebalance(exchange, context),
      DELETE: (exchange) => deleteRebalance(exchange, context),
    },
    '/v1/rebalance/plan': {
      GET: list((s): RebalancePlanBody => ({ revision: s.revision, ...explainer.rebalance(s) })),
    },
    '/v1/local/units/{name}/status': {
      GET: (exchange) => inspectHere('status', exchange, inspect),
    },
    '/v1/local/units/{name}/journal': {
      GET: (exchange) => inspectHere('journal', exchange, inspect),
    },
    '/v1/local/use': { GET: (exchange) => getOwnUse(exchange, inspect) },
  };
}

function getVersion({ res, caller: { role } }: Exchange, { self, standing }: Context): void {
  const { version, machineId: machine, hostname } = self;
  const body: VersionBody = {
    version,
    machine,
    hostname,
    ...(role === null ? {} : { role }),
    ...(standing === undefined ? {} : { standing: standing() }),
  };
  sendJson(res, 200, body);
}

async function getUnit({ res, params }: Exchange, { units, globals }: Context): Promise<void> {
  const name = readUnitName(params['name'] ?? '');
  const detail = await units.detail(name);
  if (detail === null) throw new NotFoundError(`unit "${name}" does not exist`);
  const isGlobal = globals.constraintsOf(detail.unit, detail.file) !== null;
  sendJson(res, 200, renderDetail(detail, parseStored(detail.file), isGlobal));
}

function parseStored(text: string | null): UnitFile | null {
  if (text === null) return null;
  try {
    return parseUnitFile(text);
  } catch (error) {
    // The response still contains the text, only without its options.
    if (error instanceof UnitFileSyntaxError) return null;
    throw error;
  }
}

function requestOrigin(req: IncomingMessage, { self, clock }: Context): Origin {
  return originOf(req, self.hostname, clock.now());
}

async function patchMachine(exchange: Exchange, context: Context): Promise<void> {
  const { units, clock } = context;
  const { req, res, params, signal } = exchange;
  const machine = readMachineId(params['id'] ?? '');
  const patch = readMetadataPatch(await readJson(exchange));
  const { metadata, isPresent } = await writeMetadata(
    { units, clock, signal, origin: requestOrigin(req, context) },
    machine,
    patch,
  );
  const body: MetadataBody = { machine, metadata, isPresent };
  sendJson(res, 200, body);
}

async function changeCordon(
  { req, res, params, signal }: Exchange,
  context: Context,
  request: CordonRequest | null,
): Promise<void> {
  const { units, clock } = context;
  const machine = readMachineId(params['id'] ?? '');
  const writer = { units, clock, signal, origin: requestOrigin(req, context) };
  sendJson(res, 200, await writeCordon(writer, machine, request));
}

async function putDrain(exchange: Exchange, context: Context): Promise<void> {
  const { units, clock } = context;
  const { req, res, params, signal } = exchange;
  const machine = readMachineId(params['id'] ?? '');
  const request = readDrainRequest(await readJson(exchange));
  const writer = { units, clock, signal, origin: requestOrigin(req, context) };
  sendJson(res, 202, await writeDrain(writer, machine, request));
}

async function postMove(exchange: Exchange, context: Context): Promise<void> {
  const { units, explainer, clock } = context;
  const { req, res, params, signal } = exchange;
  const name = readUnitName(params['name'] ?? '');
  const { machine, ...consent } = readMoveRequest(await readJson(exchange));
  const writer = { units, explainer, clock, signal, origin: requestOrigin(req, context) };
  const body = await moveUnit(writer, name, machine, consent);
  sendJson(res, body.result === 'begun' ? 202 : 200, body);
}

async function patchCluster(exchange: Exchange, context: Context): Promise<void> {
  const { units, clock } = context;
  const { req, res, signal } = exchange;
  const patch = readPolicyRequest(await readJson(exchange));
  const writer = { units, clock, signal, origin: requestOrigin(req, context) };
  sendJson(res, 200, await writePolicy(writer, patch));
}

async function postRebalance(exchange: Exchange, context: Context): Promise<void> {
  const { units, explainer, clock } = context;
  const { req, res, signal } = exchange;
  const request = readRebalanceRequest(await readJson(exchange));
  const writer = { units, explainer, clock, signal, origin: requestOrigin(req, context) };
  const body = await beginRebalance(writer, request);
  sendJson(res, body.result === 'begun' ? 202 : 200, body);
}

async function deleteRebalance(exchange: Exchange, context: Context): Promise<void> {
  const { units, explainer, clock } = context;
  const { req, res, signal } = exchange;
  const writer = { units, explainer, clock, signal, origin: requestOrigin(req, context) };
  const body = await stopRebalance(writer);
  sendJson(res, body.result === 'ending' ? 202 : 200, body);
}

async function postRelease(exchange: Exchange, context: Context): Promise<void> {
  const { units, clock } = context;
  const { req, res, signal } = exchange;
  const machines = readMachinesRequest(await readJson(exchange));
  const writer = { units, clock, signal, origin: requestOrigin(req, context) };
  sendJson(res, 200, await acceptLosses(writer, machines));
}

async function deleteMachine(exchange: Exchange, context: Context): Promise<void> {
  const { units, clock } = context;
  const { req, res, params, signal } = exchange;
  const machine = readMachineId(params['id'] ?? '');
  const origin = requestOrigin(req, context);
  let body = await forgetMachine({ units, clock, signal, origin }, machine, { dropsHomes: true });
  if (context.access !== undefined && machine !== context.self.machineId) {
    const holder = await revokeCertificates(context.access, machine, { origin, why: 'forgotten' });
    if (holder !== null && body.result === 'unknown') body = { ...body, result: 'forgotten' };
  }
  sendJson(res, body.result === 'pending' ? 202 : 200, body);
}
