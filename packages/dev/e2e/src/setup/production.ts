import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { serveNpmRegistry } from '@muster/lab/fixtures/npm-registry';
import type { NpmRegistry } from '@muster/lab/fixtures/npm-registry';
import { Outside } from '@muster/lab/fixtures/outside';
import { Pebble } from '@muster/lab/fixtures/pebble';
import { untilText } from '@muster/lab/lab';
import type { Lab, UpOptions } from '@muster/lab/lab';
import { sh } from '@muster/lab/packages';
import { StorageServer } from '../data/storage-server.ts';
import { Laptop } from './laptop.ts';

const sites = ['shop', 'blog', 'hello', 'cart', 'pr7.cart'];

const djangoPackages = [
  'python3-django',
  'python3-gunicorn',
  'python3-whitenoise',
  'python3-psycopg',
  'libjs-jquery',
];

/** The first three lines fit only the laptop. */
const dotEnv = `PORT=3000
NODE_ENV=development
DATABASE_URL=postgres://localhost/shop
export GREETING="Hello,\\nworld" # shown on the front page
`;

const expressFiles = {
  '.env': dotEnv,
  'package.json': JSON.stringify({
    name: 'shop',
    scripts: { start: 'node app.js' },
    dependencies: { express: '5.1.0', pg: '8.16.3' },
  }),
  'db.js': `const { Pool } = require('pg');
module.exports = new Pool({ connectionString: process.env.DATABASE_URL }).on('error', console.error);
`,
  'migrate.js': `const db = require('./db');
db.query('CREATE TABLE IF NOT EXISTS orders (item text)').then(() => db.end());
`,
  'app.js': `const db = require('./db');
require('express')()
  .get('/', (_, res) => res.json([process.env.GREETING, process.env.NODE_ENV]))
  .get('/orders', async (_, res) => res.json((await db.query('TABLE orders')).rows))
  .post('/orders/:item', async (req, res) => {
    await db.query('INSERT INTO orders VALUES ($1)', [req.params.item]);
    res.end();
  })
  .listen(process.env.PORT);
`,
};

const laterHour = `${(new Date().getUTCHours() + 6) % 24}`.padStart(2, '0');
/** This window for OS updates is closed during a test, so that nothing reboots. */
export const closedWindow = `${laterHour}:00/4h`;

export const alertReceiver = `require('http').createServer((req, res) => {
  req.on('end', () => res.end()).pipe(process.stdout, { end: false });
}).listen(9100)`;

/** Bare hosts and a laptop with an application, beside a CA, an S3 server and a receiver of alerts. */
export class Production {
  readonly laptop: Laptop;
  readonly #lab: Lab;
  readonly #outside: Outside;
  readonly #pebble: Pebble;
  #storage: StorageServer | undefined;
  #registry: NpmRegistry | undefined;
  #alerts: readonly string[] = [];

  constructor(lab: Lab, laptop = new Laptop(lab)) {
    this.#lab = lab;
    this.laptop = laptop;
    this.#outside = new Outside(lab);
    this.#pebble = new Pebble(this.#outside);
  }

