import { serversOnlyMessage } from '@muster/control/common/cluster-access';
import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { quorumStatusOf } from '@muster/core/recovery/servers';
import type { EtcdMaintenanceDecision } from '@muster/core/status/maintenance-turn';
import type { EtcdMaintenanceBody } from '@muster/protocol/bodies';
import { addAuditFields } from '../http/audit.ts';
import { sendJson } from '../http/exchange.ts';
import { defineOperations } from '../v1/define-operations.ts';

export const etcdServerOperations = defineOperations({
  '/v1/servers': {
    GET: {
      roles: ['reader'],
      worksWithoutStore: true,
      summary: 'Lists the servers and their etcd members. It works without a majority.',
      description:
        'Each member is asked now, so the request takes 2 to 4 s if one is silent. If musterd has not read etcd since it started, it knows no revocations, and accepts every unexpired certificate of the cluster. A server checks its own `health` every 10 s, and stores a new report when a state changes, or a size changes by a tenth and by 4 MiB. While etcd accepts no writes, the servers ask each other for their reports.',
      handle: async (_, { servers }) => {
        const survey = (await servers?.look()) ?? { servers: [] };
        const isManaged = servers?.isManaged ?? false;
        return { isManaged, votes: quorumStatusOf(survey), servers: survey.servers };
      },
    },
  },
  '/v1/servers/maintenance': {
    GET: {
      roles: ['reader'],
      summary: 'Returns the current or next restart or defragmentation of etcd.',
      description: 'The status is 409 on a worker, and with an external etcd.',
      errors: ['not-now'],
      handle: async (_, context) => renderPlan(await maintainerOf(context).plan()),
    },
    POST: {
      summary:
        'Starts the next maintenance of etcd (202), even if that stops units with `OnPartition=stop`.',
      description:
        'The status is 200 if nothing is due, and 409 if the work is blocked, on a worker, and with an external etcd.',
      errors: ['not-now', 'store-full'],
      handle: async ({ req, res }, context) => {
        const plan = await maintainerOf(context).confirm();
        if ('why' in plan)
          throw new RequestError('not-now', `etcd cannot be maintained now: ${plan.why}`);
        if (plan.type === 'give') addAuditFields(req, { machine: plan.machine, work: plan.work });
        const body = renderPlan(plan.type === 'give' ? { ...plan, type: 'busy' } : plan);
        return sendJson(res, body.next === null ? 200 : 202, body);
      },
    },
  },
});

const states = { give: 'due', end: 'due', busy: 'working' } as const;

function renderPlan(plan: EtcdMaintenanceDecision): EtcdMaintenanceBody {
  if (plan.type === 'rest') return { next: null };
  const { machine, work } = plan;
  if ('why' in plan) return { next: { machine, work, state: plan.type, why: plan.why } };
  return { next: { machine, work, state: states[plan.type], why: null } };
}

function maintainerOf({ servers, maintenance }: ControlContext) {
  if (maintenance !== undefined) return maintenance;
  const why =
    servers?.isManaged === true
      ? serversOnlyMessage
      : 'muster maintains only an etcd that "musterctl init" has made; use etcdctl for your own';
  throw new RequestError('not-now', why);
}
