import type { RoutePath } from '@muster/core/model/route';
import { routeKey } from '@muster/core/routes/backends';
import {
  hasReuseBackend,
  postBackendOf,
  slotAvailability,
  slotCapacity,
  slotLines,
} from './reuse.ts';
import { backendNameOf, routeCondition } from './tables.ts';

/*
 * A route with `RouteReuse=all` has a third backend, for small requests that must not arrive twice.
 * If an instance drops a request on a reused connection, HAProxy closes the client's connection,
 * which invites the client to repeat it. Only a retry prevents that, so this backend does retry, but
 * to a local frontend that responds with 502.
 */

/** The branches of HAProxy on which `post-reuse.int.test.ts` runs, with the first tested patch. */
const firstTestedPatches: Readonly<Record<string, number>> = { '2.6': 12, '3.0': 11 };

/** A version that evaluates `tcp-response` rules at another moment would silently repeat POSTs. */
export function isPostReuseTested(version = ''): boolean {
  const [, branch = '', patch] = /^(\d+\.\d+)\.(\d+)/.exec(version) ?? [];
  return Number(patch) >= (firstTestedPatches[branch] ?? Infinity);
}

export function hasPostBackend(route: RoutePath, directives?: string): boolean {
  return route.hasPostReuse === true && hasReuseBackend(route, directives);
}

/**
 * Returns the frontend's rules, which have to precede its other `use_backend` rules.
 * @param hosts - each with its longest path first
 */
export function postRoutingLines(
  hosts: readonly { readonly host: string; readonly paths: readonly RoutePath[] }[],
  directives: ReadonlyMap<string, string>,
  maxConnections: number,
): string[] {
  const choices = hosts.flatMap(({ host, paths }) => {
    const reusing = paths.filter((route) => hasPostBackend(route, directives.get(host)));
    if (reusing.length === 0) return [];
    // A longer path comes later, and replaces the choice of a shorter one.
    return paths.toReversed().flatMap((route) => {
      const matches = routeCondition(host, route.path);
      const reset = route.path === '/' ? [] : [`http-request unset-var(txn.once) if ${matches}`];
      if (!reusing.includes(route)) return reset;
      const backend = postBackendOf(backendNameOf(routeKey({ host, path: route.path })));
      const { acls, condition } = slotAvailability(backend, `up:${backend}`, maxConnections);
      const choice = `http-request set-var(txn.once) str(${backend}) if small-post ${matches} ${condition}`;
      return [...reset, ...acls, choice];
    });
  });
  if (choices.length === 0) return [];
  return [
    'acl no-post-reuse req.fhdr(expect) -m found',
    'acl no-post-reuse req.fhdr(upgrade) -m found',
    // A retry needs a second connection to a frontend.
    `acl no-post-reuse fe_conn ge ${Math.floor(maxConnections / 2)}`,
    'http-request set-var(txn.post_size) req.hdr_val(content-length) if !METH_GET !grpc !relayed !no-post-reuse',
    'acl small-post var(txn.post_size) -m int le 8192',
    ...choices,
    'acl once var(txn.once) -m found',
    // Requests that wait for their bodies are in no backend yet, so a table counts them by route.
    `http-request unset-var(txn.once) if once { var(txn.once),table_conn_cur(entry) ge ${slotCapacity(maxConnections)} }`,
    'http-request track-sc0 var(txn.once) if once',
    'stick-table type string len 256 size 100k store conn_cur',
    // HAProxy responds with 408 when this time is over, so it is as long as `timeout client`.
    'http-request wait-for-body time 5m if once',
    // HAProxy retries only a request that is whole in its buffer, which large headers can fill.
    'use_backend %[var(txn.once)] if once { req.body_len,sub(txn.post_size) eq 0 } !leaving !{ stopping }',
  ];
}

/**
 * Returns the lines of the backend for POST and other requests that must not arrive twice.
 * The first attempt goes to a slot. The only retry goes to the main backend if no connection was
 * established, and otherwise gets a 502.
 * @param id - identifies the route in the name of a variable
 */
export function postRequestBackendLines(main: string, id: string, runtime: string): string[] {
  return [
    'http-request set-var(txn.sent) str(0)',
    // With this delay, a connection is closed before a program's idle timeout of 2 s can hit it.
    ...slotLines(main, `post_${id}`, '50ms'),
    // HAProxy evaluates this rule as soon as it has a connection, without waiting for a response.
    'tcp-response content set-var(txn.sent) str(1)',
    // This hash maps 0 to the first server that has a weight, and 1 to the second.
    'balance hash var(txn.sent)',
    'hash-type map-based sdbm',
    `server retry '${runtime}/newest.sock' send-proxy-v2 pool-max-conn 0`,
    `server dropped '${runtime}/dropped.sock' pool-max-conn 0`,
  ];
}

/** Returns the lines of the frontend that answers requests which an instance may have received. */
export function droppedPostLines(runtime: string): string[] {
  return [
    `bind '${runtime}/dropped.sock' mode 600`,
    'http-request set-log-level silent',
    // HAProxy 2.6 can lose a response that comes before the end of the request.
    'http-request wait-for-body time 1m',
    'http-request deny deny_status 502',
  ];
}
