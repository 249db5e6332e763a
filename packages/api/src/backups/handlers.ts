import { backupQuery } from '@muster/protocol/schemas/backup-schemas';
import { addAuditFields } from '../http/audit.ts';
import type { ApiContext } from '../http/context.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import type { HandlersOf } from '../http/router.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { BinaryTransfer } from '../http/transfer.ts';
import { validateQuery } from '../v1/check-body.ts';
import type { backupOperations } from './operations.ts';

/** Yields the bytes of a new backup. An error before the first chunk becomes the response. */
export type BackupStreamFactory = (
  files: 'all' | 'available' | 'none',
  signal: AbortSignal,
) => AsyncIterable<Uint8Array>;

/** Limits concurrent backups, because each takes the size of the database on disk. */
const maxBackups = 2;

/** @param source - absent if muster does not run the etcd of this cluster */
export function backupHandlers(
  { clock }: ApiContext,
  source: BackupStreamFactory | undefined,
): HandlersOf<typeof backupOperations> {
  const streams = new StreamLimit(maxBackups, 'backups');
  const sendBackup = async (exchange: HttpExchange): Promise<void> => {
    const { req, res, query, signal } = exchange;
    const { files = 'all' } = validateQuery(backupQuery, query);
    if (source === undefined) {
      const message =
        'muster does not run the etcd of this cluster: save it with "etcdctl snapshot save"';
      throw new HttpError(409, 'own-etcd', message);
    }
    res.setHeader('Cache-Control', 'no-store');
    try {
      await streams.run(() =>
        BinaryTransfer.run(exchange, clock, (transfer) => transfer.send(source(files, signal))),
      );
    } finally {
      // The status is 200 even if the response broke off, so the audit line says whether it did.
      addAuditFields(req, { files, isComplete: res.writableEnded });
    }
  };
  return { '/v1/backup': { GET: sendBackup } };
}