  /** @param morePackages - those that the test installs beside the applications' */
  async boot(
    machines: number,
    morePackages = '',
    { system = 'bare-trixie', storage = false }: Pick<UpOptions, 'system' | 'storage'> = {},
  ): Promise<void> {
    const [lab, { laptop }] = [this.#lab, this];
    const home = `${laptop.directory}/home`;
    const packages = `nodejs postgresql restic unattended-upgrades ${djangoPackages.join(' ')}`;
    await laptop.boot(machines, system, `${packages} ${morePackages}`, { storage });
    const { address } = await lab.machine(1);
    const hosts = sites.map((site) => `${site}.example.org`).join(' ');
    copyFileSync(await this.#pebble.start({ lab }, hosts, 90 * 86_400, address), `${home}/ca.pem`);
    copyFileSync(this.#pebble.serverRoot, `${home}/acme.pem`);
    this.#storage = await StorageServer.start(lab, 's3');
    writeFileSync(`${home}/restic.env`, this.#storage.env());
    this.#alerts = this.#outside.start([process.execPath, '-e', alertReceiver]).lines;
    writeFileSync(`${home}/webhook.txt`, `http://${address.replace(/\d+$/, '1')}:9100/\n`);
    mkdirSync(`${home}/shop`);
    for (const [name, text] of Object.entries(expressFiles))
      writeFileSync(`${home}/shop/${name}`, text);
    await sh(
      `npm install --ignore-scripts --no-audit --no-update-notifier --omit-lockfile-registry-resolved
      chown -R 65534:65534 .`,
      `${home}/shop`,
    );
  }

  /** Gives the laptop and the machines the npm registry, which builds need. */
  async openRegistry(): Promise<NpmRegistry> {
    const registry = await serveNpmRegistry(this.#lab);
    this.#registry = registry;
    for (const { machine } of (await this.#lab.status()).machines) await registry.openTo(machine);
    await sh(
      `cp ${registry.curlHome}/cert.pem .; sed "s,${registry.curlHome},$PWD," ${registry.curlHome}/.curlrc >.curlrc`,
      `${this.laptop.directory}/home`,
    );
    return registry;
  }

  /** The options of `setup` that choose pebble as the CA. */
  get certificateOptions(): string {
    return `--certificates ${this.#pebble.directory} --acme-root ~/acme.pem`;
  }

  setupCommand(hosts: string): string {
    return `musterctl setup --yes ${hosts} --install nodejs,postgresql \
      ${this.certificateOptions} \
      --backup ~/restic.env --webhook ~/webhook.txt --updates ${closedWindow}`;
  }

  /** Deploys the shop without a build, and waits for the migrated table behind pebble's certificate. */
  async deployExpress(): Promise<string> {
    const said = await this.laptop.sh(`cd shop
      musterctl new node --no-build --host shop.example.org --with postgres --migrate 'node migrate.js'
      musterctl env import shop .env
      musterctl apply --yes units`);
    await untilText(() => this.request('shop.example.org/orders'), '[]');
    return said;
  }

  /** Deploys the output of `django-admin startproject` as a second project. */
  async deployDjango(hosts: string): Promise<void> {
    await this.laptop.sh(`musterctl setup --yes ${hosts} --install ${djangoPackages.join()}`);
    const archive = await this.#lab.sh(
      1,
      'cd /tmp; django-admin startproject blog; tar -cz blog | base64 -w 0',
    );
    await this.laptop.sh(`echo ${archive} | base64 -d | tar -xz; cd blog; cp ../shop/.env .
      musterctl new django --no-build --host blog.example.org --with postgres
      musterctl env import blog .env
      musterctl apply --yes units`);
    await untilText(() => this.request('blog.example.org/admin/login/'), /Django administration/);
  }

  /** Trusts only pebble's root. */
  async request(url: string, { method = 'GET', machine = 1 } = {}): Promise<string> {
    const { address } = await this.#lab.machine(machine);
    return this.laptop.sh(
      `curl -fsS -m 20 -X ${method} --cacert ca.pem --connect-to ::${address}: https://${url}`,
    );
  }

  sql(project: string, query: string): Promise<string> {
    return this.laptop.sh(
      `musterctl run ${project}-db -- /srv/${project}-postgres psql -Atc '${query}' 2>/dev/null`,
    );
  }

  /** Waits for the backup that nobody has asked for, and returns its files in the bucket. */
  async firstBackup(project: string): Promise<string> {
    const isGood = new RegExp(`Data of ${project}-db.service: last good backup`);
    await untilText(() => this.laptop.sh('musterctl status'), isGood, 300_000);
    return sh(
      `ls cluster/project-${project}/${project}-db.service/snapshots`,
      this.#storage?.directory,
    );
  }

  /** The texts of the delivered alerts. */
  get alerts(): string[] {
    return this.#alerts.map((line): string => JSON.parse(line).text);
  }

  async close(): Promise<void> {
    await Promise.all([this.#storage?.close(), this.#registry?.close(), this.#outside.close()]);
    await this.#lab.down();
    this.laptop.remove();
  }
}
