// lab: 1200 s
// needs: root:bare-bookworm sshd deb haproxy
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { mkdirSync, writeFileSync } from 'node:fs';
import { Outside } from '@muster/lab/fixtures/outside';
import { balancerConfig } from '@muster/lab/fixtures/site-programs';
import { Lab, untilText, waitFor } from '@muster/lab/lab';
import { sh } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import type { OsUpdatesBody } from '@muster/protocol/bodies';
import { mirrorNextRelease } from '../packaging/debian-mirror.ts';
import { Laptop } from '../setup/laptop.ts';

// Three servers go from Debian 12 to 13 with Debian's real packages, while visitors use a shop.

jest.setTimeout(3_600_000);

const lab = new Lab();
const test = sequenceIn(lab);
const laptop = new Laptop(lab);
const outside = new Outside(lab);
const shop = `${laptop.directory}/home/shop`;
const all = [1, 2, 3];
let visits: readonly string[] = [];
let reportedVisits = 0;

const shopFiles = {
  'package.json': JSON.stringify({
    name: 'shop',
    scripts: { start: 'node app.js' },
    dependencies: { pg: '8.16.3' },
  }),
  'db.js': `const { Pool } = require('pg');
const settings = { connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 2000, query_timeout: 2000 };
module.exports = new Pool(settings).on('error', console.error);`,
  'migrate.js': `const db = require('./db');
db.query('CREATE TABLE IF NOT EXISTS orders (item text)').then(() => db.end());`,
  // Debian 12 has Node.js 18.
  'legacy.js': `if (!process.version.startsWith('v18.')) throw new Error('this needs Node.js 18');`,
  'app.js': `require('./legacy');
const db = require('./db');
require('http').createServer((req, res) => {
  if (req.method === 'GET') return res.end('Shop');
  db.query('INSERT INTO orders VALUES ($1)', [req.url]).then(() => res.end('Shop'), () => res.writeHead(500).end());
}).listen(process.env.PORT);`,
};

/** Two visitors read a page and one orders, without retries. Each request is a line: KIND PATH RESULT. */
const visitors = `
  const { once } = require('node:events');
  const { text } = require('node:stream/consumers');
  const site = { host: '127.0.0.1', servername: 'shop.localhost', headers: { host: 'shop.localhost' }, ca: process.argv[1], agent: false };
  async function ask(method, path) {
    const request = require('node:https').request({ ...site, method, path, signal: AbortSignal.timeout(30000) });
    const [answer] = await once(request.on('error', () => {}).end(), 'response');
    return (await text(answer)) === 'Shop' ? 'ok' : 'status ' + answer.statusCode;
  }
  async function visit(kind, method) {
    for (let n = 0; ; n++) {
      const result = await ask(method, '/' + n).catch((error) => error.message);
      console.log(kind, '/' + n, result === 'ok' ? result : result + ' at ' + new Date().toISOString());
      await require('node:timers/promises').setTimeout(250);
    }
  }
  void visit('page', 'GET'), visit('page', 'GET'), visit('order', 'POST');
`;

const mirrorServer = `require('http').createServer((req, res) => {
  const path = process.argv[1] + require('path').normalize(req.url);
  require('fs').readFile(path, (error, data) => res.writeHead(error ? 404 : 200, { 'content-length': data?.length ?? 0 }).end(data));
}).listen(8000)`;

const onAll = (command: string): Promise<string[]> =>
  Promise.all(all.map((machine) => lab.sh(machine, command)));
const releases = (): Promise<string[]> =>
  onAll(
    `dpkg --audit; . /etc/os-release; echo $VERSION_CODENAME $(cut -d ' ' -f 4 /etc/apt/sources.list)`,
  );
const fingerprints = (): Promise<string[]> =>
  onAll('dpkg-query -W | md5sum; cat /proc/sys/kernel/random/boot_id');

async function until(what: string, isDone: (body: OsUpdatesBody) => boolean): Promise<void> {
  const probe = async () => {
    const saw = await laptop.sh('musterctl updates -o json');
    return isDone(JSON.parse(saw))
      ? { done: true as const, value: undefined }
      : { done: false as const, saw: await laptop.sh('musterctl updates') };
  };
  await waitFor(what, probe, 3_000_000);
}

/** Whether each machine has looked for the updates of its own release, and has none. */
function isCurrent({ machines, packageRollouts: [rollout] = [] }: OsUpdatesBody): boolean {
  const current = machines.filter(
    ({ state, packages }) => state === 'updated' && packages?.sourceError === undefined,
  );
  return rollout?.stage === 'done' && current.length === all.length;
}

async function expectNoLoss(during: string): Promise<void> {
  const seen = visits.slice(reportedVisits);
  reportedVisits += seen.length;
  const failed = seen.filter((line) => !line.endsWith(' ok'));
  const count = (kind: string): string =>
    [failed, seen]
      .map((lines) => lines.filter((line) => line.startsWith(kind)).length)
      .join(' of ');
  const ordered = visits.flatMap((line) => /^order (\S+) ok$/.exec(line)?.[1] ?? []);
  const query = "musterctl run shop-db -- /srv/shop-postgres psql -Atc 'TABLE orders' 2>/dev/null";
  const rows = new Set((await laptop.sh(query)).split('\n'));
  const lost = ordered.filter((item) => !rows.has(item));
  process.stdout.write(
    `${during}: ${count('page')} pages and ${count('order')} orders failed, ${lost.length} of ${ordered.length} rows lost\n`,
  );
  expect([failed.filter((line) => line.startsWith('page')), lost]).toEqual([[], []]);
  await untilText(async () => visits.findLast((line) => line.startsWith('order')) ?? '', / ok$/);
}

