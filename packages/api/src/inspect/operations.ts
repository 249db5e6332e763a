import * as Type from '@sinclair/typebox';
import { assertLogsCover } from '@muster/control/access/log-readers';
import { perServer } from '@muster/control/common/context';
import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { NotFoundError } from '@muster/core/runtime/errors';
import { unitStatusQuery, journalQuery } from '@muster/protocol/schemas/queries';
import { sendStream } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { projectScopedContext } from '../http/project-scoped-context.ts';
import { proxyToPeer } from '../http/proxy-to-peer.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { defineOperations } from '../v1/define-operations.ts';
import {
  machineIdInPath,
  readJournalQuery,
  unitNameInPath,
  validateMachineId,
} from '../v1/read-request.ts';
import { serveLocalUsage } from './machine-usage.ts';

/** Limits how many journals are open, because each of them needs a process. */
const journals = perServer(() => new StreamLimit(100, 'journals'));

const remote = ['machine-absent', 'machine-unreachable', 'systemd-unavailable'] as const;
const inspection = { errors: ['systemd-unavailable', 'systemd-refused'] } as const;
const remoteInspection = {
  errors: [...inspection.errors, ...remote, 'not-found', 'not-placed', 'several-machines'],
} as const;

export const systemdQueryOperations = defineOperations({
  '/v1/machines/{id}/use': {
    GET: {
      roles: ['reader'],
      summary: "Returns the total resource usage of a machine's units.",
      errors: remote,
      handle: async (exchange, context) => {
        const machine = machineIdInPath(exchange);
        if (machine === context.self.machineId) return serveLocalUsage(exchange, context);
        return proxyToPeer(exchange, context, { machine, path: '/v1/local/use' });
      },
    },
  },
  '/v1/units/{name}/status': {
    GET: {
      ...remoteInspection,
      deployers: 'copy',
      summary: "Returns the output of `systemctl status` on the unit's machine.",
      query: unitStatusQuery,
      handle: (exchange, context) => inspectUnit('status', exchange, context),
    },
  },
  '/v1/units/{name}/journal': {
    GET: {
      ...remoteInspection,
      deployers: 'copy',
      allowsLogReaders: true,
      summary: 'Returns the journal of a unit on one machine, oldest entry first.',
      query: Type.Object({ ...unitStatusQuery.properties, ...journalQuery.properties }),
      errors: [...remoteInspection.errors, 'too-many-streams'],
      handle: (exchange, context) => inspectUnit('journal', exchange, context),
    },
  },
  '/v1/local/units/{name}/status': {
    GET: {
      roles: ['server'],
      ...inspection,
      summary: 'Returns the status of a unit on this machine.',
      isLocal: true,
      handle: (exchange, context) => inspectLocalUnit('status', exchange, context),
    },
  },
  '/v1/local/units/{name}/journal': {
    GET: {
      roles: ['server'],
      ...inspection,
      summary: 'Returns the journal of a unit on this machine.',
      query: journalQuery,
      isLocal: true,
      errors: [...inspection.errors, 'too-many-streams'],
      handle: (exchange, context) => inspectLocalUnit('journal', exchange, context),
    },
  },
  '/v1/local/use': {
    GET: {
      roles: ['server'],
      summary: "Returns the total resource usage of this machine's units.",
      isLocal: true,
      errors: ['systemd-unavailable'],
      handle: serveLocalUsage,
    },
  },
});

/** Answers for a unit of this machine, or forwards the request to the machine that has the unit. */
async function inspectUnit(
  what: 'status' | 'journal',
  exchange: HttpExchange,
  context: ControlContext,
): Promise<void> {
  const name = unitNameInPath(exchange);
  const query = readJournalQuery(exchange.query);
  const requested = exchange.query.get('machine');
  const machine =
    requested === null ? await findMachine(name, context.units) : validateMachineId(requested);
  const { logs } = exchange.caller;
  if (logs !== undefined)
    assertLogsCover((await context.units.cluster()).snapshot(), logs, { unit: name, machine });
  if (machine === context.self.machineId) return inspectLocalUnit(what, exchange, context);

  const search = new URLSearchParams(exchange.query);
  search.delete('machine');
  const path = `/v1/local/units/${encodeURIComponent(name)}/${what}?${search.toString()}`;
  const scoped = projectScopedContext(context, exchange);
  await proxyToPeer(exchange, scoped, { machine, path, follow: query.follow });
}

/** Answers from the systemd of this machine, also for units that muster does not manage. */
async function inspectLocalUnit(
  what: 'status' | 'journal',
  exchange: HttpExchange,
  context: ControlContext,
): Promise<void> {
  const { inspector } = projectScopedContext(context, exchange);
  const name = unitNameInPath(exchange);
  const query = readJournalQuery(exchange.query);
  const head = { status: 200, contentType: 'text/plain; charset=utf-8' };
  if (what === 'status') {
    const pieces = [Buffer.from(await inspector.status(name))];
    return sendStream(exchange, pieces, { ...head, follow: false });
  }
  await journals(context).run(() => {
    const pieces = inspector.journal(name, query, exchange.signal);
    return sendStream(exchange, pieces, { ...head, follow: query.follow });
  });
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
    throw new RequestError('not-placed', `unit "${name}" is not on any machine`);
  }
  if (machines.length === 1) return machine;
  const list = machines.sort().join(', ');
  const message = `unit "${name}" is on ${machines.length} machines, choose one: ${list}`;
  throw new RequestError('several-machines', message);
}
