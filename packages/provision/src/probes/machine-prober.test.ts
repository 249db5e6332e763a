import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { IncomingHttpHeaders, RequestListener } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { createServer as createTcpServer } from 'node:net';
import type { Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ProbeResult } from '@muster/core/interfaces/prober';
import type { Probe } from '@muster/core/model/check-state';
import { createClock } from '../../../host/src/runtime/clock.ts';
import { UnitHealthProber } from './machine-prober.ts';

const nothing = (): void => undefined;
const log = { debug: nothing, info: nothing, warn: nothing, error: nothing };
const clock = createClock();

let directory: string;
let prober: UnitHealthProber;
let server: Server | undefined;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'muster-probes-'));
  const env = { XDG_RUNTIME_DIR: directory, PATH: directory };
  const address = (): string => '127.0.0.1';
  prober = new UnitHealthProber({ manager: 'user', env, directory, address, clock, log });
});
afterEach(async () => {
  server?.close();
  await prober.close();
  rmSync(directory, { recursive: true });
});

async function listen(made: Server): Promise<number> {
  server = made;
  await once(made.listen(0, '127.0.0.1'), 'listening');
  const address = made.address();
  return typeof address === 'object' ? (address?.port ?? 0) : 0;
}

function ask(probe: Probe, timeoutMs = 20_000, unit = 'web.service'): Promise<ProbeResult> {
  return prober.probe({ unit, text: '', probe, timeoutMs }, new AbortController().signal);
}

const http = { type: 'http', isTls: false, host: null, path: '/up?a=b', address: null } as const;

async function askHttp(listener: RequestListener, timeoutMs?: number): Promise<ProbeResult> {
  return ask({ ...http, port: await listen(createServer(listener)) }, timeoutMs);
}

test('HOST is only a header, and each probe has a connection of its own', async () => {
  const seen: string[] = [];
  const ports = new Set<unknown>();
  const port = await listen(
    createServer(({ headers, url, socket }, response) => {
      seen.push(`${headers.host} ${url}`);
      ports.add(socket.remotePort);
      response.writeHead(204).end();
    }),
  );
  const probe = { ...http, port, host: 'shop.example' };
  expect([await ask(probe), await ask(probe)]).toEqual([{ type: 'passed' }, { type: 'passed' }]);
  expect(seen).toEqual(['shop.example /up?a=b', 'shop.example /up?a=b']);
  expect(ports.size).toBe(2);
});

test('https passes with a certificate that is self-signed and for another name', async () => {
  const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
  const files = ['-keyout', 'key', '-out', 'cert', '-subj', '/CN=other.example'];
  execFileSync('openssl', ['req', '-x509', ...curve, ...files], { cwd: directory, stdio: 'pipe' });
  const [key, cert] = ['key', 'cert'].map((name) => readFileSync(join(directory, name)));
  const names: unknown[] = [];
  const made = createTlsServer({ key, cert }, (_, response) => response.end());
  made.on('secureConnection', ({ servername }) => names.push(servername));
  const probe = { ...http, isTls: true, port: await listen(made) };
  expect(await ask(probe)).toEqual({ type: 'passed' });
  expect(await ask({ ...probe, host: 'shop.example' })).toEqual({ type: 'passed' });
  expect(names).toEqual([false, 'shop.example']);
});

test('of a failed answer only the beginning is kept, as plain text', async () => {
  const result = await askHttp((_, response) => {
    response.writeHead(500).end(`\x1b[2Jno\ndatabase${'!'.repeat(1e6)}`);
  });
  expect(result).toMatchObject({
    fault: { code: 'status', answer: '500' },
    excerpt: `\\x1b[2Jno database${'!'.repeat(185)}`,
  });
});

test.each([
  ['https://me:secret@shop.example/up?token=1', 'https://shop.example/up'],
  [`/a\tb${'c'.repeat(200)}`, `/a?b${'c'.repeat(96)}...`],
])('a redirect is named, and not followed: %s', async (location, shown) => {
  const result = await askHttp((_, response) => response.writeHead(301, { location }).end());
  expect(result).toMatchObject({ fault: { code: 'redirect', answer: `301 to ${shown}` } });
});

