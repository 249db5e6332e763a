import type { IncomingMessage, ServerResponse } from 'node:http';
import { retryOnConflict, viewCatchUpTimeoutMs } from '@muster/control/common/retry';
import {
  protectBundlesFromGc,
  unitFilesOfWrites,
  withBundleGcGuard,
} from '@muster/control/files/check-texts';
import { metadataAfterPatch, writeMetadata } from '@muster/control/machines/write-metadata';
import { deriveCurrentState, unitWithCopiesOfDetail } from '@muster/control/render/current-state';
import { writeUnitsClaimingDomains } from '@muster/control/routes/claim-hosts';
import { assertNewFilesWork } from '@muster/control/units/check-in-cluster';
import { destroyUnits } from '@muster/control/units/destroy-units';
import type { LiveStateOptions } from '@muster/control/units/live-states';
import { noPlacements, readPlacements } from '@muster/control/units/unit-placements';
import { readStoredUnits } from '@muster/control/units/write-units';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { StoredUnitDetail } from '@muster/core/interfaces/unit-registry';
import type { Revision } from '@muster/core/model/unit';
import type { Clock } from '@muster/core/runtime/clock';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { checkUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import { quoted } from '@muster/protocol/schemas/quoted';
import { requestOrigin } from '../http/caller.ts';
import { FleetError } from '../http/errors.ts';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { parseJson, readBody } from '../http/request-body.ts';
import { decideFleetMetadataPatch } from './decide-metadata.ts';
import { decideFleetPut, validateFleetPut } from './decide-put.ts';
import { fleetDiscoveryDocument } from './discovery.ts';
import { undecodableBodyError } from './errors.ts';
import { FleetPagingCache } from './listing-cache.ts';
import type { FleetListing } from './listing-cache.ts';
import { decodePageToken, encodePageToken } from './page-token.ts';
import { selectPage } from './pages.ts';
import type { ParsedFleetPath } from './paths.ts';
import { parseFleetMetadataOps, parseFleetPutBody } from './read-body.ts';
import { doesWriteStopUnit } from './restart-workaround.ts';
import {
  fleetMachineRows,
  fleetStateRows,
  fleetUnitRow,
  fleetUnitRows,
  renderFleetStateOf,
} from './rows.ts';
import type { FleetListRow } from './rows.ts';
import { FleetStopTracker } from './stop-tracker.ts';

export interface FleetApiOptions extends LiveStateOptions {
  readonly self: { readonly machineId: string; readonly hostname: string };
  readonly clock: Clock;
  /** Number of rows on a page of a list, 1 to 65,535. */
  readonly tokenLimit: number;
  /** Aborts when the server closes. */
  readonly signal: AbortSignal;
}

interface ListingKind {
  readonly field: 'units' | 'states' | 'machines';
  /** Identifies the listing and its filters. A page token is valid only for the same listing. */
  readonly what: string;
  readonly rows: (snapshot: ClusterSnapshot) => readonly FleetListRow[];
}

/** A unit file has at most 512 KiB, but in JSON each line repeats the section's name. */
const maxBodyBytes = 8 * 1024 * 1024;

/**
 * Version 1 of fleet's HTTP API, for unmodified clients of fleet. It shows the same cluster as
 * `/v1`. The content of a unit is a list of options here.
 *
 * A list is never older than any earlier response of this server. So a client that changes a unit
 * finds the change in the next list.
 */
export class FleetApi {
  readonly #options: FleetApiOptions;
  readonly #listings: FleetPagingCache;
  readonly #lowered: FleetStopTracker;
  #tokenLimit: number;
  /** The highest revision that a response has shown. */
  #latestRevision: Revision = 0;

  constructor(options: FleetApiOptions) {
    this.#tokenLimit = checkedLimit(options.tokenLimit);
    this.#options = options;
    this.#listings = new FleetPagingCache(options);
    this.#lowered = new FleetStopTracker(options.clock);
  }

  /** Changes the number of rows on a page. @throws {InvalidInputError} when it is out of range */
  setTokenLimit(limit: number): void {
    this.#tokenLimit = checkedLimit(limit);
  }

  /**
   * Answers a request.
   * @throws {FleetError} when the request is refused
   * @throws {StoreUnavailableError} on every path, when etcd does not answer
   * @throws {StoreUntrustedError} on every path, when etcd was wiped or replaced
   */
  async answer(target: ParsedFleetPath, exchange: HttpExchange): Promise<void> {
    const { units, self } = this.#options;
    // fleet reports an outage of etcd on every path. Any read shows whether there is one.
    await units.machine(self.machineId);
    switch (target.type) {
      case 'prefix':
        throw new FleetError(405, '');
      case 'nothing':
        throw new FleetError(404, '');
      case 'malformed':
        throw new FleetError(400, target.why);
      case 'moved':
        return sendMoved(target.to, exchange);
      case 'discovery':
        onlyGet(exchange, 400, 'only HTTP GET supported against this resource');
        return void sendJson(exchange.res, 200, fleetDiscoveryDocument);
      case 'machines':
        return this.#machines(exchange);
      case 'units':
        onlyGet(exchange);
        return this.#list(exchange, { field: 'units', what: 'units', rows: fleetUnitRows });
      case 'unit':
        return this.#unit(exchange, target.name);
      case 'states':
        onlyGet(exchange);
        return this.#list(exchange, listingOfStates(exchange.query));
      case 'state':
        onlyGet(exchange);
        return this.#state(exchange, target.name);
    }
  }

  async #machines(exchange: HttpExchange): Promise<void> {
    const { method } = exchange.req;
    if (method === 'PATCH') return this.#patchMachines(exchange);
    if (method !== 'GET') throw notAllowed(['GET', 'PATCH']);
    return this.#list(exchange, { field: 'machines', what: 'machines', rows: fleetMachineRows });
  }

  async #unit(exchange: HttpExchange, name: string): Promise<void> {
    const { method } = exchange.req;
    if (method === 'GET') return this.#getUnit(exchange, name);
    if (method === 'PUT') return this.#putUnit(exchange, name);
    if (method === 'DELETE') return this.#deleteUnit(exchange, name);
    throw notAllowed(['GET', 'PUT', 'DELETE']);
  }

  async #list({ res, query }: HttpExchange, { field, what, rows }: ListingKind): Promise<void> {
    const tokenLimit = this.#tokenLimit;
    const tokens = query.getAll('nextPageToken');
    const token = tokens.length === 0 ? null : decodePageToken(tokens, tokenLimit);
    const from = token?.continued ?? null;
    const cached = from === null ? null : this.#listings.find(from.listing, what);
    const listing = cached ?? (await this.#listNow({ what, rows }, from?.revision ?? 0));
    const page = selectPage(listing.rows, token, tokenLimit);
    const body = page.rows.length === 0 ? {} : { [field]: page.rows.map((row) => row.render()) };
    const id = from !== null && cached !== null ? from.listing : null;
    if (page.next === null) {
      if (id !== null) this.#listings.remove(id);
      return void sendJson(res, 200, body);
    }
    const { revision } = listing;
    const nextPageToken = encodePageToken({
      limit: tokenLimit,
      page: (token?.page ?? 1) + 1,
      continued: { listing: id ?? this.#listings.add(listing), revision, after: page.next },
    });
    sendJson(res, 200, { nextPageToken, ...body });
  }

  async #listNow(
    { what, rows }: Pick<ListingKind, 'what' | 'rows'>,
    atLeast: Revision,
  ): Promise<FleetListing> {
    const view = await this.#options.units.cluster();
    const known = Math.max(atLeast, this.#latestRevision);
    const snapshot =
      known === 0 ? view.snapshot() : await view.atLeast(known, viewCatchUpTimeoutMs);
    const { revision } = snapshot;
    return this.#listings.findAt(what, revision) ?? { what, revision, rows: rows(snapshot) };
  }

  async #getUnit({ res }: HttpExchange, name: string): Promise<void> {
    const detail = await this.#detail(name);
    if (detail === null) throw noSuchUnit();
    const records = unitWithCopiesOfDetail(detail);
    const row = fleetUnitRow(records, detail.file);
    const { currentState, ...unit } = row.render();
    // A global unit has one state on each machine, so none is shown.
    if (row.isGlobal) return void sendJson(res, 200, unit);
    const isDone = deriveCurrentState(records) === 'loaded';
    const { modRevision } = detail.unit;
    const shown = this.#lowered.show(name, { modRevision, currentState, isDone });
    sendJson(res, 200, shown === null ? unit : { currentState: shown, ...unit });
  }

  /** Sends an empty object where a unit has no state. Clients do not expect a 404 here. */
  async #state({ res }: HttpExchange, name: string): Promise<void> {
    const detail = await this.#detail(name);
    sendJson(res, 200, (detail && renderFleetStateOf(detail)) ?? {});
  }

  async #putUnit(exchange: HttpExchange, name: string): Promise<void> {
    const { req, res } = exchange;
    checkContentType(req);
    const put = validateFleetPut(name, parseFleetPutBody(await decodeBody(exchange)));
    const { units, self, clock } = this.#options;
    const origin = requestOrigin(req, self.hostname, clock.now());
    const status = await retryOnConflict(async () => {
      const template = templateOrName(name);
      const { stored, changes } = await readStoredUnits(units, [{ name, template }]);
      const current = stored.get(name) ?? null;
      if (current !== null) this.#recordRevision(current.unit.modRevision);
      const isStart = put.desiredState === 'launched' && current?.unit.desiredState === 'launched';
      const placements = isStart
        ? await readPlacements(units, [current.unit], this.#options)
        : null;
      const decision = decideFleetPut(put, {
        current,
        templateProject: stored.get(template)?.unit.project,
        placements: placements?.get(name) ?? noPlacements,
        changes,
        origin,
      });
      if (decision.write === null) return decision.status;
      const isNew = decision.write.set?.hash !== current?.unit.hash;
      const writes = [isNew ? withBundleGcGuard(decision.write) : decision.write];
      if (isNew) await assertNewFilesWork(units, writes);
      if (isNew) await protectBundlesFromGc(units, unitFilesOfWrites(writes));
      const isChecked = isNew || (put.desiredState === 'launched' && !isStart);
      const [outcome] = await writeUnitsClaimingDomains(units, writes, isChecked ? writes : []);
      if (outcome?.type !== 'written') return null;
      if (doesWriteStopUnit(current?.unit ?? null, decision.write)) {
        this.#lowered.record(name, outcome.revision);
      }
      this.#recordRevision(outcome.revision);
      return decision.status;
    });
    if (status === null) throw busy(name);
    sendNothing(res, status);
  }

  async #deleteUnit({ req, res }: HttpExchange, name: string): Promise<void> {
    if (checkUnitName(name) !== null) throw noSuchUnit();
    const { units, self, clock } = this.#options;
    const origin = requestOrigin(req, self.hostname, clock.now());
    const [result] = await destroyUnits(units, [name], origin);
    if (result === undefined || result.result === 'absent') throw noSuchUnit();
    if (result.result === 'conflict') throw busy(name);
    this.#recordRevision(result.revision);
    sendNothing(res, 204);
  }

  async #patchMachines(exchange: HttpExchange): Promise<void> {
    const { req, res, signal } = exchange;
    const { units, clock, self } = this.#options;
    const patches = decideFleetMetadataPatch(parseFleetMetadataOps(await decodeBody(exchange)));
    const snapshot = (await units.cluster()).snapshot();
    // Check all sizes first, so that a request that fails changes no machine.
    for (const [machine, patch] of patches) metadataAfterPatch(snapshot, machine, patch);
    const origin = requestOrigin(req, self.hostname, clock.now());
    for (const [machine, patch] of patches) {
      const { revision } = await writeMetadata({ units, clock, origin, signal }, machine, patch);
      this.#recordRevision(revision);
    }
    sendNothing(res, 204, { 'Content-Type': 'application/json' });
  }

  async #detail(name: string): Promise<StoredUnitDetail | null> {
    if (checkUnitName(name) !== null) return null;
    const detail = await this.#options.units.detail(name);
    const records = detail === null ? [] : [detail.unit, ...detail.assignments, ...detail.states];
    for (const { modRevision } of records) this.#recordRevision(modRevision);
    return detail;
  }

  #recordRevision(revision: Revision): void {
    this.#latestRevision = Math.max(this.#latestRevision, revision);
  }
}

