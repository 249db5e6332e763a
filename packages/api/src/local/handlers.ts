import type {
  RestoreNoticeOutcome,
  SignedRestoreNotice,
  LocalEtcdReport,
} from '@muster/core/recovery';
import { signedRestoreNotice } from '@muster/protocol/schemas/store-schemas';
import { addAuditFields } from '../http/audit.ts';
import type { ClientCertificate } from '../http/caller.ts';
import { sendJson } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import type { HandlersOf } from '../http/router.ts';
import { readValidJson } from '../v1/check-body.ts';
import type { localEtcdStatusOperations } from './operations.ts';

/** Reports this machine's view of the store, and accepts restore notices. It needs no etcd. */
export interface LocalEtcdStatusApi {
  report(): Promise<LocalEtcdReport>;
  /** @throws {InvalidInputError} if the signature is wrong */
  take(notice: SignedRestoreNotice): Promise<RestoreNoticeOutcome>;
  /** Whether this machine has heard that the certificate is revoked. */
  isRevoked(certificate: Pick<ClientCertificate, 'name' | 'generation' | 'expiresAt'>): boolean;
}

/** @param local - absent if the cluster was set up by hand */
export function localEtcdStatusHandlers(
  local?: LocalEtcdStatusApi,
  onServerCall?: (address: string) => void,
): HandlersOf<typeof localEtcdStatusOperations> {
  const store = (): LocalEtcdStatusApi => {
    if (local !== undefined) return local;
    const message = 'this cluster was not made by "musterctl init", so it has no notices';
    throw new HttpError(409, 'no-authority', message);
  };
  return {
    '/v1/local/store': {
      GET: async ({ req: { socket }, res, caller: { certificate } }) => {
        const report = await store().report();
        // A revoked server still gets the notice. Unaware of the restore, it would lead again.
        const isRevoked = certificate !== null && store().isRevoked(certificate);
        if (!isRevoked && socket.remoteAddress !== undefined) onServerCall?.(socket.remoteAddress);
        sendJson(res, 200, isRevoked ? { ...nothing, notice: report.notice } : report);
      },
      PUT: async (exchange) => {
        const { name, certificate } = exchange.caller;
        if (certificate !== null && store().isRevoked(certificate)) {
          throw new HttpError(403, 'forbidden', `the certificate of ${name} is revoked`);
        }
        const outcome = await store().take(await readValidJson(exchange, signedRestoreNotice));
        addAuditFields(exchange.req, { outcome });
        sendJson(exchange.res, 200, { outcome });
      },
    },
  };
}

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
