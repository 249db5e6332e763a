import { createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto';
import { createApiClient } from '@muster/client/client';
import { mayFetchCredential } from '@muster/control/credentials/credential-uses';
import { normalizeProxyCredential } from '@muster/control/credentials/proxy-values';
import type { CaKeyPair } from '@muster/core/model/access';
import { recordVersion } from '@muster/core/model/releases';
import { createKey } from '@muster/trust/keys';
import { createAuthority, signCertificate } from '../../../trust/src/x509.ts';
import type { CertificateContent } from '../../../trust/src/x509.ts';
import { ApiFixture, here } from '../testing/fixture.ts';
import { proxyFile } from '../testing/routed-files.ts';

const now = Math.floor(Date.now() / 1000) * 1000;
const [from, until] = [now - 60_000, now + 3_600_000];
const key = createKey();
let authority: CaKeyPair;
let leaf: string;

beforeAll(async () => {
  authority = await createAuthority('shop CA', { from, until });
  leaf = await issue(key);
});

function issue(forKey: string, more: Partial<CertificateContent> = {}): Promise<string> {
  const publicKey = createPublicKey(forKey).export({ type: 'spki', format: 'der' });
  const names = {
    commonName: 'shop',
    role: 'web',
    dnsNames: ['Shop.test', '*.shop.test'],
    addresses: ['10.0.0.1'],
  };
  return signCertificate(authority, { ...names, generation: 1, publicKey, from, until, ...more });
}

async function withRsa(modulusLength: number): Promise<string> {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength });
  const pem = String(privateKey.export({ type: 'pkcs1', format: 'pem' }));
  return pem + (await issue(pem));
}

const exported = (type: 'pkcs8' | 'sec1', more = {}): string =>
  String(createPrivateKey(key).export({ type, format: 'pem', ...more }));
const locked = { cipher: 'aes-128-cbc', passphrase: 'open' };
const read = (value: string | Buffer, name = 'route-tls.shop') =>
  normalizeProxyCredential(name, Buffer.from(value), now);

test('a key and its chain are stored alike, however they were saved', async () => {
  const usual = leaf + authority.cert + key;
  const certificate = {
    hosts: ['shop.test', '*.shop.test'],
    notBefore: from,
    notAfter: until,
    source: 'own',
  };
  for (const value of [
    usual,
    authority.cert + exported('sec1') + leaf,
    `\uFEFF${usual.replaceAll('\n', '\r\n')}`,
    Buffer.from(`\uFEFF${usual}`, 'utf16le'),
    `Bag Attributes\n${key.trim()}${leaf}${leaf}${authority.cert}`.replaceAll('\n', ' \n  '),
    (await issue(key, { until: now - 1000 })) + usual,
  ])
    expect(read(value)).toEqual({ value: Buffer.from(usual), certificate });
  expect(read(await withRsa(2048)).certificate).toEqual(certificate);
});

test.each<[string, () => string | Promise<string>]>([
  ['has expired', async () => key + (await issue(key, { until: now - 1000 }))],
  ['not valid yet', async () => key + (await issue(key, { from: now + 1000 }))],
  ['without a DNS name', async () => key + (await issue(key, { dnsNames: [] }))],
  ['no private key', () => leaf],
  ['no certificate', () => key],
  ['an encrypted key', () => exported('pkcs8', locked) + leaf],
  ['remove its passphrase', () => exported('sec1', locked) + leaf],
  ['fits none', () => createKey() + leaf],
  ['several private keys', () => createKey() + key + leaf],
  ['cut off', () => key + leaf + authority.cert.slice(0, 200)],
  ['damaged', () => key.replace(/\n.{8}/, '\n') + leaf],
  ['not in PEM', () => key.split('\n')[1] ?? ''],
  ['at least 2048 bits', () => withRsa(1024)],
])('a certificate is refused: %s', async (phrase, make) => {
  const value = await make();
  expect(() => read(value)).toThrow(phrase);
  expect(() => read(value)).not.toThrow(/[\w+/]{16}|shop\.test/i);
});

