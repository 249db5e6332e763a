import type { IncomingMessage } from 'node:http';
import { changeHoldMs } from '@muster/protocol';
import type {
  BrakeBody,
  ClusterBody,
  ExplanationBody,
  ForgottenBody,
  LossesAcceptedBody,
  MachinesBody,
  MachineUseBody,
  MetadataBody,
  PlanRequest,
  PolicyBody,
  RebalanceBegunBody,
  RebalancePlanBody,
  RebalanceRequest,
  RebalanceStandingBody,
  RebalanceStoppedBody,
  StatesBody,
  UnitDetailBody,
  UnitRequest,
  UnitsDestroyedBody,
  UnitsPlannedBody,
  UnitStateBody,
  UnitsWrittenBody,
  VersionBody,
  WaitLine,
  WaitRequest,
} from '@muster/protocol';
import { accessClient } from './access-client.ts';
import type { AccessClient } from './access-client.ts';
import { ApiError } from './api-error.ts';
import { eventsSearch, readEvents } from './read-events.ts';
import type { EventsLine, EventsQuery } from './read-events.ts';
import { listClient } from './list-client.ts';
import type { ListClient } from './list-client.ts';
import { relayOver } from './relay.ts';
import type { Relay } from './relay.ts';
import { maintenanceClient } from './maintenance-client.ts';
import type { MaintenanceClient } from './maintenance-client.ts';
import { projectClient } from './project-client.ts';
import type { ProjectClient } from './project-client.ts';
import { UnreachableError } from './endpoint.ts';
import { sendToAnyVersion } from './older-daemon.ts';
import { readError, readJson, readSilentSince } from './read-answer.ts';
import { createTransport, readLocally, receive, send } from './transport.ts';
import type { ApiClientOptions, Call, TransportOptions } from './transport.ts';
import { discoveryClient } from './discovery-client.ts';
import type { DiscoveryClient } from './discovery-client.ts';

export interface JournalOptions {
  /** The last n lines; null: all. */
  readonly lines?: number | null;
  readonly follow?: boolean;
  readonly since?: string;
  readonly until?: string;
  readonly grep?: string;
  readonly output?: string;
  /** Machine id; absent: the machine that has the unit. */
  readonly machine?: string;
  /** Called when the server has accepted the request, before the first log line. */
  readonly onBegin?: () => void;
}

/**
 * A typed client for the API of one musterd. Every method throws {UnreachableError} when there is
 * no response, and {ApiError} when the response is an error.
 */
export interface ApiClient
  extends ListClient, AccessClient, DiscoveryClient, MaintenanceClient, ProjectClient {
  /**
   * Returns since when musterd has had no contact with etcd, in ms since the epoch, and forgets it.
   * Responses since the last call then show the cluster as it was at that time. null: none of these
   * responses reported an outage.
   */
  takeSilence(): number | null;
  version(): Promise<VersionBody>;
  cluster(): Promise<ClusterBody>;
  /** Returns lists that ask only for changed rows when they are read again, one call at a time. */
  followLists(): ListClient;
  readonly relay: Relay;
  /** Returns what the units of a machine use now. That machine measures it. */
  machineUse(machine: string): Promise<MachineUseBody>;
  /**
   * Returns the absent machines, and whether the brake stops failover because they are so many.
   */
  brake(): Promise<BrakeBody & Pick<MachinesBody, 'absent'>>;
  /** Declares absent machines as lost: the brake no longer stops failover of their units. */
  acceptLosses(machines: readonly string[]): Promise<LossesAcceptedBody>;
  /** Removes everything that is stored about an absent machine. Waits up to about 10 s for it. */
  forgetMachine(machine: string): Promise<ForgottenBody>;
  states(): Promise<readonly UnitStateBody[]>;
  /** Returns null when there is no such unit. */
  unit(name: string): Promise<UnitDetailBody | null>;
  /** Explains why a unit is on its machine, or why no machine can take it. The unit must exist. */
  explain(name: string): Promise<ExplanationBody>;
  /** Returns the moves that a rebalance would make now, without making them. */
  rebalancePlan(): Promise<RebalancePlanBody>;
  /** Asks the leader to begin a rebalance. Does not wait for the moves. */
  beginRebalance(request: RebalanceRequest): Promise<RebalanceBegunBody>;
  /** Asks the leader to begin no more moves. Does not wait for moves in progress. */
  stopRebalance(): Promise<RebalanceStoppedBody>;
  /** Long poll, like `statesAfter`. */
  rebalanceAfter(revision: number, signal?: AbortSignal): Promise<RebalanceStandingBody>;
  /** Returns what a write of these units would do, without writing. */
  planUnits(request: PlanRequest): Promise<UnitsPlannedBody>;
  /** Writes all units, or none of them if one is refused. */
  writeUnits(units: readonly UnitRequest[]): Promise<UnitsWrittenBody>;
  destroyUnits(names: readonly string[]): Promise<UnitsDestroyedBody>;
  /** Yields lines as the server sends them. The last one is `end` or `error`. */
  wait(request: WaitRequest, signal?: AbortSignal): AsyncGenerator<WaitLine>;
  /** Returns the output of `systemctl status` on the machine that has the unit, or on `machine`. */
  status(name: string, machine?: string): Promise<string>;
  journal(name: string, options: JournalOptions, signal?: AbortSignal): AsyncGenerator<Uint8Array>;
  /**
   * Reads events over one connection. If the query does not follow, the last line is `end`.
   * Otherwise it rejects when the signal aborts or the connection breaks, see `resumeEvents`.
   * @throws {ApiError} also after some events. With the code `compacted`, go on after its `oldest`.
   */
  events(query: EventsQuery, signal?: AbortSignal): AsyncGenerator<EventsLine>;
  /** Changes the policy of the whole cluster. It does not move units that already run. */
  setPolicy(policy: Partial<Pick<PolicyBody, 'placement' | 'rebalance'>>): Promise<PolicyBody>;
  patchMetadata(
    machine: string,
    patch: Readonly<Record<string, string | null>>,
  ): Promise<MetadataBody>;
}

