import { once } from 'node:events';
import { createServer } from 'node:https';
import type { Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { CaKeyPair } from '@muster/core/model/access';
import { issueTemporaryRootCertificate } from '@muster/trust/certificates';
import { createRouteCa, issueDomainCertificate } from '@muster/trust/host-certificates';
import { createKey, publicKeyOf } from '@muster/trust/keys';
import { readSigningRequest } from '@muster/trust/x509';
import { orderCertificate } from './acme-order.ts';
import type { AcmeOrderOptions } from './acme-order-client.ts';
import { checkCertificateChain } from './check-chain.ts';
import { httpRequestOnce } from '../../../client/src/exchange.ts';
import type { IssuedCertificate } from './issuers.ts';

type Reply =
  { status?: number; headers?: Record<string, string>; body?: object | string } | 'cut' | 'hang';

const host = 'shop.example';
const forADay = { 'retry-after': '86400' };
const { signal } = new AbortController();
let server: Server;
let base: string;
let ca: string;
let authority: CaKeyPair;
let chain: string;
/** path → the answers that come before the usual one */
let script: Record<string, Reply[]>;
let paths: string[];
let pauses: number[];

function orderIs(status: string, headers = {}, more = {}): Reply {
  const urls = {
    authorizations: [`${base}/authz`],
    finalize: `${base}/finalize`,
    certificate: `${base}/cert`,
  };
  return { headers: { location: `${base}/order`, ...headers }, body: { status, ...urls, ...more } };
}

function validating(retryAfter: string, error?: object): Reply {
  const challenges = [{ type: 'http-01', status: 'processing', url: `${base}/challenge`, error }];
  return { headers: { 'retry-after': retryAfter }, body: { status: 'pending', challenges } };
}

function problem(status: number, type: string, headers = {}): Reply {
  return { status, headers, body: { type: `urn:ietf:params:acme:error:${type}`, detail: 'No' } };
}

async function replyTo(path: string, request: string): Promise<Reply> {
  paths.push(path);
  if (path === '/finalize') {
    const { csr } = JSON.parse(Buffer.from(JSON.parse(request).payload, 'base64url').toString());
    const publicKey = await readSigningRequest(Buffer.from(csr, 'base64url').toString('base64'));
    chain = await issueDomainCertificate(authority, { publicKey, host }, Date.now());
  }
  const usual: Record<string, Reply> = {
    '/': {
      body: { newNonce: `${base}/nonce`, newAccount: `${base}/account`, newOrder: `${base}/new` },
    },
    '/account': { headers: { location: `${base}/me` } },
    '/new': orderIs('ready'),
    '/cert': { body: chain },
  };
  return script[path]?.shift() ?? usual[path] ?? orderIs('valid');
}

function order(
  replies: typeof script,
  more: Partial<AcmeOrderOptions> = {},
): Promise<IssuedCertificate> {
  [script, paths, pauses] = [replies, [], []];
  const clock = {
    now: () => 0,
    monotonic: () => pauses.reduce((sum, ms) => sum + ms, 0),
    sleep: async (ms: number) => void pauses.push(ms),
  };
  return orderCertificate({
    directory: base,
    accountKey: createKey(),
    host,
    clock,
    signal,
    ca,
    ...more,
  });
}

const count = (path: string): number => paths.filter((each) => each === path).length;

beforeAll(async () => {
  const tls = await issueTemporaryRootCertificate(Date.now());
  ca = tls.ca;
  authority = await createRouteCa(Date.now());
  server = createServer(tls, (request, response) => {
    void text(request).then(async (sent) => {
      const reply = await replyTo(request.url ?? '', sent);
      if (reply === 'cut') response.destroy();
      if (typeof reply === 'string') return;
      const { status = 200, headers, body = '' } = reply;
      response.writeHead(status, { 'replay-nonce': `n${paths.length}`, ...headers });
      response.end(typeof body === 'string' ? body : JSON.stringify(body));
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  base = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterAll(() => server.close().closeAllConnections());

test("polling heeds Retry-After, and counts a date from the CA's time", async () => {
  const dates = {
    date: 'Tue, 01 Jan 2030 00:00:00 GMT',
    'retry-after': 'Tue, 01 Jan 2030 00:00:20 GMT',
  };
  await order({
    '/finalize': [orderIs('processing', { 'retry-after': '7' })],
    '/order': [orderIs('processing', dates)],
  });
  expect(pauses).toEqual([7000, 20_000]);
});

test.each(['0', '-1', 'soon', 'Thu, 01 Jan 1970 00:00:00 GMT'])(
  'polling pauses despite a Retry-After of %s',
  async (value) => {
    await order({ '/finalize': [orderIs('processing', { 'retry-after': value })] });
    expect(pauses).toEqual([1000]);
  },
);

describe.each(['/authz', '/order'])('a CA that answers %s with a Retry-After of a day', (path) => {
  const slowFor = (polls: number): typeof script => {
    const isAuthorization = path === '/authz';
    const slow = isAuthorization ? validating('86400') : orderIs('processing', forADay);
    return {
      '/new': [orderIs('pending')],
      '/finalize': [orderIs('processing')],
      '/order': [orderIs('ready'), ...(isAuthorization ? [] : Array(polls).fill(slow))],
      '/authz': isAuthorization ? Array(polls).fill(slow) : [],
    };
  };

  test('gets ten minutes', async () => {
    await expect(order(slowFor(20))).resolves.toHaveProperty('pem');
    expect(pauses.filter((ms) => ms === 30_000)).toHaveLength(20);
  });

  test('imposes no rate limit if it never finishes', async () => {
    const result = order(slowFor(30));
    await expect(result).rejects.toThrow('more than 12 minutes');
    await expect(result).rejects.toHaveProperty('facts', {});
  });
});

test('a long validation of a host that leads elsewhere ends at once, and is no rate limit', async () => {
  const replies = {
    '/new': [orderIs('pending')],
    '/authz': [validating('5'), validating('86400')],
  };
  const result = order(replies, { reachesProxies: Promise.resolve(false) });
  await expect(result).rejects.toThrow('the host does not lead to the proxies');
  await expect(result).rejects.toHaveProperty('facts', {});
  expect(pauses).toEqual([5000]);
});

test('a rate limit of five minutes is passed on, although the order has time for it', async () => {
  const result = order({ '/new': [problem(429, 'rateLimited', { 'retry-after': '300' })] });
  await expect(result).rejects.toMatchObject({ facts: { retryAfterMs: 300_000 } });
});

test.each([
  ['/new', 429],
  ['/', 503],
])('a long Retry-After of %s with %d is passed on', async (path, status) => {
  const result = order({ [path]: [problem(status, 'busy', { 'retry-after': '7200' })] });
  await expect(result).rejects.toMatchObject({ facts: { retryAfterMs: 7_200_000 } });
  expect(count(path)).toBe(1);
});

test('a certificate is fetched although answers are lost', async () => {
  await order({
    '/finalize': ['cut'],
    '/cert': ['cut', problem(503, 'serverInternal', { 'retry-after': '9' })],
  });
  expect([count('/new'), count('/finalize'), pauses.at(-1)]).toEqual([1, 1, 9000]);
});

test('a challenge that an earlier attempt has begun is only waited for', async () => {
  const challenges = [{ type: 'http-01', status: 'processing', url: `${base}/challenge` }];
  await order({
    '/new': [orderIs('pending')],
    '/authz': [{ body: { status: 'pending', challenges } }],
    '/order': [orderIs('ready')],
  });
  expect([count('/authz'), count('/challenge')]).toEqual([2, 0]);
});

test('a challenge whose answer was lost is waited for, although the CA refuses the repeat', async () => {
  const challenges = [{ type: 'http-01', status: 'pending', url: `${base}/challenge` }];
  const pending = { body: { status: 'pending', challenges } };
  await order({
    '/new': [orderIs('pending')],
    '/authz': [pending, pending],
    '/challenge': ['cut', problem(409, 'conflict')],
    '/order': [orderIs('ready')],
  });
  expect([count('/authz'), count('/challenge'), count('/cert')]).toEqual([3, 2, 1]);
});

test('a CA that is busy for a moment does not cost the attempt', async () => {
  const busy = problem(503, 'rateLimited', { 'retry-after': '9' });
  const challenges = [{ type: 'http-01', status: 'pending', url: `${base}/challenge` }];
  await order({
    '/new': [busy, orderIs('pending')],
    '/authz': [{ body: { status: 'pending', challenges } }],
    '/challenge': [busy],
    '/order': [orderIs('ready')],
  });
  expect(pauses.slice(0, 2)).toEqual([9000, 9000]);
});

test('a validation that the CA keeps trying ends with its error, which is no rate limit', async () => {
  const trying = validating('30', { detail: 'No such host' });
  const result = order({ '/new': [orderIs('pending')], '/authz': Array(6).fill(trying) });
  await expect(result).rejects.toThrow('could not validate the host: No such host');
  await expect(result).rejects.toHaveProperty('facts', {});
});

test('a CA that wants an action of the operator has its page named', async () => {
  const body = { type: 'urn:ietf:params:acme:error:userActionRequired', instance: `${base}/terms` };
  await expect(order({ '/new': [{ status: 403, body }] })).rejects.toThrow(`visit ${base}/terms`);
});

test('an account that the CA has forgotten is made again', async () => {
  await order({ '/new': [problem(400, 'accountDoesNotExist')] });
  expect(count('/account')).toBe(2);
});

test.each<[string, () => typeof script]>([
  [
    'requires an external account',
    () => ({ '/account': [problem(403, 'externalAccountRequired')] }),
  ],
  ['No (badNonce)', () => ({ '/new': Array.from({ length: 21 }, () => problem(400, 'badNonce')) })],
  [
    'status 400: Refused; CAA forbids it (caa)',
    () => ({
      '/new': [
        {
          status: 400,
          body: { detail: 'Refused', subproblems: [{ type: 'caa', detail: 'CAA forbids it' }] },
        },
      ],
    }),
  ],
  [
    'no certificate: Weak key',
    () => ({ '/finalize': [orderIs('invalid', {}, { error: { detail: 'Weak key' } })] }),
  ],
  [
    'does not offer the challenge',
    () => ({ '/new': [orderIs('pending')], '/authz': [orderIs('pending')] }),
  ],
  ['no valid ACME directory', () => ({ '/': [{ body: '<html>' }] })],
  ['status 302', () => ({ '/': [{ status: 302, headers: { location: base } }] })],
  [
    'does not use https',
    () => ({ '/new': [orderIs('ready', {}, { finalize: base.replace('https', 'http') })] }),
  ],
  [
    'more than 262144 bytes',
    () => ({ '/new': Array.from({ length: 4 }, () => ({ body: 'x'.repeat(300_000) })) }),
  ],
  ['no readable certificate', () => ({ '/cert': [{ body: 'nothing' }] })],
  ['for another key', () => ({ '/cert': [{ body: authority.cert }] })],
])('an order fails with "%s"', async (message, replies) => {
  await expect(order(replies())).rejects.toThrow(message);
});

test('a certificate for another host is refused', async () => {
  await expect(order({}, { host: 'www.example' })).rejects.toThrow('for another host');
});

test('a CA that is not trusted gets no request', async () => {
  await expect(order({}, { ca: authority.cert })).rejects.toThrow('secret set acme_root.pem');
  expect(paths).toEqual([]);
});

test('a request without an answer ends', async () => {
  [script, paths] = [{ '/slow': ['hang'] }, []];
  await expect(
    httpRequestOnce(new URL('/slow', base), { ca, signal, limitMs: 20 }),
  ).rejects.toThrow('no answer');
});

test('a chain has to be in order, and loses all that is no certificate', async () => {
  const key = createKey();
  const leaf = await issueDomainCertificate(
    authority,
    { publicKey: publicKeyOf(key), host },
    Date.now(),
  );
  expect(checkCertificateChain(createKey() + leaf + authority.cert, { key, host }).pem).toBe(
    key + leaf + authority.cert,
  );
  expect(() => checkCertificateChain(leaf + ca, { key, host })).toThrow(
    'have not signed each other',
  );
});

test.each(['/authz', '/order', '/finalize', '/cert'])(
  'a 404 for %s from a replica that lags is retried',
  async (path) => {
    const replies = {
      '/new': [orderIs('pending')],
      '/order': [orderIs('ready'), orderIs('ready')],
    };
    const usual = path === '/order' ? replies['/order'] : [];
    await expect(
      order({ ...replies, [path]: [problem(404, 'malformed'), ...usual] }),
    ).resolves.toHaveProperty('pem');
  },
);

test('an order that a replica still calls ready is polled again', async () => {
  await order({ '/finalize': [orderIs('processing')], '/order': [orderIs('ready')] });
  expect([count('/finalize'), count('/order')]).toEqual([1, 2]);
});
