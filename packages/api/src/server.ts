import { setMaxListeners } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { createPeers } from '@muster/control/common/peers';
import type { Peers } from '@muster/control/common/peers';
import type { ApiMetricsObserver } from '@muster/control/common/request-observer';
import {
  forgottenServerProblem,
  lacksMajority,
  quorumStatusOf,
} from '@muster/core/recovery/servers';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import { linkSignals } from '@muster/core/runtime/signals';
import { caFingerprintOf } from '@muster/trust/keys';
import { DeployerGate } from './access/deployer-scopes.ts';
import { AccessGate } from './access/gate.ts';
import { NoMajorityError } from './cluster/operations.ts';
import { fleetErrorBody } from './fleet/errors.ts';
import { FleetApi } from './fleet/fleet-api.ts';
import { fleetPermission, fleetRoutePattern, resolveFleetPath } from './fleet/paths.ts';
import { AuditLog } from './http/audit.ts';
import { callerOf } from './http/caller.ts';
import { httpStatusOfError } from './http/errors.ts';
import { sendError } from './http/exchange.ts';
import { isMutatingRequest, whyForbidden } from './http/permission.ts';
import type { EndpointAccessRule } from './http/permission.ts';
import { BodyMemoryLimit } from './http/request-body.ts';
import { splitPathAndQuery } from './http/request-target.ts';
import { findRoute, resolveHandler } from './http/router.ts';
import { ListenerSet } from './listen/listener-set.ts';
import type { ListenOptions } from './listen/listener-set.ts';
import { apiOperations, createApiRoutes } from './operations.ts';

export interface ApiServerOptions extends Omit<ControlContext, 'peers'> {
  /** If absent, other machines are called over plain HTTP. */
  readonly peers?: Peers;
  readonly log: Log;
  /** Number of rows on a page of a list in fleet's API, 1 to 65,535. Default: 100. */
  readonly fleetTokenLimit?: number;
  readonly observer?: ApiMetricsObserver;
  /**
   * Returns why the cluster refuses this machine, or null. While it is refused, the server only
   * answers requests about this musterd itself.
   */
  readonly refusal?: () => string | null;
  /** Returns a known reason for an outage of etcd, to add to error messages, or null. */
  readonly outageReason?: () => string | null;
}

export interface ApiServer {
  /**
   * Listens on exactly these addresses from now on. If that fails, nothing changes. See
   * `ListenerSet.set`.
   * @param addresses - `unix:/path` or `tcp:host:port` (port 0: any free port)
   * @returns the addresses in use
   * @throws {InvalidInputError} saying which address cannot be used and why
   */
  listen(
    addresses: readonly string[],
    options?: Partial<ListenOptions>,
  ): Promise<readonly string[]>;
  /**
   * Changes `fleetTokenLimit`. Clients that are between two pages get an error, because their token
   * is for pages of another size.
   */
  setFleetTokenLimit(limit: number): void;
  /**
   * Ends all streams and listeners at once. Other requests still get a response, see
   * `ListenerSet.close`.
   */
  close(): Promise<void>;
}

const defaults: ListenOptions = {
  tls: null,
  insecure: false,
  socketMode: 0o660,
  socketGroup: 'muster',
  inherited: [],
};

/** Paths that need no records of the cluster. */
const localPaths: ReadonlySet<string> = new Set(['/v1/version', '/v1/servers', '/metrics']);