function listingOfStates(query: URLSearchParams): ListingKind {
  const unit = query.get('unitName') || null;
  const machine = query.get('machineID') || null;
  return {
    field: 'states',
    what: JSON.stringify(['states', unit, machine]),
    rows: (snapshot) => fleetStateRows(snapshot, { unit, machine }),
  };
}

function onlyGet(
  { req }: HttpExchange,
  status = 405,
  message = 'only GET supported against this resource',
): void {
  if (req.method !== 'GET') throw new FleetError(status, message, { Allow: 'GET' });
}

function notAllowed(methods: readonly string[]): Error {
  const names = `${methods.slice(0, -1).join(', ')} and ${methods.at(-1)}`;
  const Allow = methods.join(', ');
  return new FleetError(405, `only ${names} supported against this resource`, { Allow });
}

function noSuchUnit(): Error {
  return new FleetError(404, 'unit does not exist');
}

function busy(name: string): Error {
  return new FleetError(409, `unit ${quoted(name)} is being changed by others, try again`);
}

/** Accepts only a single `Content-Type`, which must be JSON. Its parameters are ignored. */
function checkContentType(req: IncomingMessage): void {
  const types = req.headersDistinct['content-type'] ?? [];
  const [type = ''] = types;
  if (types.length !== 1) throw new FleetError(415, `expected 1 Content-Type, got ${types.length}`);
  if (!/^\s*application\/json\s*(?:;|$)/i.test(type)) {
    throw new FleetError(415, 'only acceptable Content-Type is application/json');
  }
}

async function decodeBody(exchange: HttpExchange): Promise<unknown> {
  const bytes = await readBody(exchange, maxBodyBytes);
  const json = parseJson(bytes);
  if (json.type === 'parsed') return json.value;
  throw undecodableBodyError(bytes.length === 0 ? 'EOF' : json.why);
}

function sendMoved(to: string, { res, query }: HttpExchange): void {
  const search = query.toString();
  sendNothing(res, 301, { Location: search === '' ? to : `${to}?${search}` });
}

function sendNothing(
  res: ServerResponse,
  status: number,
  headers: Readonly<Record<string, string>> = {},
): void {
  const length = status === 204 ? {} : { 'Content-Length': '0' };
  res.writeHead(status, { ...headers, ...length });
  res.end();
}

function checkedLimit(limit: number): number {
  if (Number.isInteger(limit) && limit >= 1 && limit <= 65_535) return limit;
  throw new InvalidInputError(
    `the token limit must be a whole number from 1 to 65535, not ${limit}`,
  );
}