test('a body that never ends does not hold up the result', async () => {
  expect(await askHttp((_, response) => response.write('a'))).toEqual({ type: 'passed' });
});

test('a server that does not answer runs into the time limit', async () => {
  expect(await askHttp(nothing, 100)).toMatchObject({
    fault: { code: 'timeout', answer: 'no answer in 100ms' },
  });
});

test.each([
  [false, 'SSH-2.0\r\n', 'the answer is not HTTP'],
  [false, '', 'connection closed without an answer'],
  [true, 'HTTP/1.1 400 Bad Request\r\n\r\n', 'the TLS handshake failed'],
])('another protocol is named (TLS: %s, %j)', async (isTls, sent, answer) => {
  const port = await listen(
    createTcpServer((socket) => socket.on('error', nothing).once('data', () => socket.end(sent))),
  );
  expect(await ask({ ...http, isTls, port })).toMatchObject({ fault: { answer } });
});

test('tcp passes while the port accepts connections', async () => {
  const port = await listen(createTcpServer((socket) => socket.destroy()));
  const probe = { type: 'tcp', port, address: null } as const;
  expect(await ask(probe)).toEqual({ type: 'passed' });
  await new Promise((resolve) => server?.close(resolve));
  expect(await ask(probe)).toMatchObject({ fault: { code: 'refused' } });
});

test('a program that listens only on loopback is told so', async () => {
  const port = await listen(createServer((_, response) => response.end()));
  const probe = { ...http, port, address: '127.0.0.2' };
  expect(await ask(probe)).toMatchObject({
    fault: { code: 'loopback', answer: expect.stringContaining('open only on 127.0.0.1') },
  });
  expect(await ask({ ...probe, address: '::1' })).toMatchObject({
    fault: { answer: expect.stringContaining('open only for IPv4') },
  });
  await new Promise((resolve) => server?.close(resolve));
  expect(await ask(probe)).toMatchObject({ fault: { answer: 'connection refused' } });
});

test('containers share one podman ps, whose failure does not count', async () => {
  const podman = join(directory, 'podman');
  const lines = ['a.service Up 2 hours (healthy)', 'b.service Up 1 second (unhealthy)'];
  writeFileSync(podman, `#!/bin/sh\necho >>${podman}.calls\necho '${lines.join('\n')}'\n`);
  chmodSync(podman, 0o755);
  const about = (name: string) => ask({ type: 'container' }, 0, `${name}.service`);
  expect(await Promise.all(['a', 'b', 'c'].map(about))).toMatchObject([
    { type: 'passed' },
    { fault: { code: 'container' } },
    { fault: { code: 'no-verdict' } },
  ]);
  expect(readFileSync(`${podman}.calls`, 'utf8')).toBe('\n');
  writeFileSync(podman, '#!/bin/sh\nexit 125\n');
  expect(await about('a')).toMatchObject({ type: 'void' });
});

test.each<[string, string, (headers: IncomingHttpHeaders) => boolean]>([
  [
    'only through the proxy',
    'blog.test',
    (h) => h.host === 'blog.test' && h['x-forwarded-proto'] === 'https',
  ],
  ['only outside of its public host', 'blog.test', ({ host }) => host !== 'blog.test'],
  ['only below its wildcard', '*.blog.test', ({ host }) => host === 'muster-check.blog.test'],
])('a unit with a route passes if it answers %s', async (_, routeHost, answers) => {
  const port = await listen(
    createServer(({ headers }, response) => response.writeHead(answers(headers) ? 200 : 400).end()),
  );
  const route = { host: routeHost, isPlain: false };
  const request = {
    unit: 'web.service',
    text: '',
    probe: { ...http, port },
    timeoutMs: 20_000,
    route,
  };
  expect(await prober.probe(request, new AbortController().signal)).toEqual({ type: 'passed' });
});
