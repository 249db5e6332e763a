import type { DetailedPeerCertificate } from 'node:tls';
import { errorCodeOf, InvalidInputError, MusterError } from '@muster/core/runtime/errors';
import type { JoiningMachine, IssuedCertificates } from '@muster/protocol/bodies';
import { caFingerprintOf, nodeCrypto } from '@muster/trust/keys';
import { apiPort, serverName, serverUrl } from '@muster/trust/names';
import { splitJoinToken } from '@muster/trust/tokens';
import { createSigningRequest } from '@muster/trust/x509';
import { createApiClient } from './client.ts';
import { parseEndpoint, unreachableError, UnreachableError } from './endpoint.ts';
import type { ClientTls } from './endpoint.ts';
import { fetchServerTime } from './server-time.ts';
import type { Dialer } from './stream-agent.ts';

/** The host is no server of the token's cluster. The secret has not been sent to it. */
export class WrongClusterError extends MusterError {
  readonly code = 'wrong-cluster';
}

/** Says how to reach a server. The default is a direct connection. */
export interface ServerRoute {
  /** It has to try the servers itself, so only the first address is used. */
  readonly dialer?: Dialer;
  /** The timeout for connecting to the last address. */
  readonly connectMs?: number;
}

export interface JoinOptions extends ServerRoute {
  /** `HOST` or `HOST:PORT` of servers. The first one that proves to be a server is asked. */
  readonly addresses: readonly string[];
  readonly token: string;
  /** The private key for the certificates. It is not sent. */
  readonly key: string;
  /** The machine that joins. Absent if a person or program logs in. */
  readonly machine?: JoiningMachine;
  /** Passed to `EtcdAccessHooks.admit` on the server. */
  readonly details?: Readonly<Record<string, unknown>>;
  readonly timeoutMs?: number;
}

const handshakeMs = { withOthersLeft: 2000, last: 10_000 };

/**
 * Exchanges a token for certificates. A first connection only fetches the CA, which has to match
 * the token. The secret goes over a second one, which trusts only servers of that CA.
 * @throws {WrongClusterError | UnreachableError | ApiError | InvalidInputError}
 */
export async function joinCluster(options: JoinOptions): Promise<IssuedCertificates> {
  const { addresses, key, machine, details, dialer, timeoutMs = 60_000 } = options;
  const { fingerprint, secret } = splitJoinToken(options.token);
  const { url, ca } = await findServer(addresses, { fingerprint, owner: 'this token' }, options);
  const tls = { ca, servername: serverName };
  const settings = { tls, timeoutMs, checksVersion: machine !== undefined };
  const client = createApiClient({ endpoint: url, ...settings, ...(dialer && { dialer }) });
  try {
    return await client.join({
      secret,
      request: await createSigningRequest(key),
      time: Date.now(),
      ...(machine === undefined ? {} : { machine }),
      ...(details === undefined ? {} : { details }),
    });
  } catch (error) {
    const code = error instanceof UnreachableError ? errorCodeOf(error.cause) : '';
    if (code !== 'CERT_NOT_YET_VALID' && code !== 'CERT_HAS_EXPIRED') throw error;
    const time = await fetchServerTime(url);
    const there = time === null ? 'an unknown time' : new Date(time).toISOString();
    throw new InvalidInputError(
      `the certificate of ${url} is not valid now: it is ${new Date().toISOString()} here and ${there} there; set the clocks right`,
    );
  }
}

/**
 * Finds a server of the cluster that issued a certificate, and checks that it still accepts it.
 * @param owner - completes "the cluster of …" in errors
 * @returns the URL of the server that responded, and the URLs of all servers that it knows
 * @throws {ApiError} 403, if the cluster has revoked the certificate or does not know it
 * @throws {WrongClusterError | UnreachableError | InvalidInputError}
 */
export async function findServerAcceptingCertificate(
  addresses: readonly string[],
  { tls, owner }: { readonly tls: ClientTls & { readonly ca: string }; readonly owner: string },
  route: ServerRoute = {},
): Promise<{ url: string; servers: readonly string[] }> {
  const wanted = { fingerprint: caFingerprintOf(tls.ca), owner };
  const { url } = await findServer(addresses, wanted, route);
  let servers: readonly string[] = [];
  await createApiClient({
    endpoint: url,
    tls: { ...tls, servername: serverName },
    onServers: (urls) => (servers = urls),
    ...(route.dialer && { dialer: route.dialer }),
  }).version();
  return { url, servers };
}