/** During a wait the server sends a line every few seconds, so longer silence is an error. */
const waitSilenceMs = 20_000;

/** On event streams the server sends a keep-alive every 15 s. */
const eventsSilenceMs = 45_000;

/** @throws {BadEndpointError} */
export function createApiClient(options: ApiClientOptions): ApiClient {
  const { timeoutMs = 30_000 } = options;
  const transport = createTransport(options);
  let silentSince: number | null = null;
  const readAnswer = <T>(text: string): T => {
    const value = readJson<T>(transport, text);
    silentSince = readSilentSince(value) ?? silentSince;
    return value;
  };
  const json = async <T>(
    method: string,
    path: string,
    body?: unknown,
    signal?: AbortSignal,
  ): Promise<T> => {
    const text = await jsonTextOf(transport, { method, path, body, silenceMs: timeoutMs, signal });
    return readAnswer<T>(text);
  };
  const longPoll = async <T>(path: string, revision: number, signal?: AbortSignal): Promise<T> => {
    const silenceMs = timeoutMs + (revision === 0 ? 0 : changeHoldMs);
    const query = `${path.includes('?') ? '&' : '?'}newerThan=${revision}`;
    const call = { method: 'GET', path: `${path}${query}`, silenceMs, signal };
    return readAnswer<T>(await jsonTextOf(transport, call));
  };
  const unitPath = (name: string): string => `/v1/units/${encodeURIComponent(name)}`;
  return {
    ...accessClient({ json }),
    ...discoveryClient(json),
    ...maintenanceClient({ json, longPoll }),
    ...projectClient({ json, longPoll }),
    takeSilence: () => {
      const since = silentSince;
      silentSince = null;
      return since;
    },
    version: () => json<VersionBody>('GET', '/v1/version'),
    cluster: async () => {
      type ClusterOfAnyVersion = Omit<ClusterBody, 'rebalance'> & Partial<ClusterBody>;
      const body = await json<ClusterOfAnyVersion>('GET', '/v1/cluster');
      // Older versions of musterd do not send `rebalance`.
      return { ...body, rebalance: body.rebalance ?? null };
    },
    ...listClient({ json, longPoll }, false),
    followLists: () => listClient({ json, longPoll }, true),
    relay: relayOver(transport, timeoutMs),
    machineUse: (machine) =>
      json<MachineUseBody>('GET', `/v1/machines/${encodeURIComponent(machine)}/use`),
    brake: () => json<BrakeBody & Pick<MachinesBody, 'absent'>>('GET', '/v1/brake'),
    rebalancePlan: () => json<RebalancePlanBody>('GET', '/v1/rebalance/plan'),
    beginRebalance: (request) => json<RebalanceBegunBody>('POST', '/v1/rebalance', request),
    stopRebalance: () => json<RebalanceStoppedBody>('DELETE', '/v1/rebalance'),
    rebalanceAfter: (revision, signal) => longPoll('/v1/rebalance', revision, signal),
    acceptLosses: (machines) => json<LossesAcceptedBody>('POST', '/v1/brake/release', { machines }),
    forgetMachine: (machine) =>
      json<ForgottenBody>('DELETE', `/v1/machines/${encodeURIComponent(machine)}`),
    states: async () => (await json<StatesBody>('GET', '/v1/states')).states,
    unit: (name) => nullWhenMissing(() => json<UnitDetailBody>('GET', unitPath(name))),
    explain: (name) => json<ExplanationBody>('GET', `${unitPath(name)}/explanation`),
    planUnits: (request) => json<UnitsPlannedBody>('POST', '/v1/plan', request),
    writeUnits: (requests) =>
      sendToAnyVersion(requests, (units) => json<UnitsWrittenBody>('POST', '/v1/units', { units })),
    destroyUnits: (names) => json<UnitsDestroyedBody>('POST', '/v1/units/destroy', { names }),
    wait: (request, signal) => waitLines(transport, request, signal),
    status: (name, machine) =>
      textOf(transport, {
        method: 'GET',
        path: `${unitPath(name)}/status${machine === undefined ? '' : `?machine=${machine}`}`,
        silenceMs: timeoutMs,
      }),
    journal: (name, journal, signal) => {
      const path = `${unitPath(name)}/journal?${journalQuery(journal)}`;
      const silenceMs = journal.follow === true ? null : timeoutMs;
      const call = { method: 'GET', path, silenceMs, answerMs: timeoutMs, signal };
      return streamOf(transport, call, journal.onBegin);
    },
    events: (query, signal) => {
      const path = `/v1/events?${eventsSearch(query)}`;
      const silenceMs = eventsSilenceMs;
      const call = { method: 'GET', path, silenceMs, answerMs: timeoutMs, signal };
      return readEvents(streamOf(transport, call), transport.endpoint.shown);
    },
    setPolicy: (policy) => json<PolicyBody>('PATCH', '/v1/cluster', policy),
    patchMetadata: (machine, patch) =>
      json<MetadataBody>('PATCH', `/v1/machines/${encodeURIComponent(machine)}/metadata`, patch),
  };
}