test('directives are text for a known place, and only muster sets its certificates', () => {
  for (const place of ['global', 'sections', 'shop.test'])
    expect(read('\uFEFF\t# ä\r\n', `route-haproxy.${place}`).value).toEqual(Buffer.from('\t# ä\n'));
  for (const place of ['defaults', 'Shop.test', ''])
    expect(() => read('#', `route-haproxy.${place}`)).toThrow('has to end with');
  for (const value of ['a\0', Buffer.of(0xc3)])
    expect(() => read(value, 'route-haproxy.global')).toThrow('is not text');
  expect(() => read(key + leaf, 'route-acme.shop.test')).toThrow('is set only by muster');
});

describe('with a proxy', () => {
  let fixture: ApiFixture;
  beforeEach(async () => void (fixture = await ApiFixture.open()));
  afterEach(() => fixture.close());

  test('only the machine of the proxy gets a password file, while a route names it', async () => {
    const { cluster, socketPath } = fixture;
    const client = createApiClient({ endpoint: `unix:${socketPath}` });
    cluster.addMachine(here, '10.0.0.1', { recordVersion });
    await client.writeUnits([{ name: 'proxy.service', file: proxyFile, desiredState: 'launched' }]);
    await cluster.assign('proxy.service', here);
    const route = { project: null, paths: [{ path: '/', isPlain: false, auth: ['users'] }] };
    cluster.store.put('/muster/route/shop.test', JSON.stringify(route));
    const { revision } = await client.setCredential('other', Buffer.from('x'));
    const snapshot = await (await cluster.units.cluster()).atLeast(revision, 5000);
    expect([
      mayFetchCredential(snapshot, 'users', here),
      mayFetchCredential(snapshot, 'users', 'elsewhere'),
      mayFetchCredential(snapshot, 'other', here),
    ]).toEqual([true, false, false]);
    await expect(client.setCredential('users', Buffer.from('x'))).rejects.toThrow('not USER:HASH');
  });

  test('a value counts as loaded only after HAProxy has seen it with its host', async () => {
    const { cluster, socketPath } = fixture;
    const client = createApiClient({ endpoint: `unix:${socketPath}` });
    const set = async (name: string, value: string) => {
      const { revision } = await client.setCredential(name, Buffer.from(value));
      return (await client.credentialRestarts(name, revision)).proxy;
    };
    const stateAfter = async (report: object) => {
      cluster.store.put(
        `/muster/proxy/${here}`,
        JSON.stringify({ hash: 'h', refused: [], ...report }),
      );
      return (await set('route-tls.shop', key + leaf))?.machines[0]?.state;
    };
    cluster.addMachine(here, '10.0.0.1', { recordVersion });
    await client.writeUnits([{ name: 'proxy.service', file: proxyFile, desiredState: 'launched' }]);
    await cluster.assign('proxy.service', here);
    expect((await set('route-haproxy.a.test', '#'))?.unused).toBe('no route has the host a.test');
    const early = await set('route-tls.shop', key + leaf);
    expect(early?.unused).toContain('no route has one of its hosts');
    const route = { project: null, paths: [{ path: '/', isPlain: false }] };
    cluster.store.put('/muster/route/www.shop.test', JSON.stringify(route));
    const refused = [{ credential: 'route-tls.shop', message: 'no' }];
    expect(await stateAfter({ revision: early?.valueRevision })).toBe('waiting');
    expect(await stateAfter({ revision: 1, refused })).toBe('waiting');
    expect(await stateAfter({ revision: 999, hash: null })).toBe('waiting');
    expect(await stateAfter({ revision: 999, refused })).toBe('refused');
    expect(await stateAfter({ revision: 999 })).toBe('loaded');
    const shorter = await set('route-tls.b', key + (await issue(key, { until: until - 1000 })));
    expect(shorter?.unused).toContain('www.shop.test is served with route-tls.shop');
    expect((await client.credentials()).credentials[0]?.units).toEqual(['proxy.service']);
    expect(await client.removeCredential('route-tls.shop')).toMatchObject({ result: 'removed' });
  });
});
