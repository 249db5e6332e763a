import * as fc from 'fast-check';
import type { Address } from '../../../core/src/model/address.ts';
import { commandsToSyncServers, formatHaproxyCommand } from './commands.ts';
import { renderHaproxyConfig, renderCrtList } from './config-file.ts';
import { backendNameOf, planBackendTables, serverArguments, serverIdOf } from './tables.ts';

const site = { certificates: '/c', runtime: '/r', addresses: ['::'], httpPort: 80, httpsPort: 443 };
const usual = { host: 'a.test', path: '/api', ip: '10.0.0.1', port: 81, thumbprint: 'print' };
const running = { hash: '', isLeaving: false, backupAddresses: new Map<string, string>() };

function tablesOf({ host, path, ip, port }: typeof usual) {
  const routes = [{ host, path, port, isPlain: false }];
  const address: Address = {
    unit: 'u',
    machine: 'm',
    hostname: 'm',
    ip,
    ports: [],
    isUp: true,
    routes,
    modRevision: 1,
  };
  return planBackendTables({ records: new Map([['u/m', address]]), unreadable: [] }, {}, new Set());
}

/** Returns all lines for HAProxy, with `w` for each word that has no character of its syntax. */
function shapeOf(input: typeof usual): string {
  const { host, path, thumbprint } = input;
  const certificate = { name: `route-acme.${host}`, revision: 1 };
  const hosts = [{ host, paths: [{ path, isPlain: false }], certificate, isClosed: false }];
  const directives = [{ name: `route-haproxy.x${host}`, revision: 1, text: '' }];
  const structure = { hosts, directives, thumbprint, isPartial: false };
  const text =
    renderHaproxyConfig(structure, tablesOf(input), site) + renderCrtList(structure).text;
  return text.replace(/^backend unused:[a-z\d.-]+\n\n/m, '').replace(/[\w.:/~][\w.:/~-]*/g, 'w');
}

function spoiled(...texts: string[]): fc.Arbitrary<string> {
  const syntax = fc.constantFrom(...'\n\r\t\0 #"\'\\${}%[];,!*-/.'.split(''), '\nbackend x');
  return fc
    .tuple(fc.constantFrom(...texts), fc.nat(12), fc.oneof(fc.constant(''), syntax, fc.string()))
    .map(([text, at, more]) => text.slice(0, at) + more + text.slice(at));
}

test.each([
  ['host', spoiled('a.test', 'if.or')],
  ['path', spoiled('/api', '/~a/-m')],
  ['ip', fc.oneof(spoiled('10.0.0.1', 'fd00::1'), fc.ipV6())],
  ['thumbprint', spoiled('print')],
])('any %s is one plain word of the file, or is left out', async (field, values) => {
  const shapes = [shapeOf(usual), shapeOf({ ...usual, [field]: '' })];
  expect(shapes[0]).not.toBe(shapes[1]);
  await fc.assert(
    fc.property(values, (value) => shapes.includes(shapeOf({ ...usual, [field]: value }))),
    { numRuns: 500 },
  );
});

test('rules and reused connections of a wildcard match its identifier', () => {
  const route = { path: '/api', isPlain: true, auth: ['users'] };
  const paths = [{ ...route, hasReuse: true as const, hasPostReuse: true as const }];
  const hosts = [{ host: '*.a.test', paths, certificate: null, isClosed: false }];
  const directives = [{ name: 'route-haproxy._.b.test', revision: 1, text: '# ssl_fc' }];
  const structure = { hosts, directives, thumbprint: null, isPartial: false };
  expect(renderHaproxyConfig(structure, {}, site)).not.toContain('*');
});