/** Asks a server for new certificates with the same key. */
export function renewCertificate(options: {
  readonly servers: readonly string[];
  readonly tls: ClientTls;
}): Promise<IssuedCertificates> {
  const tls = { ...options.tls, servername: serverName };
  return createApiClient({ endpoint: options.servers.join(','), tls }).renewCertificate();
}

/** @param address - `HOST`, `HOST:PORT`, an IPv6 address or an https URL */
export function urlOfAddress(address: string): string {
  // A token would pass for a host name, and errors would repeat its secret.
  if (/muster1_[\da-f]{64}/.test(address)) {
    throw new InvalidInputError(
      'the address of a server has to come before the token, as an argument of its own',
    );
  }
  if (process.getBuiltinModule('node:net').isIPv6(address)) return serverUrl(address);
  const pattern = /^(?:https:\/\/)?([\w.-]+|\[[\da-f:.]+\])(?::(\d+))?\/?$/i;
  const [, host, port = apiPort] = pattern.exec(address.trim()) ?? [];
  const url = `https://${host}:${port}`;
  if (host !== undefined && URL.canParse(url)) return url;
  throw new InvalidInputError(`the address ${JSON.stringify(address)} must be HOST or HOST:PORT`);
}

interface WantedCluster {
  /** The fingerprint of the cluster's CA. */
  readonly fingerprint: string;
  readonly owner: string;
}

async function findServer(
  addresses: readonly string[],
  wanted: WantedCluster,
  { dialer, connectMs = handshakeMs.last }: ServerRoute,
): Promise<{ url: string; ca: string }> {
  const all = addresses.map((address) => ({ address, url: urlOfAddress(address) }));
  const servers = dialer === undefined ? all : all.slice(0, 1);
  let failure: unknown = new InvalidInputError('the address of a server is missing');
  for (const [i, { address, url }] of servers.entries()) {
    const limitMs = i < servers.length - 1 ? handshakeMs.withOthersLeft : connectMs;
    try {
      return { url, ca: findAuthority(await fetchChain(url, limitMs, dialer), wanted, address) };
    } catch (error) {
      // Prefer to report an unreachable address: it may be the right one, and worth a retry.
      if (!(failure instanceof UnreachableError)) failure = error;
    }
  }
  if (!(failure instanceof UnreachableError) || errorCodeOf(failure.cause) !== 'ECONNREFUSED')
    throw failure;
  const hint = 'a server listens only at the address that "musterctl list-machines" shows';
  throw new UnreachableError(`${failure.message}; ${hint}`, { cause: failure.cause });
}

function findAuthority(
  chain: readonly Buffer[],
  { fingerprint, owner }: WantedCluster,
  address: string,
): string {
  const [own, ...issuers] = chain.map((der) => new (nodeCrypto().X509Certificate)(der));
  const ca = issuers.find((cert) => caFingerprintOf(cert.toString()) === fingerprint);
  if (own === undefined || ca === undefined || !own.verify(ca.publicKey)) {
    throw new WrongClusterError(`${address} does not belong to the cluster of ${owner}`);
  }
  if (own.checkHost(serverName, { subject: 'never' }) === undefined) {
    throw new WrongClusterError(`${address} is no server of this cluster: name one of its servers`);
  }
  return ca.toString();
}

/** Returns the certificates that a server shows, its own first. They are not checked. */
function fetchChain(url: string, limitMs: number, dialer?: Dialer): Promise<Buffer[]> {
  const endpoint = parseEndpoint(url);
  if (endpoint.type === 'unix') throw new TypeError('a server has a TCP address');
  const { host, port } = endpoint;
  const { connect } = process.getBuiltinModule('node:tls');
  return new Promise((resolve, reject) => {
    const stream = dialer?.dial(endpoint);
    const shown = dialer === undefined ? url : `${url} ${dialer.via}`;
    const fail = (cause: unknown): void => reject(unreachableError({ ...endpoint, shown }, cause));
    stream?.on('error', fail);
    const target = stream === undefined ? { host, port } : { socket: stream };
    const socket = connect({ ...target, servername: serverName, rejectUnauthorized: false });
    const giveUp = (): void =>
      void socket.destroy(new Error(`no answer within ${limitMs / 1000} s`));
    const timer = setTimeout(giveUp, limitMs);
    socket.once('close', () => clearTimeout(timer));
    socket.on('error', fail);
    socket.once('secureConnect', () => {
      const chain = new Set<Buffer>();
      let cert: Partial<DetailedPeerCertificate> | undefined = socket.getPeerCertificate(true);
      // A CA is its own issuer.
      while (cert?.raw !== undefined && !chain.has(cert.raw)) {
        chain.add(cert.raw);
        cert = cert.issuerCertificate;
      }
      socket.destroy();
      resolve([...chain]);
    });
  });
}
