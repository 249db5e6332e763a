import { parseRecord } from '@muster/core';
import type { Fields, Parsed } from '@muster/core';
import type { AcmeAccount, ProxyReport, RouteHost, RoutePath } from '@muster/core/routes';
import type { StoredKey } from '../store/store.ts';

export function readRoutePath(f: Fields): RoutePath {
  return { path: f.text('path'), isPlain: f.flag('isPlain'), ...f.marks('wasPlain') };
}

export function encodeRouteHost(
  { project, paths, order }: Omit<RouteHost, 'modRevision'>,
  nonce: string,
): string {
  return JSON.stringify({ project, paths, order, nonce });
}

export function parseRouteHost(host: string, stored: StoredKey): Parsed<RouteHost> {
  return parseRecord(stored.value, (f) => ({
    host,
    project: f.textOrNull('project'),
    paths: f.objects('paths').map(readRoutePath),
    ...f.optionalPart('order', (order) => ({
      nextAt: order.amount('nextAt'),
      attempts: order.count('attempts'),
      ...order.optionalTexts('source', 'problem'),
      ...order.marks('isLimited'),
      ...(order.has('challengePath') && {
        challengePath: order.oneOf('challengePath', ['broken', 'mended']),
      }),
    })),
    modRevision: stored.modRevision,
  }));
}

export function parseAcmeAccount(stored: StoredKey): Parsed<AcmeAccount> {
  return parseRecord(stored.value, (f) => ({
    directory: f.text('directory'),
    thumbprint: f.matching('thumbprint', /^[\w-]{43}$/, 'a SHA-256 digest in base64url'),
    modRevision: stored.modRevision,
  }));
}

export function parseProxyReport(machine: string, stored: StoredKey): Parsed<ProxyReport> {
  return parseRecord(stored.value, (f) => ({
    machine,
    hash: f.textOrNull('hash'),
    revision: f.count('revision'),
    refused: f
      .objects('refused')
      .map((each) => ({ credential: each.text('credential'), message: each.text('message') })),
    ...f.optionalTexts('thumbprint', 'problem'),
    ...(f.has('unreachable') && {
      unreachable: f.objects('unreachable').map((each) => ({
        unit: each.text('unit'),
        machine: each.text('machine'),
        port: each.count('port'),
      })),
    }),
    modRevision: stored.modRevision,
  }));
}

export function parseProxiedPorts(stored: StoredKey): Parsed<readonly number[]> {
  return parseRecord(stored.value, (f) => f.listOfCounts('ports'));
}
