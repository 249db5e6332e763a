import { perServer } from '@muster/control/common/context';
import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { collectUsageHistory, localUsageHistory } from '@muster/control/use/collect-history';
import { machinesToPollForUsage } from '@muster/control/use/collect-usage';
import { pollMachines } from '@muster/control/use/poll-machines';
import * as schemas from '@muster/protocol/schemas/history-schemas';
import type { HttpExchange } from '../http/exchange.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { validateQuery } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { machineIdInPath, projectInPath } from '../v1/read-request.ts';

const rounds = perServer(() => new StreamLimit(20, 'requests for the history of machines'));

export const historyOperations = defineOperations({
  '/v1/projects/{project}/use-history': {
    GET: {
      roles: ['reader'],
      deployers: 'project',
      summary: "Returns the last 24 hours of a project's CPU and memory.",
      description: 'All machines are asked now. Each has sampled since its musterd started.',
      errors: ['not-found', 'too-many-streams'],
      handle: (exchange, context) => rounds(context).run(() => projectHistory(exchange, context)),
    },
  },
  '/v1/machines/{id}/use-history': {
    GET: {
      roles: ['reader'],
      summary: "Returns the last 24 hours of a machine's CPU, memory and disks.",
      description: 'Deployers are refused, because the figures include other projects.',
      errors: ['too-many-streams'],
      handle: (exchange, context) => rounds(context).run(() => machineHistory(exchange, context)),
    },
  },
  '/v1/local/use-history': {
    GET: {
      roles: ['server'],
      summary: "Returns this machine's samples of the last 24 hours.",
      query: schemas.localHistoryQuery,
      isLocal: true,
      handle: ({ query }, context) => {
        const { until, project } = validateQuery(schemas.localHistoryQuery, query);
        return localUsageHistory(context, Number(until ?? context.clock.now()), project);
      },
    },
  },
  '/v1/machines/{id}/details': {
    GET: {
      roles: ['reader'],
      summary: 'Asks a machine for its system, its last upgrade, and the backups that it has made.',
      errors: ['too-many-streams'],
      handle: (exchange, context) => rounds(context).run(() => machineDetails(exchange, context)),
    },
  },
  '/v1/local/details': {
    GET: {
      roles: ['server'],
      summary: "Returns this machine's system, its last upgrade, and the backups that it has made.",
      isLocal: true,
      handle: (_, context) => localDetails(context),
    },
  },
});

async function projectHistory(exchange: HttpExchange, context: ControlContext) {
  const project = projectInPath(exchange);
  const snapshot = (await context.units.cluster()).snapshot();
  const absent = machinesToPollForUsage(snapshot, { project }).filter(({ presence }) => !presence);
  // Any machine may have run the project earlier in the day.
  const present = [...snapshot.machines].map(([machine, presence]) => ({ machine, presence }));
  return collectUsageHistory([...present, ...absent], project, context, exchange.signal);
}

async function machineHistory(exchange: HttpExchange, context: ControlContext) {
  if (exchange.caller.role === 'deployer')
    throw new RequestError('forbidden', 'a deployer sees only the history of its project');
  const chosen = await machineInPath(exchange, context);
  return collectUsageHistory([chosen], undefined, context, exchange.signal);
}

async function machineDetails(exchange: HttpExchange, context: ControlContext) {
  const local = () => localDetails(context);
  const question = { path: '/v1/local/details', schema: schemas.localDetailsResponse, local };
  const chosen = await machineInPath(exchange, context);
  const { answers, missing } = await pollMachines([chosen], question, context, exchange.signal);
  const details = answers[0]?.answer ?? null;
  const { project } = exchange.caller;
  if (details === null || project === undefined) return { details, missing };
  const { units } = (await context.units.cluster()).snapshot();
  const backups = details.backups.filter(({ unit }) => units.get(unit)?.project?.name === project);
  return { details: { ...details, backups }, missing };
}

async function localDetails({ readDetails }: ControlContext) {
  return readDetails?.() ?? { system: null, upgradedAt: null, backups: [] };
}

async function machineInPath(exchange: HttpExchange, { units }: ControlContext) {
  const machine = machineIdInPath(exchange);
  return { machine, presence: (await units.cluster()).snapshot().machines.get(machine) };
}
