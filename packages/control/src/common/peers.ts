import type { IncomingMessage } from 'node:http';
import { Agent } from 'node:https';
import { checkServerIdentity, createSecureContext } from 'node:tls';
import type { SecureContext } from 'node:tls';
import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import { UnreachableError } from '@muster/client/endpoint';
import type { ClientTls } from '@muster/client/endpoint';
import type { AccessRegistry, IdentityView } from '@muster/core/interfaces/access';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { generationFromSerial } from '@muster/core/model/access';
import type { MachineRole } from '@muster/core/model/access';
import type { Machine } from '@muster/core/model/machine';
import { messageOf } from '@muster/core/runtime/errors';
import { shorten } from '@muster/protocol/schemas/quoted';
import { machineDnsName } from '@muster/trust/names';
import { serversOnlyMessage } from './cluster-access.ts';
import { RequestError } from './errors.ts';

/** A CA, a certificate and its key as PEM texts, not as file names. */
export interface TlsMaterial {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** Returns a client for another machine's API. Its bundle requests are never forwarded. */
export type Peers = (machine: string, apiUrl: string) => Promise<ApiClient>;

/** A machine as a server knows it while etcd is unavailable. */
export interface MachineInOutage {
  readonly id: string;
  readonly names: string[];
  readonly apiUrl: string;
}

export interface PeerContext {
  readonly peers: Peers;
  /** Lists the last known machines while etcd has no leader. The list is empty while it has one. */
  readonly machinesInOutage?: () => Promise<readonly MachineInOutage[]>;
  readonly access?: { readonly role: MachineRole } | undefined;
  /** The confined project on whose behalf other machines are called. See `projectScopedContext`. */
  readonly confinedTo?: string;
}

type PeerRequest = Parameters<ApiClient['rawGet']>[0] & {
  readonly machine: string;
  readonly apiUrl: string;
};

interface PeerResponse {
  readonly status: number;
  readonly contentType: string;
  /** Begins with an empty chunk as soon as the other machine has sent its headers. */
  readonly body: AsyncIterable<Uint8Array>;
}

/** An idle TLS connection stays open this long, which outlasts a slow round of `top` and its pause. */
export const peerKeepAliveMs = 30_000;

interface Pool {
  /** Parsing the certificates costs about as much as a handshake, so all agents share the result. */
  readonly secureContext: SecureContext;
  /** The keep-alive agent of each machine, by machine id. */
  readonly agents: Map<string, Agent>;
}

const pools = new WeakMap<TlsMaterial, Pool>();

/**
 * Returns the function with which this machine gets a client for another one. A worker publishes
 * its own URL, so the URL proves nothing. The certificate has to name the machine, and must not be
 * revoked.
 * @param tls - null if the cluster uses plain HTTP
 * @param access - absent if the cluster was set up by hand
 */
export function createPeers(
  tls: TlsMaterial | null,
  access?: { readonly registry: AccessRegistry },
): Peers {
  return async (machine, apiUrl) => {
    const target = { endpoint: apiUrl, isPeer: true, user: 'musterd' };
    // A machine must not make this one call its own socket, or a list of addresses.
    if (!/^https?:\/\/[^,]+$/.test(apiUrl) || !URL.canParse(apiUrl)) {
      throw peerUnreachableError(`machine ${machine} has no valid URL`);
    }
    if (tls === null) return createApiClient(target);
    if (access === undefined) return createApiClient({ ...target, tls });
    if (!apiUrl.startsWith('https://')) {
      throw peerUnreachableError(`machine ${machine} has no TLS: run "musterctl join" there`);
    }
    const view = await access.registry.follow();
    const servername = machineDnsName(machine);
    const checked: ClientTls = {
      ...tls,
      servername,
      checkServerIdentity: (_, cert) =>
        view.isRevoked(machine, generationFromSerial(cert.serialNumber))
          ? new Error('its certificate is revoked')
          : checkServerIdentity(servername, cert),
    };
    const { secureContext, agents } = poolOf(tls, view);
    // A resumed session would skip the check of the certificate.
    const keeping = { keepAlive: true, timeout: peerKeepAliveMs, maxCachedSessions: 0 };
    const create = () => new Agent({ ...checked, secureContext, ...keeping });
    return createApiClient({
      ...target,
      tls: checked,
      pool: agents.getOrInsertComputed(machine, create),
    });
  };
}

/** Only a handshake notices a revocation, so the pool is replaced when a certificate changes. */
function poolOf(tls: TlsMaterial, view: IdentityView): Pool {
  return pools.getOrInsertComputed(tls, () => {
    const unsubscribe = view.onChange(() => {
      pools.delete(tls);
      unsubscribe();
    });
    return { secureContext: createSecureContext(tls), agents: new Map() };
  });
}

/**
 * Sends a GET request to another machine, and returns its response whatever the status is.
 * @throws {RequestError} `forbidden` on a worker, and `machine-unreachable` if the machine does not respond
 */
export async function getFromPeer(
  { peers, access, confinedTo }: PeerContext,
  { machine, apiUrl, path, ...call }: PeerRequest,
): Promise<PeerResponse> {
  if (access?.role === 'worker') throw new RequestError('forbidden', serversOnlyMessage);
  const peer = await peers(machine, apiUrl);
  const url = new URL(path, 'http://localhost');
  if (confinedTo !== undefined) url.searchParams.set('confined', confinedTo);
  try {
    const response = await peer.rawGet({ ...call, path: url.pathname + url.search });
    const contentType = response.headers['content-type'] ?? 'text/plain; charset=utf-8';
    return { status: response.statusCode ?? 502, contentType, body: bodyOf(response) };
  } catch (error) {
    let cause = error;
    while (cause instanceof UnreachableError) cause = cause.cause;
    throw peerUnreachableError(
      `the machine at ${apiUrl} does not answer: ${messageOf(cause)}`,
      cause,
    );
  }
}

/** Ends the request when the reader stops, because the other machine may follow a journal. */
async function* bodyOf(response: IncomingMessage): AsyncGenerator<Uint8Array> {
  try {
    yield new Uint8Array();
    yield* response;
  } finally {
    response.destroy();
  }
}

export function peerUnreachableError(message: string, cause?: unknown): RequestError {
  return new RequestError('machine-unreachable', message, { cause });
}

/**
 * Returns the URL of another machine's API.
 * @throws {RequestError} when the machine is not present or has published no URL
 */
export async function findPeerApiUrl(id: string, registry: UnitRegistry): Promise<string> {
  return apiUrlOf(id, await registry.machine(id));
}

/** Like `findPeerApiUrl`, for a record that has been read. */
export function apiUrlOf(id: string, machine: Machine | null): string {
  if (machine === null) {
    throw new RequestError('machine-absent', `machine ${shorten(id)} is down`);
  }
  if (machine.apiUrl !== null) return machine.apiUrl;
  // A listener on all addresses has no URL without the machine's own address.
  const why =
    machine.address === null
      ? 'has not found an address of its own (no default route, no machine.address)'
      : 'has no TCP listener';
  throw peerUnreachableError(
    `machine ${id} (${machine.hostname}) ${why}, so its API can only be reached there`,
  );
}
