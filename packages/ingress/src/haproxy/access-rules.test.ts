import type { Address } from '@muster/core/model/address';
import type { RouteAccessRules } from '@muster/core/model/route';
import { withoutUnguardedServers } from './access-rules.ts';
import { planBackendTables } from './tables.ts';
import type { BackendTables } from './tables.ts';

const [web, surge] = ['web.service', 'muster-surge.web.service'];
const host = 'shop.test';
const root = { path: '/', isPlain: false };
const guarded = { auth: ['users'], allow: ['10.0.0.0/8'] };
let tables: BackendTables;

beforeEach(() => {
  tables = {};
});

function copyOf(unit: string, rules: RouteAccessRules): Address {
  const routes = [{ ...root, ...rules, host, port: unit === web ? 20_001 : 20_002 }];
  const place = { machine: 'm1', hostname: 'm1', ip: '10.0.0.1', ports: [] };
  return { unit, ...place, isUp: true, routes, modRevision: 1 };
}

function onStandby(address: Address): Address {
  return { ...address, isStandby: true };
}

/** Makes the next pass of a proxy that has loaded these rules, and returns the units it uses. */
function served(loaded: RouteAccessRules, ...addresses: Address[]): string[] {
  const records = new Map(addresses.map((each) => [`${each.unit}/m1`, each] as const));
  const planned = planBackendTables({ records, unreadable: [] }, tables, new Set());
  const hosts = [{ host, paths: [{ ...root, ...loaded }] }];
  tables = withoutUnguardedServers(planned, tables, [hosts]);
  return Object.values(tables).flatMap(({ servers }) => servers.map(({ unit }) => unit));
}

test('a surge copy gets no request after the switch until all its rules are loaded', () => {
  const [old, next] = [copyOf(web, {}), copyOf(surge, guarded)];
  expect(served({}, old, onStandby(next))).toEqual([web]);
  expect(served({}, onStandby(old), next)).toEqual([]);
  expect(served({ auth: guarded.auth }, onStandby(old), next)).toEqual([]);
  expect(served(guarded, onStandby(old), next)).toEqual([surge]);
});

test('a copy on standby stands in for a lost instance only behind its rules', () => {
  const [lost, next] = [{ ...copyOf(web, {}), isUp: false }, onStandby(copyOf(surge, guarded))];
  expect(served({}, lost, next)).toEqual([]);
  expect(served(guarded, lost, next)).toEqual([surge]);
});

test('an undo returns to a version with rules only while they are loaded', () => {
  const [old, next] = [copyOf(web, guarded), copyOf(surge, {})];
  expect(served(guarded, old, onStandby(next))).toEqual([web]);
  expect(served(guarded, onStandby(old), next)).toEqual([surge]);
  expect(served({}, old, onStandby(next))).toEqual([]);
  expect(served(guarded, old, onStandby(next))).toEqual([web]);
});

test('an instance is the fallback of its surge copy only while its rules are loaded', () => {
  const copies = [onStandby(copyOf(web, guarded)), copyOf(surge, {})];
  const fallback = (): string | undefined => tables[`host:${host}`]?.fallback?.unit;
  expect([served(guarded, ...copies), fallback()]).toEqual([[surge], web]);
  expect([served({}, ...copies), fallback()]).toEqual([[surge], undefined]);
});