test('an old server is disabled only once the new one is enabled', () => {
  const backend = backendNameOf('a.test/api');
  const commandsFor = (servers: Record<string, boolean>): string[] => {
    const backends = new Map([
      [backend, new Map(Object.entries({ hold: true, old: true, ...servers }))],
    ]);
    return commandsToSyncServers(tablesOf(usual), { ...running, backends }, new Set()).map(
      formatHaproxyCommand,
    );
  };
  const server = `server ${backend}/10.0.0.1:81`;
  const options = serverArguments('10.0.0.1:81', false);
  expect(options).toMatch(/^10.0.0.1:81 weight 100 check /);
  const add = `add ${server} ${options} pool-max-conn -1 pool-purge-delay 5s`;
  expect(commandsFor({})).toEqual([
    `${add} id ${serverIdOf('10.0.0.1:81')};${add};enable dynamic-cookie backend ${backend};enable health ${backend}/10.0.0.1:81`,
    `enable ${server}`,
  ]);
  expect(commandsFor({ '10.0.0.1:81': false })).toEqual([`enable ${server}`]);
  expect(commandsFor({ '10.0.0.1:81': true })).toEqual([`disable server ${backend}/old`]);
});

test('a copy whose record cannot be read stays in its table', () => {
  const before = tablesOf(usual);
  expect(planBackendTables({ records: new Map(), unreadable: ['u/m'] }, before, new Set())).toEqual(
    before,
  );
  expect(planBackendTables({ records: new Map(), unreadable: ['v/m'] }, before, new Set())).toEqual(
    {},
  );
});

test('in a blue-green update, one batch of commands enables and disables the servers', () => {
  const backend = backendNameOf('a.test/api');
  const table = tablesOf(usual)[backend] ?? { servers: [], holds: true };
  const typesFor = (servers: Record<string, boolean>): string[] => {
    const backends = new Map([
      [backend, new Map(Object.entries({ hold: true, old: true, ...servers }))],
    ]);
    const tables = { [backend]: { ...table, switchesAtOnce: true as const } };
    return commandsToSyncServers(tables, { ...running, backends }, new Set()).map(
      ({ type }) => type,
    );
  };
  expect(typesFor({})).toEqual(['add']);
  expect(typesFor({ '10.0.0.1:81': false })).toEqual(['enable', 'disable']);
});

test.each<[string[], boolean]>([
  [[], false],
  [['a.test'], true],
  [['a.test', 'www.a.test'], false],
])('with directives for %j, a redirect precedes the certificate: %s', (guarded, isRedirected) => {
  const root = { path: '/', isPlain: false };
  const hosts = [
    { host: 'a.test', paths: [root] },
    { host: 'www.a.test', paths: [{ ...root, redirectTo: 'a.test' }] },
  ].map((each) => ({ ...each, certificate: null, isClosed: false }));
  const text = 'http-request deny';
  const directives = guarded.map((host) => ({ name: `route-haproxy.${host}`, revision: 1, text }));
  const structure = { hosts, directives, thumbprint: null, isPartial: false };
  const config = renderHaproxyConfig(structure, {}, site);
  expect(config.includes('redirect prefix https://a.test ')).toBe(isRedirected);
});

test.each([true, false])(
  'sites that worked over HTTP are redirected only if the certificate is not temporary (temporary: %s)',
  (isTemporary) => {
    const root = { path: '/', isPlain: false };
    const certificate = { name: 'c', revision: 1, ...(isTemporary && { isTemporary }) };
    const hosts = [
      { host: 'a.test', paths: [{ ...root, wasPlain: true as const }] },
      { host: 'www.a.test', paths: [{ ...root, isPlain: true, redirectTo: 'a.test' }] },
    ].map((each) => ({ ...each, certificate, isClosed: false }));
    const structure = { hosts, directives: [], thumbprint: null, isPartial: false };
    const redirects =
      renderHaproxyConfig(structure, {}, site).match(/http-request redirect/g) ?? [];
    expect(redirects).toHaveLength(isTemporary ? 0 : 2);
    expect(renderCrtList(structure).text).toContain(' a.test\n');
  },
);
