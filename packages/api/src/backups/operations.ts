import { perServer } from '@muster/control/common/context';
import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { backupQuery } from '@muster/protocol/schemas/backup-schemas';
import { addAuditFields } from '../http/audit.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { BinaryTransfer } from '../http/transfer.ts';
import { validateQuery } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';

/** Limits concurrent backups, because each takes the size of the database on disk. */
const streams = perServer(() => new StreamLimit(2, 'backups'));

export const backupOperations = defineOperations({
  '/v1/backup': {
    GET: {
      isAudited: true,
      summary: 'Downloads a backup of the cluster.',
      description:
        '**The backup is not encrypted, and contains the CA keys and all secrets.** The audit log records who asked, and whether the response `isComplete`. A worker refuses, and names the servers. A server sends two backups at a time. It sends `102 Processing` every 2 s until the response begins, cuts the connection after a later failure, and drops a client that reads nothing for 60 s. A backup needs no majority; `manifest.json` then has `lacksMajority`. If musterd has not read etcd since it started, it knows no revocations, and serves backups only on its socket.',
      query: backupQuery,
      errors: ['own-etcd', 'too-many-streams', 'tree-missing'],
      handle: sendBackup,
    },
  },
});

async function sendBackup(exchange: HttpExchange, context: ControlContext): Promise<void> {
  const { req, res, query, signal } = exchange;
  const { clock, backups: source } = context;
  const { files = 'all' } = validateQuery(backupQuery, query);
  if (source === undefined) {
    const message =
      'muster does not run the etcd of this cluster: save it with "etcdctl snapshot save"';
    throw new RequestError('own-etcd', message);
  }
  res.setHeader('Cache-Control', 'no-store');
  try {
    await streams(context).run(() =>
      BinaryTransfer.run(exchange, clock, (transfer) => transfer.send(source(files, signal))),
    );
  } finally {
    // The status is 200 even if the response broke off, so the audit line says whether it did.
    addAuditFields(req, { files, isComplete: res.writableEnded });
  }
}
