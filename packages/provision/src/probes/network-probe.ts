import { request as httpRequest } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { connect, isIP, isIPv6 } from 'node:net';
import type { Socket } from 'node:net';
import type { ProbeRequest, ProbeResult } from '@muster/core/interfaces/prober';
import type { Probe } from '@muster/core/model/check-state';
import { errorCodeOrText } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { formatTimeSpan } from '@muster/core/text/time-span';

export type NetworkProbe = Extract<Probe, { port: number }>;

/** A probe's result, before the description of the request is added. */
type Answer =
  | Exclude<ProbeResult, { type: 'failed' }>
  | { readonly type: 'failed'; code: string; answer: string; excerpt?: string };

/** A body is read only so that the server does not log a broken connection for each probe. */
const maxBodyBytes = 64 * 1024;
const maxBodyMs = 200;

const excerptBytes = 200;
const maxLocationLength = 100;

/** These errors mean that this machine is short of resources, so the probe does not count. */
const shortages = ['EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM', 'EADDRNOTAVAIL'];

export function describeProbe(probe: NetworkProbe, address: string): string {
  const target = `${isIPv6(address) ? `[${address}]` : address}:${probe.port}`;
  if (probe.type === 'tcp') return `connect to ${target}`;
  const host = probe.host === null ? '' : ` (Host: ${probe.host})`;
  return `GET ${probe.isTls ? 'https' : 'http'}://${target}${probe.path}${host}`;
}

interface Target extends Pick<ProbeRequest, 'timeoutMs' | 'route'> {
  readonly address: string;
}

/**
 * Runs a health check. If the connection is refused, it finds out whether the program listens only
 * on loopback, where other machines cannot reach it.
 */
export async function probeService(
  probe: NetworkProbe,
  target: Target,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const isRefused = (result: ProbeResult): boolean =>
    result.type === 'failed' && result.fault.code === 'refused';
  const first = await probeNetwork(probe, target, signal);
  if (!isRefused(first)) return first;
  const tcp = { type: 'tcp', port: probe.port, address: null } as const;
  for (const address of ['127.0.0.1', '::1'].filter((each) => each !== target.address)) {
    if ((await probeOnce(tcp, { ...target, address }, signal)).type !== 'passed') continue;
    // A program that is starting may have opened the port on all addresses in the meantime.
    const again = await probeNetwork(probe, target, signal);
    if (again.type !== 'failed' || !isRefused(again)) return again;
    const answer =
      isIPv6(target.address) && !isIPv6(address)
        ? 'connection refused (the port is open only for IPv4, and this machine needs IPv6: listen on ::, and give a container a network with IPv6=true)'
        : `connection refused (the port is open only on ${address}, not on all addresses)`;
    return { type: 'failed', fault: { ...again.fault, code: 'loopback', answer } };
  }
  return first;
}

/**
 * Runs one TCP or HTTP health check on a new connection. Never rejects. A unit with a route first
 * gets the request that the proxy would send. Some services do not serve their health check under
 * their public host name, so a plain request follows if the first is rejected.
 */
async function probeNetwork(
  probe: NetworkProbe,
  { route, ...target }: Target,
  signal: AbortSignal,
): Promise<ProbeResult> {
  if (probe.type !== 'http' || route === undefined) return probeOnce(probe, target, signal);
  // A star is not valid in the header Host, so a wildcard gets a name that it covers.
  const asProxy = { ...probe, host: probe.host ?? route.host.replace('*', 'muster-check') };
  const first = await probeOnce(asProxy, { ...target, route }, signal);
  if (first.type !== 'failed' || ['timeout', 'refused'].includes(first.fault.code)) return first;
  const plain = await probeOnce(probe, target, signal);
  return plain.type === 'passed' ? plain : first;
}

async function probeOnce(
  probe: NetworkProbe,
  { address, timeoutMs, route }: Target,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const { promise, resolve: end } = Promise.withResolvers<Answer>();
  const timeOut = (): void => end(failed('timeout', timeoutMessage(timeoutMs)));
  let timer = setTimeout(timeOut, timeoutMs);
  const connection =
    probe.type === 'tcp'
      ? open(address, probe.port, end)
      : get(probe, { address, route }, (response) => {
          const finish = readAnswer(response, end);
          clearTimeout(timer);
          timer = setTimeout(finish, maxBodyMs);
        });
  connection.on('error', (error: Error) => end(answerTo(error)));
  signal.addEventListener('abort', timeOut, { once: true });
  const result = await promise;
  signal.removeEventListener('abort', timeOut);
  clearTimeout(timer);
  connection.destroy();
  if (result.type !== 'failed') return result;
  const { type, code, answer, excerpt = '' } = result;
  const fault = { code, question: describeProbe(probe, address), answer };
  return excerpt === '' ? { type, fault } : { type, fault, excerpt };
}

