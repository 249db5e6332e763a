// lab: 90 s, busy
// needs: root:ha
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { PostgresLab, postgresExample } from '@muster/lab/fixtures/postgres';
import { Lab, longLease } from '@muster/lab/lab';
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
