// needs: pebble
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { RequestListener } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { connect } from 'node:net';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';
import { freePort } from '@muster/registry/testing/etcd';
import { issueTemporaryRootCertificate } from '@muster/trust/certificates';
import { createKey } from '@muster/trust/keys';
import { accountThumbprint } from './account-key.ts';
import { orderCertificate } from './acme-order.ts';
import { answersChallenge } from './create-issuers.ts';
import type { AcmeOrderRequest, IssuedCertificate } from './issuers.ts';

const folder = mkdtempSync(join(tmpdir(), 'muster-pebble-'));
const accountKey = createKey();
const { signal } = new AbortController();
const children: ChildProcess[] = [];
const answerChallenge: RequestListener = ({ url = '', headers }, response) => {
  if (headers.host?.startsWith('lost.')) response.statusCode = 404;
  response.end(`${basename(url)}.${accountThumbprint(accountKey)}`);
};
const proxy = createServer(answerChallenge);
const env = {
  PATH: process.env['PATH'],
  PEBBLE_VA_NOSLEEP: '1',
  PEBBLE_WFE_NONCEREJECT: '25',
  PEBBLE_AUTHZREUSE: '100',
};
let httpPort: number;
let order: (host: string, more?: Partial<AcmeOrderRequest>) => Promise<IssuedCertificate>;
let startPebble: (settings?: object) => Promise<string>;

/** Returns the address at which the program listens. It tries another port if one was taken. */
async function start(program: string, argsFor: (address: string) => string[]): Promise<string> {
  for (let tries = 0; tries < 5; tries += 1) {
    const port = await freePort();
    const child = spawn(program, argsFor(`127.0.0.1:${port}`), {
      cwd: folder,
      env,
      stdio: 'ignore',
    });
    children.push(child);
    while (child.exitCode === null && !child.killed) {
      await sleep(20);
      const socket = connect(port, '127.0.0.1');
      const isOpen = await once(socket, 'connect').then(Boolean, () => false);
      socket.destroy();
      if (isOpen) return `127.0.0.1:${port}`;
    }
    if (child.killed) break;
  }
  throw new Error(`${program} does not start`);
}

beforeAll(async () => {
  const { ca, cert, key } = await issueTemporaryRootCertificate(Date.now());
  writeFileSync(join(folder, 'tls.pem'), cert + key);
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  httpPort = (proxy.address() as AddressInfo).port;
  const unused = [
    '-defaultIPv6=',
    '-http01=',
    '-https01=',
    '-tlsalpn01=',
    '-management=127.0.0.1:0',
  ];
  const dns = await start('pebble-challtestsrv', (address) => [`-dns01=${address}`, ...unused]);
  startPebble = async (settings) => {
    const address = await start('pebble', (listenAddress) => {
      const tls = { certificate: 'tls.pem', privateKey: 'tls.pem' };
      const pebble = { listenAddress, ...tls, httpPort, ...settings };
      writeFileSync(join(folder, 'config.json'), JSON.stringify({ pebble }));
      return ['-strict', '-config=config.json', `-dnsserver=${dns}`];
    });
    return `https://${address}/dir`;
  };
  const directory = await startPebble();
  const clock = { now: Date.now, monotonic: () => performance.now(), sleep: () => sleep(30) };
  order = (host, more) =>
    orderCertificate({ directory, accountKey, host, clock, signal, ca, ...more });
}, 60_000);

afterAll(() => {
  for (const child of children) child.kill('SIGKILL');
  proxy.close().closeAllConnections();
  rmSync(folder, { recursive: true });
});

test.each(['shop.example', `${'a'.repeat(60)}.shop.example`])(
  '%s gets a certificate, and another',
  async (host) => {
    const [first, second] = [await order(host), await order(host)];
    expect(first.pem.match(/(?<=BEGIN )[A-Z ]+/g)).toEqual([
      'PRIVATE KEY',
      'CERTIFICATE',
      'CERTIFICATE',
    ]);
    expect(() => createSecureContext({ key: second.pem, cert: second.pem })).not.toThrow();
    expect(second.pem).not.toBe(first.pem);
    expect(second.notAfter).toBeGreaterThan(Date.now());
  },
);

test('a failed challenge says what the CA has seen', async () => {
  await expect(order('lost.example')).rejects.toThrow(
    /could not validate the host: .*404 \(unauthorized\)$/,
  );
});

test("the leader's own probe needs the right thumbprint", async () => {
  const probe = (key: string): Promise<boolean> =>
    answersChallenge(`127.0.0.1:${httpPort}`, accountThumbprint(key), signal);
  expect([await probe(accountKey), await probe(createKey())]).toEqual([true, false]);
});

test("the leader's own probe follows a CDN's redirect to HTTPS", async () => {
  const { cert, key } = await issueTemporaryRootCertificate(Date.now());
  const secure = createTlsServer({ cert, key }, answerChallenge);
  const plain = createServer(({ url }, response) => {
    const location = `https://127.0.0.1:${(secure.address() as AddressInfo).port}${url}`;
    response.writeHead(301, { location }).end();
  });
  for (const server of [secure, plain]) await once(server.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(plain.address() as AddressInfo).port}`;
  const answers = await answersChallenge(host, accountThumbprint(accountKey), signal);
  for (const server of [secure, plain]) server.close();
  expect(answers).toBe(true);
});

test('an external account is bound once, and only with the right key', async () => {
  const [key, wrong] = [1, 2].map(() => randomBytes(32).toString('base64url'));
  const directory = await startPebble({
    externalAccountBindingRequired: true,
    externalAccountMACKeys: { ann: key },
  });
  const orderWith = (externalAccount?: string) =>
    order('shop.example', { directory, externalAccount });
  await expect(orderWith()).rejects.toThrow('musterctl secret set acme_account');
  await expect(orderWith(`ann:${key}`)).rejects.toThrow(/^acme_account needs the key ID/);
  await expect(orderWith(`ann ${wrong}`)).rejects.toThrow(/external account binding/);
  for (const account of [`ann ${key} ann@example.com\n`, `ann ${wrong}`])
    expect((await orderWith(account)).hosts).toEqual(['shop.example']);
}, 30_000);
