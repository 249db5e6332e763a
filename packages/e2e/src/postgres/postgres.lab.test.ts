// lab: 90 s, busy
// needs: root:ha
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { PostgresLab, postgresExample } from '@muster/lab/fixtures/postgres';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

// `npm run test:recipes` tries the failures and the administration of units/postgres.

jest.setTimeout(400_000);

const lab = new Lab();
const test = sequenceIn(lab);
let pg: PostgresLab;

afterAll(() => lab.down());

test('three commands give an application a replicated database', async () => {
  pg = await PostgresLab.up(lab, 3, longLease);
  await pg.untilHealthy();
  expect(await pg.sh(`${postgresExample}/create-certificate`)).toContain('is set already');
});

test('a login needs TLS, and the superuser needs the certificate', async () => {
  const said = await pg.sh(`musterctl run --machine ${pg.cluster.at(1).name} writer -- sh -c '
    psql -Atc "SELECT current_user"; PGSSLMODE=disable psql -l; psql -U postgres -l; true' 2>&1`);
  expect(said).toMatch(/^shop$.*no encryption.*requires a valid client certificate/ms);
});

test('the primary hands over before it stops, and no confirmed write is lost [nightly]', async () => {
  const old = await pg.primary();
  const unit = await pg.instanceOn(old, 'pg-db@');
  await pg.sh(`musterctl restart ${unit}`);
  expect(await lab.sh(old, `journalctl -u ${unit}`)).toContain('Successfully switched over');
  await pg.untilWritten();
  await pg.untilHealthy();
  expect(await pg.primary()).not.toBe(old);
  expect((await pg.audit()).lost).toEqual([]);
});

test('a cluster of the older example fails over to a lagging replica [nightly]', async () => {
  const patronictl = (args: string) =>
    pg.sh(
      `musterctl run --machine ${pg.cluster.at(pg.via).name} pg-db@ -- /srv/pg/env patronictl ${args}`,
    );
  const old = await pg.primary();
  const replicas = [1, 2, 3].filter((machine) => machine !== old);
  pg.via = (old % 3) + 1;
  // Without the timeout, a blocked replica stays the synchronous one however long this test takes.
  await patronictl(
    'edit-config --force --set maximum_lag_on_failover=null --pg wal_sender_timeout=0',
  );
  expect(await patronictl('show-config')).not.toContain('maximum_lag_on_failover');
  await pg.sh(`musterctl restart ${await pg.instanceOn(pg.via, 'pg-db@')}`);
  await untilText(() => patronictl('show-config'), /maximum_lag_on_failover/);
  await pg.untilHealthy();

  const chain =
    'chain out { type filter hook output priority 0; oifname != lo tcp dport 8432 drop; }';
  for (const machine of replicas) await lab.sh(machine, `nft 'table inet test { ${chain}; }'`);
  pg.via = old;
  await pg.sql(
    'SET synchronous_commit = local; CREATE TABLE bulk AS SELECT generate_series(1, 500000)',
  );
  await untilText(() => patronictl('list -f json'), /Lag[^:]*": [1-9]\d/);
  await lab.kill(old);
  for (const machine of replicas) await lab.sh(machine, 'nft delete table inet test');
  pg.via = (old % 3) + 1;
  await pg.untilWritten();
  await lab.boot(old);
  expect((await pg.audit()).lost).toEqual([]);
});
