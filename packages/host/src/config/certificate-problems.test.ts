import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createPeers, getFromPeer } from '@muster/control/common/peers';
import { ListenerSet } from '../../../api/src/listen/listener-set.ts';
import { checkCertificates } from './certificate-problems.ts';
import type { Config } from './config-model.ts';

/** Made by openssl, for 127.0.0.1, by the authority `ca`. */
let pki: string;
const now = Date.now();
const dayMs = 24 * 3_600_000;

function openssl(...args: string[]): void {
  execFileSync('openssl', args, { cwd: pki, stdio: 'pipe' });
}

/** Leaves NAME.pem and NAME.key. */
function issue(name: string, { ca = 'ca', extensions = [names], from = 0, to = 99 }: Issue = {}) {
  const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
  openssl('req', ...curve, '-keyout', `${name}.key`, '-out', 'csr', '-subj', `/CN=${name}`);
  writeFileSync(join(pki, 'extensions'), extensions.join('\n'));
  writeFileSync(join(pki, 'index'), '');
  const database = `[ca]\ndefault_ca=x\n[x]\ndatabase=${pki}/index\nnew_certs_dir=${pki}\npolicy=p\nrand_serial=yes\ndefault_md=sha256\n[p]\ncommonName=supplied\n`;
  writeFileSync(join(pki, 'config'), database);
  const at = (days: number): string =>
    `${new Date(now + days * dayMs).toISOString().replaceAll(/[-:T]|\..*/g, '')}Z`;
  const signer = ['-cert', `${ca}.pem`, '-keyfile', `${ca}.key`, '-extfile', 'extensions'];
  const times = ['-startdate', at(from - 1), '-enddate', at(to)];
  const out = ['-in', 'csr', '-out', `${name}.pem`, '-notext'];
  openssl('ca', '-batch', '-config', 'config', ...signer, ...times, ...out);
}

interface Issue {
  readonly ca?: string;
  readonly extensions?: readonly string[];
  /** Days from now. */
  readonly from?: number;
  readonly to?: number;
}

const names = 'subjectAltName=IP:127.0.0.1,DNS:box.example';

function authority(name: string): void {
  const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
  const files = ['-keyout', `${name}.key`, '-out', `${name}.pem`, '-days', '99'];
  openssl('req', '-x509', ...curve, ...files, '-subj', `/CN=${name}`);
}

beforeAll(() => {
  pki = mkdtempSync(join(tmpdir(), 'muster-pki-'));
  authority('ca');
  authority('other-ca');
  issue('good');
  issue('both', { extensions: [names, 'extendedKeyUsage=serverAuth,clientAuth'] });
  issue('server', { extensions: [names, 'extendedKeyUsage=serverAuth'] });
  issue('expired', { from: -9, to: -1 });
  issue('early', { from: 9 });
  issue('soon', { to: 3 });
  issue('nameless', { extensions: ['subjectAltName=DNS:box.example'] });
  issue('foreign', { ca: 'other-ca' });
  issue('between', { extensions: ['basicConstraints=CA:TRUE'] });
  issue('below', { ca: 'between' });
  writeFileSync(join(pki, 'garbage.pem'), 'x');
  execFileSync('sh', ['-c', 'cat below.pem between.pem > chain.pem; cp below.key chain.key'], {
    cwd: pki,
  });
}, 60_000);
afterAll(() => rmSync(pki, { recursive: true }));

const at = (file: string): string => join(pki, file);

function api(cert: string, { key = cert.replace('.pem', '.key'), ca = 'ca.pem' } = {}) {
  const tls = { ca: at(ca), cert: at(cert), key: at(key) };
  const config: Pick<Config, 'api' | 'etcd'> = {
    api: { listen: [], insecure: false, tls, tokenLimit: 100 },
    etcd: { endpoints: [], prefix: '/muster', compactMs: null, tls: null },
  };
  return checkCertificates(config, { host: '127.0.0.1', now: Date.now() + 1000 });
}

function etcd(cert: string, key = cert.replace('.pem', '.key'), ca = 'ca.pem') {
  const tls = { ca: at(ca), client: { cert: at(cert), key: at(key) } };
  const config: Pick<Config, 'api' | 'etcd'> = {
    api: { listen: [], insecure: false, tls: null, tokenLimit: 100 },
    etcd: { endpoints: [], prefix: '/muster', compactMs: null, tls },
  };
  return checkCertificates(config, { host: '127.0.0.1', now: Date.now() + 1000 });
}