async function nullWhenMissing<T>(get: () => Promise<T>): Promise<T | null> {
  try {
    return await get();
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return null;
    throw error;
  }
}

async function* streamOf(
  transport: TransportOptions,
  call: Call,
  onBegin?: () => void,
): AsyncGenerator<Uint8Array> {
  const response = await send(transport, call);
  await throwIfError(transport, response);
  onBegin?.();
  yield* receive(transport, response);
}

async function jsonTextOf(transport: TransportOptions, call: Call): Promise<string> {
  const local = await readLocally(transport, call);
  if (local === null) return textOf(transport, call);
  if (local.status >= 200 && local.status < 300) return local.text;
  throw new ApiError(local.status, readError(local.status, local.text));
}

function textOf(transport: TransportOptions, call: Call): Promise<string> {
  const run = async (): Promise<string> => {
    const pieces: Uint8Array[] = [];
    for await (const piece of streamOf(transport, call)) pieces.push(piece);
    return Buffer.concat(pieces).toString('utf8');
  };
  return transport.agent === null ? run() : transport.agent.inTurn(run);
}

async function* waitLines(
  transport: TransportOptions,
  request: WaitRequest,
  signal: AbortSignal | undefined,
): AsyncGenerator<WaitLine> {
  const call = { method: 'POST', path: '/v1/wait', body: request, silenceMs: waitSilenceMs };
  const decoder = new TextDecoder();
  let rest = '';
  for await (const piece of streamOf(transport, { ...call, signal })) {
    const lines = (rest + decoder.decode(piece, { stream: true })).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      const read = readJson<WaitLine>(transport, line);
      yield read;
      if (read.type === 'end' || read.type === 'error') return;
    }
  }
  throw new UnreachableError(`musterd at ${transport.endpoint.shown} ended the wait early`);
}

async function throwIfError(transport: TransportOptions, response: IncomingMessage): Promise<void> {
  const status = response.statusCode ?? 0;
  if (status >= 200 && status < 300) return;
  const pieces: Uint8Array[] = [];
  for await (const piece of receive(transport, response)) pieces.push(piece);
  throw new ApiError(status, readError(status, Buffer.concat(pieces).toString('utf8')));
}

function journalQuery({ lines, follow, machine, ...texts }: JournalOptions): string {
  const query = new URLSearchParams();
  if (lines !== undefined) query.set('lines', lines === null ? 'all' : String(lines));
  if (follow === true) query.set('follow', 'true');
  for (const [name, text] of Object.entries(texts)) {
    if (typeof text === 'string') query.set(name, text);
  }
  if (machine !== undefined) query.set('machine', machine);
  return query.toString();
}
