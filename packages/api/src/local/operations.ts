import type { ControlContext, LocalEtcdStatusApi } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import type { LocalEtcdReport } from '@muster/core/recovery/notice';
import { signedRestoreNotice } from '@muster/protocol/schemas/store-schemas';
import { addAuditFields } from '../http/audit.ts';
import { readValidJson } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';

const common = {
  roles: ['server'],
  isForRecovery: true,
  isLocal: true,
  errors: ['no-authority'],
} as const;

export const localEtcdStatusOperations = defineOperations({
  '/v1/local/store': {
    GET: {
      ...common,
      summary: 'Returns what this machine knows about its etcd, and its newest notice.',
      handle: async ({ req: { socket }, caller: { certificate } }, context) => {
        const report = await storeOf(context).report();
        // A revoked server still gets the notice. Unaware of the restore, it would lead again.
        const isRevoked = certificate !== null && storeOf(context).isRevoked(certificate);
        if (!isRevoked && socket.remoteAddress !== undefined)
          context.onServerCall?.(socket.remoteAddress);
        return isRevoked ? { ...nothing, isCallerRevoked: true, notice: report.notice } : report;
      },
    },
    PUT: {
      ...common,
      summary: 'Delivers a notice. A wrong signature gives status 400.',
      handle: async (exchange, context) => {
        const { name, certificate } = exchange.caller;
        if (certificate !== null && storeOf(context).isRevoked(certificate)) {
          throw new RequestError('forbidden', `the certificate of ${name} is revoked`);
        }
        const outcome = await storeOf(context).take(
          await readValidJson(exchange, signedRestoreNotice),
        );
        addAuditFields(exchange.req, { outcome });
        return { outcome };
      },
    },
  },
});

const nothing: Omit<LocalEtcdReport, 'notice'> = {
  cluster: null,
  restore: null,
  revision: 0,
  isStoreWorking: false,
  servers: [],
  machines: [],
  health: null,
  data: null,
};

function storeOf({ localStore }: ControlContext): LocalEtcdStatusApi {
  if (localStore !== undefined) return localStore;
  const message = 'this cluster was not made by "musterctl init", so it has no notices';
  throw new RequestError('no-authority', message);
}