function open(host: string, port: number, end: (answer: Answer) => void): Socket {
  const socket = connect({ host, port }, () => {
    // If nothing listens, Linux may pick the same port as source, connecting the socket to itself.
    const isSelf = socket.localPort === port && socket.localAddress === socket.remoteAddress;
    end(isSelf ? failed('refused', 'connection refused') : { type: 'passed' });
    // A normal close would leave the port in TIME_WAIT, and the unit might fail to bind it.
    if (isSelf) socket.resetAndDestroy();
  });
  return socket;
}

function get(
  { isTls, host, port, path }: Extract<Probe, { type: 'http' }>,
  { address, route }: Omit<Target, 'timeoutMs'>,
  onResponse: (response: IncomingMessage) => void,
) {
  const headers = {
    'user-agent': 'muster-check',
    ...(host === null ? {} : { host }),
    ...(route && { 'x-forwarded-proto': route.isPlain ? 'http' : 'https' }),
  };
  const options = { host: address, port, path, headers, agent: false };
  // Skip verification: the connection is local, and the certificate is for public host names.
  const tls = { rejectUnauthorized: false, servername: host === null || isIP(host) ? '' : host };
  const request = isTls ? httpsRequest({ ...options, ...tls }) : httpRequest(options);
  return request.on('response', onResponse).end();
}

/** Evaluates the status, and reads the body. @returns a function that ends the reading early */
function readAnswer(response: IncomingMessage, end: (answer: Answer) => void): () => void {
  const { statusCode: status = 0, headers } = response;
  let first = Buffer.alloc(0);
  let bytes = 0;
  const finish = (): void => {
    if (status >= 200 && status <= 299) return end({ type: 'passed' });
    const isRedirect = status >= 300 && status <= 399 && headers.location !== undefined;
    const answer = isRedirect
      ? failed('redirect', `${status} to ${harmless(headers.location ?? '')}`)
      : failed('status', String(status));
    end({ ...answer, excerpt: outputExcerpt(first) });
  };
  response.on('data', (chunk: Buffer) => {
    if (bytes < excerptBytes) first = Buffer.concat([first, chunk]).subarray(0, excerptBytes);
    bytes += chunk.length;
    if (bytes >= maxBodyBytes) finish();
  });
  response.on('end', finish).on('error', finish);
  return finish;
}

export function outputExcerpt(answer: Buffer): string {
  return escapeControls(answer.toString().replace(/\s+/g, ' ').trim());
}

export function timeoutMessage(timeoutMs: number): string {
  return `no answer in ${formatTimeSpan(timeoutMs)}`;
}

/** Strips query and user from a redirect's URL, as read-only users must not see secrets there. */
function harmless(location: string): string {
  const plain = location
    .replace(/[?#].*/s, '')
    .replace(/\/\/[^/]*@/, '//')
    .replace(/[^!-~]/g, '?');
  return truncateText(plain, maxLocationLength);
}

export function truncateText(text: string, length: number): string {
  return text.length > length ? `${text.slice(0, length)}...` : text;
}

function answerTo(error: Error): Answer {
  const code = errorCodeOrText(error);
  if (shortages.includes(code)) return { type: 'void', reason: `cannot connect: ${code}` };
  if (code === 'ECONNREFUSED') return failed('refused', 'connection refused');
  if (code === 'ECONNRESET' || code === 'EPIPE')
    return failed('connection', 'connection closed without an answer');
  if (code.startsWith('HPE_')) return failed('connection', 'the answer is not HTTP');
  if (code === 'EPROTO' || code.startsWith('ERR_SSL'))
    return failed('connection', 'the TLS handshake failed');
  return failed('connection', `connection failed (${code})`);
}

function failed(code: string, answer: string): Extract<Answer, { type: 'failed' }> {
  return { type: 'failed', code, answer };
}
