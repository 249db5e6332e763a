import type { RoutePath } from '@muster/core/model/route';
import { slotCapacity } from './reuse.ts';

/*
 * A GET that is open in a power cut is repeated once. The route's own backend cannot do that: it has
 * 120 retries, and would also repeat a GET that crashes its instance. So the request passes the
 * frontend twice. If musterd or keepalive ends the connection to the instance, the inner pass closes
 * or responds with 425, and the outer pass retries. After an earlier crash, the inner pass responds with 502.
 */

/** The name of the socket for a request's first attempt, and of its listener. */
export const firstAttemptSocket = 'first';

/** HAProxy 2 responds to an ended session with 502, so this command first tells it from a crash. */
export const noteLossCommand = 'set var proc.lost_at date';

/** Keepalive ends a connection to a silent machine after 19 s, and the clock counts whole seconds. */
const keepaliveSeconds = 18;

/** Returns the frontend's rules for the inner pass. They have to precede its `use_backend` rules. */
export function firstAttemptLines(): string[] {
  const isDropped = 'first-attempt { status 502 } !{ var(txn.answered) -m found }';
  return [
    `acl first-attempt so_name ${firstAttemptSocket}`,
    'http-request set-var(txn.began) date if first-attempt',
    'http-response set-var(txn.answered) bool(1) if first-attempt',
    'acl machine-silent date,sub(proc.lost_at) -m int 0:1',
    `acl machine-silent date,sub(txn.began) -m int ge ${keepaliveSeconds}`,
    `http-after-response set-status 425 if ${isDropped} machine-silent`,
  ];
}

/** Whether a host's directives would mean something else in the inner pass, or look like a power cut. */
export function preventsRepeats(directives = ''): boolean {
  return /\b(?:silent-drop|reject|abortonclose|req[._]ver)\b|%HV/.test(directives);
}

/**
 * Returns the frontend's rules for one route. `matches` is the condition for its host and path. The
 * rules need the ACL of `noReuseAclLines`.
 */
export function repeatRoutingLines(
  route: RoutePath,
  main: string,
  matches: string,
  maxConnections: number,
): string[] {
  if (route.isNeverRepeated || route.redirectTo !== undefined) return [];
  // Each such request takes a second connection, which a route with many long ones cannot spare.
  const hasRoom = `{ be_conn(${main}) lt ${slotCapacity(maxConnections)} }`;
  return [
    `use_backend repeat if !relayed METH_GET ${matches} { nbsrv(${main}) gt 1 } ${hasRoom} !leaving !no-reuse !{ var(txn.direct) -m found }`,
  ];
}

/** Returns the lines of the backend for the outer pass. The inner one logs, and has the timeouts. */
export function repeatBackendLines(runtime: string): string[] {
  const options = 'send-proxy-v2 pool-max-conn 0';
  return [
    'http-request set-log-level silent',
    'timeout server 24d',
    'retry-on conn-failure empty-response 425',
    'retries 1',
    // The inner pass closes the connection of a client that it turns away, but only its own.
    'http-after-response set-header connection close if { status 429 503 }',
    'use-server first if TRUE',
    `server first '${runtime}/${firstAttemptSocket}.sock' weight 0 ${options}`,
    // With only one such server, HAProxy would pause before the retry.
    ...[1, 2].map((n) => `server retry${n} '${runtime}/newest.sock' ${options}`),
  ];
}
