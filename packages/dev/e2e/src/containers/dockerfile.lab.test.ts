// lab: 80 s
// needs: catatonit root:ha
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { copyFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

jest.setTimeout(600_000);

// These images are built where musterctl runs. image-builds.lab.test.ts has those of a machine.

const proxy = resolve(import.meta.dirname, '../../../../../units/proxy');
const lab = new Lab(testLabName('dkf'));
const test = sequenceIn(lab);

/** The page shows the migrations that had run when its server started. */
const files = {
  '/root/shop/Dockerfile': `FROM registry.test/base:1
WORKDIR /app
COPY . .
EXPOSE 3000
ENTRYPOINT ["sh", "-e", "serve.sh"]
`,
  '/root/shop/serve.sh': `psql "$DATABASE_URL" -Atc "SELECT '$GREETING', n FROM runs" >/page
exec haproxy -db -f haproxy.cfg
`,
  '/root/shop/haproxy.cfg': `global
  maxconn 100
frontend web
  mode http
  bind :3000
  timeout client 1m
  http-request return content-type text/plain file /page
`,
  '/root/shop/schema.sql': 'CREATE TABLE runs (n int); INSERT INTO runs VALUES (1);',
  '/root/shop/work.sh': `PGPASSWORD=$DB_PASSWORD psql -h $DB_HOST -p $DB_PORT -U $DB_USER $DB_NAME \\
  -Atc "SELECT 'the worker sees ' || count(*) || ' on $DB_HOST' FROM runs" && exec sleep infinity`,
};

const importBaseImage = `mkdir -p /var/tmp/base/bin; cd /var/tmp/base
  programs=$(echo /usr/lib/postgresql/*/bin/psql /usr/sbin/haproxy /bin/sh /bin/sleep)
  cp $programs bin
  cp -L --parents $(ldd $programs | grep -oP '\\s\\K/\\S+' | sort -u) .
  tar -c . | podman import -q - registry.test/base:1`;

const sh = (commands: string): Promise<string> => lab.sh(1, `set -e; cd /root/shop; ${commands}`);
const page = () => sh('curl -fsSk --connect-to ::127.0.0.1: https://shop.test/');
const apply = (flags = '') => sh(`musterctl apply --yes ${flags} units 2>&1`);
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.up(2, { ...longLease, system: 'ha', binds: [proxy] }, lab);
  for (const { pid } of (await lab.status()).machines)
    copyFileSync('/usr/bin/catatonit', `/proc/${pid}/root/usr/bin/catatonit`);
  await putFiles(lab, 1, files);
  await sh(importBaseImage);
  await sh(`musterctl apply --yes --project proxy ${proxy}`);
});
afterAll(() => lab.down());

test('one build serves on two machines, after the migration of a new database', async () => {
  const migrate = 'psql "$DATABASE_URL" -v ON_ERROR_STOP=1 -f schema.sql';
  await sh(`musterctl new container --host shop.test --with postgres --migrate '${migrate}' --worker 'sh work.sh'
    sed -i 's/^images: cluster/images: local/' units/muster.yaml
    echo 'GREETING="hello world"' >../env; musterctl env import shop ../env`);

  expect((await apply()).match(/^Building /gm)).toHaveLength(1);
  expect(await page()).toBe('hello world|1');
  const servers = await cluster.running(['shop-web@1.service', 'shop-web@2.service']);
  expect(new Set(servers.map(({ machine }) => machine))).toEqual(new Set([1, 2]));
  await untilText(() => sh('musterctl journal shop-worker'), /sees 1 on shop-db\.muster/);

  expect(await sh('cp -R . ../clone; musterctl plan --exit-code ../clone/units')).toContain(
    'Nothing to do',
  );
});

test('a new image migrates before it serves, and its undo builds nothing [nightly]', async () => {
  await sh("echo 'SELECT pg_sleep(3); UPDATE runs SET n = 2' >schema.sql");
  await apply();
  expect(await page()).toBe('hello world|2');

  await sh('echo "exit 1" >serve.sh');
  await expect(apply('--no-atomic')).rejects.toThrow('is stuck at revision 3');
  expect(await sh('musterctl rollout undo --yes shop 2>&1')).not.toContain('Building');
  expect(await page()).toBe('hello world|2');
});

test('an environment runs the image of production with its own database [nightly]', async () => {
  await putFiles(lab, 1, files);
  expect(await apply('--env staging')).not.toContain('Building');
  expect(await sh('curl -fsSk --connect-to ::127.0.0.1: https://staging.shop.test/')).toBe('|1');
});

test('after --rebuild, each environment keeps the image that it has [nightly]', async () => {
  await sh("echo 'UPDATE runs SET n = 3' >schema.sql");
  await apply();
  await apply('--env staging');
  expect(await apply('--env staging --rebuild')).toContain('Building');
  for (const flags of ['', '--env staging'])
    expect(await sh(`musterctl plan --exit-code ${flags} units`)).toContain('Nothing to do');
});
