// lab: 400 s, busy
// needs: root:ha rclone commit:58d4c967
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { PostgresLab } from '@muster/lab/fixtures/postgres';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import { sh } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import type { StorageServer } from '../data/storage-server.ts';
import { applyWithArchive, maintainArchive, startArchiveStorage } from './archived-lab.ts';

jest.setTimeout(900_000);

const lab = new Lab();
const test = sequenceIn(lab);
let pg: PostgresLab;
let storage: StorageServer;

beforeAll(async () => {
  pg = await PostgresLab.boot(lab, 3, longLease);
  storage = await startArchiveStorage(pg);
});
afterAll(async () => {
  await lab.down();
  await storage.close();
});

test('the example of 0.4.0 keeps its data and logins, and gains a URL and the archive', async () => {
  const files = await sh('git archive --format=tgz 58d4c967:units postgres | base64');
  await pg.sh(`echo '${files}' | base64 -d | tar -xz
    postgres/create-certificate
    musterctl apply --yes --timeout 8m postgres`);
  await pg.startDirectClient('postgres');
  await pg.sh(`musterctl new postgres --update
    sed -i 's/# shared_buffers: 1GB/shared_buffers: 40MB/' postgres/settings.yaml
    ${applyWithArchive}`);
  await pg.untilWritten();
  expect(await pg.sql('SHOW shared_buffers')).toBe('40MB');
  await pg.startUrlClients(['node']);
  expect(await maintainArchive(pg)).toContain('is up to date');
  await pg.untilWritten(Date.now(), pg.cluster.at(1).name);
  expect((await pg.audit()).lost).toEqual([]);
});

test('the proxy admits a public address only if that is its own machine', async () => {
  const connectFrom = (machine: number) =>
    lab.sh(
      machine,
      `. /run/credstore/shop-env; psql "$DATABASE_URL&host=192.0.2.1" -Atc 'SELECT user' 2>&1 || true`,
    );
  const device = `$(ip -o address show scope global | awk '{ print $2; exit }')`;
  for (const machine of [1, 2])
    await lab.sh(machine, `ip address add 192.0.2.${machine}/24 dev ${device}`);
  const [own, other] = [await connectFrom(1), await connectFrom(2)];
  for (const machine of [1, 2])
    await lab.sh(machine, `ip address del 192.0.2.${machine}/24 dev ${device}`);
  expect(own).toBe('shop');
  expect(other).toMatch(/closed the connection|reset by peer/);
});

test('set-url changes the password, but not the URL of another database', async () => {
  const old = await pg.sh('. /run/credstore/shop-env; echo "$DATABASE_URL"');
  await pg.sh('musterctl stop writer; postgres/set-url shop');
  await pg.untilWritten();
  expect(await pg.sh(`! psql ${old} -l 2>&1`)).toContain('authentication failed');
  await pg.sh('musterctl env set wiki DATABASE_URL=postgres:///other');
  expect(await pg.sh('! postgres/set-url wiki 2>&1')).toContain('--force replaces it');
});

test('an application moves here from its single database, as the guide says', async () => {
  await pg.sh(`mkdir blog; cd blog
    echo 'require("http").createServer((_, r) => r.end()).listen(process.env.PORT)' >server.js
    musterctl new node --no-build --with postgres --migrate true
    sed -i '/^Route\\|^Strategy/d' units/blog-web@.service
    musterctl apply --yes units
    musterctl run blog-db -- /srv/blog-postgres psql -c 'CREATE TABLE posts (id serial); INSERT INTO posts DEFAULT VALUES'`);
  const guide = await sh('cat docs/guides/postgresql.md');
  const [, commands = 'false'] =
    /## Move from the single database.*?```sh\n(.*?)```/s.exec(guide) ?? [];
  await pg.sh(commands.replace('musterctl apply', '$& --yes'));
  const insert = 'INSERT INTO posts DEFAULT VALUES RETURNING id, inet_server_port()';
  expect(
    await pg.sh(`musterctl run blog-web@1 -- sh -c 'psql "$DATABASE_URL" -Atqc "${insert}"'`),
  ).toBe('2|8432');
  expect(await pg.sh('musterctl list-units blog-web@1 blog-web@2')).toMatch(/running.*running/s);
  await pg.sh('musterctl destroy --yes --project blog');
});

test('in a rolling reboot the primary hands over, so writes do not wait for its lease', async () => {
  await pg.untilHealthy();
  const bootIds = () =>
    Promise.all([1, 2, 3].map((each) => lab.sh(each, 'cat /proc/sys/kernel/random/boot_id')));
  const [before, began] = [await bootIds(), Date.now()];
  await pg.sh(
    `musterctl reboot --yes --no-block ${[1, 2, 3].map((each) => pg.cluster.at(each).name).join(' ')}`,
  );
  await untilText(
    async () => (await bootIds()).filter((id) => before.includes(id)).join(),
    '',
    800_000,
  );
  await pg.cluster.settled();
  await pg.untilReplicated();
  await pg.untilWritten();
  const pauseMs = await pg.longestPause(began);
  process.stderr.write(`rolling reboot: at most ${pauseMs} ms without writes\n`);
  expect(pauseMs).toBeLessThan(18_000);
  expect((await pg.audit()).lost).toEqual([]);
});

test('a cluster of the older example fails over to a lagging replica', async () => {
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