afterAll(async () => {
  await outside.close();
  await lab.down();
  laptop.remove();
});

test('three servers with Debian 12 serve a shop behind a load balancer', async () => {
  await laptop.boot(3, 'bare-bookworm', 'nodejs postgresql');
  // With this lease, the machines stay present while dpkg keeps a small computer busy.
  await onAll(`mkdir /etc/systemd/system/musterd.service.d
    printf '[Service]\\nEnvironment=MUSTER_MACHINE_TTL=40s\\n' >/etc/systemd/system/musterd.service.d/lease.conf`);
  await laptop.sh('musterctl setup --yes m1 m2 m3 --install nodejs,postgresql');
  mkdirSync(shop);
  for (const [name, text] of Object.entries(shopFiles)) writeFileSync(`${shop}/${name}`, text);
  await sh(
    'npm install --ignore-scripts --no-audit --no-update-notifier; chown -R 65534:65534 .',
    shop,
  );
  await laptop.sh(`cd shop
    musterctl new node --no-build --with postgres --migrate 'node migrate.js'
    musterctl apply --yes units`);

  const addresses = (await lab.status()).machines.map(({ address }) => address);
  await mirrorNextRelease(lab, laptop.directory, { from: 'bookworm', to: 'trixie' });
  outside.start([process.execPath, '-e', mirrorServer, `${laptop.directory}/mirror`]);
  const mirror = `http://${addresses[0]?.replace(/\d+$/, '1')}:8000`;
  await onAll(`echo 'deb [trusted=yes] ${mirror} bookworm main' >/etc/apt/sources.list`);
  outside.start(['haproxy', '-f', outside.write('balancer.cfg', balancerConfig(addresses))]);
  await laptop.sh('musterctl routes --ca >ca.pem');
  for (const address of [...addresses, '127.0.0.1']) {
    const page = `curl -fsS --cacert ca.pem --connect-to ::${address}: https://shop.localhost/`;
    await untilText(() => laptop.sh(page), 'Shop');
  }
  await laptop.sh('musterctl updates set install=all soak=1min settle=10s');
  await until('the first freeze', isCurrent);
  visits = outside.start([
    process.execPath,
    '-e',
    visitors,
    '--',
    await laptop.sh('cat ca.pem'),
  ]).lines;
});

test('a canary on which the application crashes returns to Debian 12, and the others never leave it', async () => {
  const before = await fingerprints();
  await laptop.sh('musterctl updates pause; musterctl updates set release=trixie');
  await until('the download', ({ packageRollouts: [rollout] = [] }) =>
    Boolean(rollout?.failedUpgrade ?? rollout?.pending.length),
  );
  expect(await laptop.sh('musterctl updates')).toMatch(
    /Upgrade from bookworm to trixie on .*of disk space\n {2}New versions: .*nodejs 18\.\d+ -> 20\.\d+, postgresql 15 -> 17[^]*Removed: .*libssl3/,
  );
  await laptop.sh('musterctl updates resume');
  await until('the end of the upgrade', (body) => isCurrent(body));
  expect(await laptop.sh('musterctl status')).toMatch(
    /The upgrade to trixie has failed on .*\n.*shop-web@[^]*serves again with its old packages/,
  );
  expect(await releases()).toEqual(all.map(() => 'bookworm bookworm'));
  const after = await fingerprints();
  const packagesOf = (lines: string[]) => lines.map((each) => each.split('\n')[0]);
  expect(packagesOf(after)).toEqual(packagesOf(before));
  const untouched = all.filter((_, index) => after[index] === before[index]);
  const states = await onAll('systemctl is-active shop-db || true');
  expect(untouched).toHaveLength(2);
  expect(untouched).toContain(states.indexOf('active') + 1);
  await expectNoLoss('failed upgrade');
});

test('one command takes all three to Debian 13', async () => {
  writeFileSync(`${shop}/legacy.js`, '');
  await laptop.sh('cd shop; musterctl apply --yes units');
  await laptop.sh('musterctl updates set release=trixie');
  await until('the end of the upgrade', (body) => {
    const [rollout] = body.packageRollouts ?? [];
    const isUpgraded = body.machines.every(({ version }) => version === '13');
    return (
      rollout?.failedUpgrade !== undefined ||
      rollout?.stage === 'stopped' ||
      (isUpgraded && isCurrent(body))
    );
  });
  expect(await laptop.sh('musterctl status')).not.toMatch(/upgrade to trixie|has stopped/);
  expect(await releases()).toEqual(all.map(() => 'trixie trixie'));
  await expectNoLoss('upgrade');
  await untilText(() => laptop.sh('musterctl status'), /shop-db.service runs PostgreSQL 15/);
});