/** @throws {InvalidInputError} when `fleetTokenLimit` is out of range */
export function createApiServer(given: ApiServerOptions): ApiServer {
  const closing = new AbortController();
  const options = { peers: createPeers(null), ...given, closing: closing.signal };
  const { log, self, clock, access = null, fleetTokenLimit: tokenLimit = 100 } = options;
  const routes = createApiRoutes(options);
  const bodies = new BodyMemoryLimit();
  // Each request adds a listener, and Node would warn about more than 10 of them.
  setMaxListeners(0, closing.signal);
  const fleet = new FleetApi({ ...options, tokenLimit, signal: closing.signal });
  const gate = new AccessGate(access, clock);
  const deployers = new DeployerGate(options);
  const audit = new AuditLog(options.audit ?? (() => undefined), clock);
  let fingerprint: string | null = null;
  let ca: string | null = null;
  const answer = async (req: IncomingMessage, res: ServerResponse): Promise<void> => {
    const { method = '' } = req;
    const { path, search } = splitPathAndQuery(req.url ?? '');
    // A certificate that is not valid yet, because of clock skew, can only be renewed.
    let caller = callerOf(req, access?.role ?? null, path === '/v1/renew' ? ca : null);
    const from = req.socket.remoteAddress ?? 'socket';
    res.setHeader('Server', `musterd/${self.version}`);
    // A client that is refused on a socket uses this header to find its login for the same cluster.
    if (fingerprint !== null) res.setHeader('Muster-Cluster', fingerprint);
    const target = resolveFleetPath(path);
    const found = target === null ? findRoute(routes, path) : undefined;
    const route = target === null ? (found?.path ?? null) : fleetRoutePattern(target);
    const ended = options.observer?.request({ method, route: route ?? 'none' });
    if (ended) res.once('close', () => ended(res.headersSent ? res.statusCode : null));
    const permission =
      target === null ? permissionOf(method, route) : fleetPermission(method, target);
    try {
      const signal = signalOf(res, closing.signal);
      const query = new URLSearchParams(search);
      const exchange = { req, res, caller, params: {}, query, bodies, signal };
      caller = await gate.identify(exchange, permission).catch((error: unknown) => {
        // If the cluster refuses this machine, report that instead of the resulting etcd error.
        const why = httpStatusOfError(error).status === 503 ? options.refusal?.() : null;
        throw why == null ? error : machineRefusedError(res, why);
      });
      const forbidden = whyForbidden(caller, { method, permission }, access?.role ?? null);
      if (forbidden !== null) throw new RequestError('forbidden', forbidden);
      const isLocal = localPaths.has(path) || permission.isForRecovery === true;
      const refusal = isLocal ? null : (options.refusal?.() ?? null);
      if (refusal !== null) throw machineRefusedError(res, refusal);
      if (permission.changesUnits === true) await options.units.restores.assertNotHeld();
      if (target === null) {
        const { handler, params } = resolveHandler(found, method, path);
        const routed = { ...exchange, caller, params };
        await handler(
          caller.role === 'deployer' ? await deployers.admit(routed, permission) : routed,
        );
      } else await fleet.answer(target, { ...exchange, caller });
    } catch (error) {
      const { status } = httpStatusOfError(error);
      const shouldLog = !(error instanceof RequestError && error.code === 'machine-refused');
      if (status >= 500 && shouldLog && !res.destroyed && !closing.signal.aborted) {
        log.warn({ method, path, status, err: error }, 'request failed');
      }
      const shown = withReason(error, options);
      sendError(res, shown, target === null ? undefined : fleetErrorBody);
    } finally {
      const { statusCode: status } = res;
      const isAudited = isMutatingRequest(method, permission) || permission.isAudited === true;
      if (status === 403 || isAudited) audit.record({ req, path, caller, from, status });
      // When the server closes, handlers that wait return early, without a complete response.
      if (closing.signal.aborted && !res.writableEnded) res.destroy();
    }
  };
  const handle = (req: IncomingMessage, res: ServerResponse): void => void answer(req, res);
  const listeners = new ListenerSet({ handle, log, admitsStrangers: access !== null });
  const close = async (): Promise<void> => {
    closing.abort();
    gate.close();
    await listeners.close();
  };
  return {
    listen: async (addresses, more) => {
      const bound = await listeners.set(addresses, { ...defaults, ...more });
      if (access !== null && more?.tls) {
        ca = more.tls.ca;
        fingerprint = caFingerprintOf(ca);
      }
      return bound;
    },
    setFleetTokenLimit: (limit) => fleet.setTokenLimit(limit),
    close,
  };
}

function permissionOf(method: string, route: string | null): EndpointAccessRule {
  const effective = method === 'HEAD' ? 'GET' : method;
  // Readers get 404, not 403, for an unknown path, by which the next release's musterctl
  // recognises that this one lacks a route.
  const isOpen = route === null || route === '/metrics';
  if (isOpen) return effective === 'GET' ? { roles: ['reader'] } : {};
  return apiOperations[route]?.[effective] ?? {};
}

/** Aborts when the client disconnects before the response is complete, or the server closes. */
function signalOf(res: ServerResponse, closing: AbortSignal): AbortSignal {
  const gone = new AbortController();
  const { signal, unlink } = linkSignals([gone.signal, closing]);
  res.once('close', () => (res.writableFinished ? unlink() : gone.abort()));
  return signal;
}

function withReason(error: unknown, { outageReason, servers }: ApiServerOptions): unknown {
  if (!(error instanceof StoreUnavailableError)) return error;
  const reason = outageReason?.() ?? null;
  if (reason !== null) return new StoreUnavailableError(`${error.message}; ${reason}`);
  if (error instanceof NoMajorityError) return error;
  if (servers?.last && forgottenServerProblem(servers.last))
    return new StoreUnavailableError(
      'this server is no longer part of the cluster; see "musterctl servers"',
    );
  const votes = servers?.last && quorumStatusOf(servers.last);
  if (!votes || votes.answering === 0 || !lacksMajority(votes)) return error;
  const count = `${votes.answering} of ${votes.voters} voting servers`;
  return new StoreUnavailableError(`etcd has no majority, with only ${count} (${error.message})`);
}

/** The header tells a client that nothing was done, so that it may ask another server. */
function machineRefusedError(res: ServerResponse, reason: string): RequestError {
  res.setHeader('Muster-Machine-Refused', 'true');
  return new RequestError('machine-refused', reason);
}
