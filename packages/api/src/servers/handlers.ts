import { quorumStatusOf } from '@muster/core/recovery';
import type { EtcdMaintenanceDecision } from '@muster/core/recovery';
import type { EtcdMaintenanceBody } from '@muster/protocol';
import { addAuditFields } from '../http/audit.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import { serversOnlyMessage } from '../http/permission.ts';
import type { HandlersOf } from '../http/router.ts';
import type { etcdServerOperations } from './operations.ts';

export function etcdServerHandlers(context: ApiContext): HandlersOf<typeof etcdServerOperations> {
  const { servers, maintenance } = context;
  const maintainer = (): NonNullable<ApiContext['maintenance']> => {
    if (maintenance !== undefined) return maintenance;
    const why =
      servers?.isManaged === true
        ? serversOnlyMessage
        : 'muster maintains only an etcd that "musterctl init" has made; use etcdctl for your own';
    throw new HttpError(409, 'not-now', why);
  };
  return {
    '/v1/servers': {
      GET: async ({ res }) => {
        const survey = (await servers?.look()) ?? { servers: [] };
        const isManaged = servers?.isManaged ?? false;
        sendJson(res, 200, { isManaged, votes: quorumStatusOf(survey), servers: survey.servers });
      },
    },
    '/v1/servers/maintenance': {
      GET: async ({ res }) => sendJson(res, 200, renderPlan(await maintainer().plan())),
      POST: async ({ req, res }) => {
        const plan = await maintainer().confirm();
        if ('why' in plan)
          throw new HttpError(409, 'not-now', `etcd cannot be maintained now: ${plan.why}`);
        if (plan.type === 'give') addAuditFields(req, { machine: plan.machine, work: plan.work });
        const body = renderPlan(plan.type === 'give' ? { ...plan, type: 'busy' } : plan);
        sendJson(res, body.next === null ? 200 : 202, body);
      },
    },
  };
}

const states = { give: 'due', end: 'due', busy: 'working' } as const;

function renderPlan(plan: EtcdMaintenanceDecision): EtcdMaintenanceBody {
  if (plan.type === 'rest') return { next: null };
  const { machine, work } = plan;
  if ('why' in plan) return { next: { machine, work, state: plan.type, why: plan.why } };
  return { next: { machine, work, state: states[plan.type], why: null } };
}
