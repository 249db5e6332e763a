import { NotFoundError } from '@muster/core';
import type { UnitInspector, UnitRegistry } from '@muster/core';
import type { ApiContext } from '../http/context.ts';
import type { HandlersOf } from '../http/router.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { serveLocalUsage, serveMachineUsage } from './machine-usage.ts';
import type { systemdQueryOperations } from './operations.ts';
import { projectScopedContext } from '../http/project-scoped-context.ts';
import { sendStream } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import { proxyToPeer } from '../http/peers.ts';
import { readJournalQuery, validateMachineId, unitNameInPath } from '../v1/read-request.ts';

const maxJournals = 100;

/** The handlers that query a machine's systemd instead of etcd. */
export function systemdQueryHandlers(
  context: ApiContext,
): HandlersOf<typeof systemdQueryOperations> {
  const options = { ...context, journals: new StreamLimit(maxJournals, 'journals') };
  return {
    '/v1/machines/{id}/use': { GET: (exchange) => serveMachineUsage(exchange, context) },
    '/v1/units/{name}/status': { GET: (exchange) => inspectUnit('status', exchange, options) },
    '/v1/units/{name}/journal': { GET: (exchange) => inspectUnit('journal', exchange, options) },
    '/v1/local/units/{name}/status': {
      GET: (exchange) => inspectLocalUnit('status', exchange, options),
    },
    '/v1/local/units/{name}/journal': {
      GET: (exchange) => inspectLocalUnit('journal', exchange, options),
    },
    '/v1/local/use': { GET: (exchange) => serveLocalUsage(exchange, context) },
  };
}

interface InspectOptions extends ApiContext {
  /** Limits how many journals are open, because each of them needs a process. */
  readonly journals: StreamLimit;
}

const text = 'text/plain; charset=utf-8';

/** Answers for a unit of this machine, or forwards the request to the machine that has the unit. */
async function inspectUnit(
  what: 'status' | 'journal',
  exchange: HttpExchange,
  options: InspectOptions,
): Promise<void> {
  const name = unitNameInPath(exchange);
  const query = readJournalQuery(exchange.query);
  const requested = exchange.query.get('machine');
  const machine =
    requested === null ? await findMachine(name, options.units) : validateMachineId(requested);
  if (machine === options.self.machineId) return inspectLocalUnit(what, exchange, options);

  const search = new URLSearchParams(exchange.query);
  search.delete('machine');
  const path = `/v1/local/units/${encodeURIComponent(name)}/${what}?${search.toString()}`;
  const context = projectScopedContext(options, exchange);
  await proxyToPeer(exchange, context, { machine, path, follow: query.follow });
}

/** Answers from the systemd of this machine, also for units that muster does not manage. */
async function inspectLocalUnit(
  what: 'status' | 'journal',
  exchange: HttpExchange,
  options: InspectOptions,
): Promise<void> {
  const { inspector, journals } = projectScopedContext(options, exchange);
  const name = unitNameInPath(exchange);
  const query = readJournalQuery(exchange.query);
  if (what === 'status') {
    const pieces = statusOf(inspector, name);
    return sendStream(exchange, pieces, { status: 200, contentType: text, follow: false });
  }
  await journals.run(() => {
    const pieces = inspector.journal(name, query, exchange.signal);
    return sendStream(exchange, pieces, { status: 200, contentType: text, follow: query.follow });
  });
}

async function* statusOf(inspector: UnitInspector, name: string): AsyncGenerator<Uint8Array> {
  yield Buffer.from(await inspector.status(name));
}

async function findMachine(name: string, registry: UnitRegistry): Promise<string> {
  const [detail, allKept] = await Promise.all([
    registry.detail(name),
    registry.restores.kept([name]),
  ]);
  const kept = allKept.get(name) ?? [];
  if (detail === null && kept.length === 0)
    throw new NotFoundError(`unit "${name}" does not exist`);
  const { assignments = [], states = [] } = detail ?? {};
  // If a copy is kept since a restore, other machines count only if they report the unit.
  const holders =
    kept.length > 0 ? [...kept, ...states] : assignments.filter(({ role }) => role === 'holder');
  const candidates = holders.length > 0 ? holders : [...assignments, ...states];
  const machines = [...new Set(candidates.map(({ machine }) => machine))];
  const [machine] = machines;
  if (machine === undefined) {
    throw new HttpError(409, 'not-placed', `unit "${name}" is not on any machine`);
  }
  if (machines.length === 1) return machine;
  const list = machines.sort().join(', ');
  const message = `unit "${name}" is on ${machines.length} machines, choose one: ${list}`;
  throw new HttpError(409, 'several-machines', message);
}
