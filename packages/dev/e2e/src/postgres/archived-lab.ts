import type { PostgresLab } from '@muster/lab/fixtures/postgres';
import { StorageServer } from '../data/storage-server.ts';

export const applyWithArchive = 'musterctl apply --yes --timeout 8m postgres postgres/archive';

/** Starts an S3 server, and names it in the secret pg-archive.env. */
export async function startArchiveStorage(pg: PostgresLab): Promise<StorageServer> {
  const storage = await StorageServer.start(pg.cluster.lab, 's3', { hasTls: true });
  await pg.sh(`echo '${storage.pgbackrestEnv()}' >archive.env
    musterctl credential set pg-archive.env archive.env`);
  return storage;
}

/** Runs the script of pg-archive@.service on the primary, and returns its output even if it fails. */
export async function maintainArchive(pg: PostgresLab, option = ''): Promise<string> {
  const unit = await pg.instanceOn(await pg.primary(), 'pg-db@');
  const job = unit.replace('pg-db', 'pg-archive');
  return pg.sh(
    `musterctl run ${job} -- /srv/pg/env /srv/pg-archive/maintain ${option} 2>&1 || true`,
  );
}