/** Whether another musterd with the same files gets an answer. */
async function isAnswered(cert: string): Promise<boolean> {
  const read = (file: string): string => readFileSync(at(file), 'utf8');
  const tls = { ca: read('ca.pem'), cert: read(cert), key: read(cert.replace('.pem', '.key')) };
  const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
  const listeners = new ListenerSet({ handle: (_, res) => void res.end('here'), log });
  const access = { socketMode: 0o600, socketGroup: 'root', insecure: false, inherited: [] };
  const [bound = ''] = await listeners.set(['tcp:127.0.0.1:0'], { ...access, tls });
  try {
    const url = bound.replace('tcp:', 'https://');
    const request = {
      machine: 'other',
      apiUrl: url,
      path: '/',
      signal: new AbortController().signal,
    };
    const answer = await getFromPeer({ peers: createPeers(tls) }, request);
    for await (const _ of answer.body) continue;
    return answer.status === 200;
  } catch {
    return false;
  } finally {
    await listeners.close();
  }
}

test('what is a fault here is one to musterd, and nothing else is', async () => {
  const answered = ['good', 'both', 'chain', 'soon'];
  const refused = ['server', 'expired', 'early', 'nameless', 'foreign', 'below'];
  for (const name of [...answered, ...refused]) {
    const { faults } = await api(`${name}.pem`);
    const isRight = answered.includes(name);
    const seen = {
      name,
      isRight: faults.length === 0,
      isAnswered: await isAnswered(`${name}.pem`),
    };
    expect(seen).toEqual({ name, isRight, isAnswered: isRight });
  }
}, 20_000);

test.each(['good.pem', 'both.pem', 'chain.pem'])('%s is right', async (cert) => {
  expect(await api(cert)).toEqual({ faults: [], warnings: [] });
  expect(await etcd(cert)).toEqual({ faults: [], warnings: [] });
});

test.each<[string, () => ReturnType<typeof api>, string, string]>([
  ['expired', () => api('expired.pem'), 'api.tls.cert names PKI/expired.pem', 'expired on 20'],
  ['not yet valid', () => api('early.pem'), 'api.tls.cert', 'early.pem, which is not valid before'],
  ['without the address', () => api('nameless.pem'), 'api.tls.cert', 'is not for 127.0.0.1, where'],
  [
    'without clientAuth',
    () => api('server.pem'),
    'api.tls.cert',
    'server.pem, which lacks clientAuth',
  ],
  [
    'of another authority',
    () => api('foreign.pem'),
    'api.tls.cert',
    'signed by an authority in PKI/ca.pem',
  ],
  ['without what is between', () => api('below.pem'), 'api.tls.cert', 'is not signed by'],
  [
    'with the key of another',
    () => api('good.pem', { key: 'both.key' }),
    'api.tls.key names PKI/both.key',
    'is not the key of the certificate in PKI/good.pem',
  ],
  [
    'that is none',
    () => api('garbage.pem', { key: 'good.key' }),
    'api.tls.cert',
    'which has no certificate',
  ],
  [
    'with a CA that is none',
    () => api('good.pem', { ca: 'good.key' }),
    'api.tls.ca',
    'which has a private key, and no certificate',
  ],
  [
    'for etcd, expired',
    () => etcd('expired.pem'),
    'etcd.tls.cert names PKI/expired.pem',
    'expired on 20',
  ],
  ['for etcd, without clientAuth', () => etcd('server.pem'), 'etcd.tls.cert', 'lacks clientAuth'],
  [
    'for etcd, with the key of another',
    () => etcd('good.pem', 'both.key'),
    'etcd.tls.key',
    'is not the key',
  ],
  [
    'for etcd, with an expired CA',
    () => etcd('good.pem', 'good.key', 'expired.pem'),
    'etcd.tls.ca',
    'expired on 20',
  ],
])('a certificate %s is one fault, named with its file', async (_, check, ...expected) => {
  const { faults } = await check();
  expect(faults).toHaveLength(1);
  for (const part of expected) expect(faults[0]).toContain(part.replaceAll('PKI', pki));
});

test('a certificate and its key that were swapped are both named', async () => {
  expect(await api('good.key', { key: 'good.pem' })).toEqual({
    faults: [
      `api.tls.cert names ${at('good.key')}, which has a private key, and no certificate`,
      `api.tls.key names ${at('good.pem')}, which has a certificate, and no private key`,
    ],
    warnings: [],
  });
});

test('one that expires soon is a warning', async () => {
  const { faults, warnings } = await api('soon.pem');
  expect(faults).toEqual([]);
  expect(warnings).toEqual([expect.stringContaining('soon.pem, which expires soon, on 20')]);
});
