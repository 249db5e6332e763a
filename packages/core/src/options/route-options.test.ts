import { keptUnitFileExcerpt } from '../recovery/kept.ts';
import { parsePasswordFile } from '../routes/password-file.ts';
import { unitFactsOf } from '../unit-facts/unit-facts.ts';
import { parseUnitFile } from '../unit-file/parser.ts';
import { parseRequirements } from './requirements.ts';

const routed = 'Ports=80;Route=a.test';
const proxy = 'Global=yes;Ports=80 443;Proxy=haproxy';
const textOf = (fleet: string): string =>
  `[Service]\nExecStart=/bin/web\n[X-Fleet]\n${fleet.replaceAll(';', '\n')}\n`;
const read = (fleet: string, name = 'web.service') =>
  parseRequirements(parseUnitFile(textOf(fleet)), name);

test('the settings apply to each route, also in the excerpt of a kept unit', () => {
  const fleet = `${routed};RouteRedirectFrom=%i.a.test;RouteAuth=%p-users;RouteAllow=10.0.0.0/8, ::1;RouteAllow=1.2.3.4;RouteAffinity=cookie;RouteProtocol=h2c;RouteTimeoutSec=1min 30s;RouteOnly=yes`;
  const route = {
    host: 'a.test',
    path: '/',
    isPlain: false,
    port: 80,
    auth: ['web-users'],
    allow: ['1.2.3.4 10.0.0.0/8 ::1'],
    hasAffinity: true,
    isH2c: true,
    timeoutMs: 90_000,
    isRouteOnly: true,
  };
  const routes = [route, { ...route, host: 'www.a.test', redirectTo: 'a.test' }];
  const name = 'web@www.service';
  expect(read(fleet, name)).toMatchObject({ requirements: { routes }, problems: [], warnings: [] });
  expect(unitFactsOf(name, keptUnitFileExcerpt(textOf(fleet))).routing.routes).toEqual(routes);
  expect(read(fleet, 'web@.service')).toMatchObject({
    requirements: { routes: [route] },
    problems: [],
  });
});

test('a redirect neither comes from a wildcard nor leads to one', () => {
  const problemsOf = (fleet: string) => read(`Ports=80;${fleet}`).problems.join();
  expect(problemsOf('Route=a.test;Route=*.a.test;RouteRedirectFrom=b.test')).toBe('');
  expect(problemsOf('Route=a.test;RouteRedirectFrom=*.a.test')).toContain('has a wildcard');
  expect(problemsOf('Route=*.a.test;RouteRedirectFrom=a.test')).toContain('an exact host first');
});

test.each([
  ['no', undefined, undefined],
  ['yes', true, undefined],
  ['all', true, true],
])('RouteReuse=%s', (value, gets, posts) => {
  const { routing } = unitFactsOf('a.service', textOf(`${routed};RouteReuse=${value}`));
  const route = routing.routes?.[0];
  expect([route?.hasReuse, route?.hasPostReuse]).toEqual([gets, posts]);
});

test.each([
  ['', undefined],
  [';RouteReuse=yes', undefined],
  [';RouteReuse=no', true],
  [';RouteReuse=false', true],
])('only an explicit no forbids repeating a GET: %j', (line, isNeverRepeated) => {
  const { routing } = unitFactsOf('a.service', textOf(routed + line));
  expect(routing.routes?.[0]?.isNeverRepeated).toBe(isNeverRepeated);
});

test.each([
  ['RouteAuth=two words', 'needs the name of a secret'],
  ['RouteAuth=%i', 'needs the name of a secret'],
  ['RouteAuth=route-tls.shop', 'needs the name of a secret'],
  ['RouteAllow=10.0.0.0/33', 'is no IP address or network'],
  ['RouteAllow=10.0.0.0/8 office.test', 'has "office.test"'],
  ['RouteAllow=""', 'is no IP address or network'],
  ['RouteAllow=,', 'is no IP address or network'],
  ['RouteAllow=::1 }', 'has "}"'],
])('a unit with %s is refused, and has no routes', (line, problem) => {
  expect(read(`${routed};${line}`)).toMatchObject({
    requirements: { routes: [] },
    problems: [expect.stringContaining(problem)],
  });
});

test.each([
  [`${proxy};RouteAllow=::1`, 'would protect nothing'],
  [`${routed};[Service];RouteAuth=users`, 'would protect nothing'],
  [`${routed};RouteAffinity=yes`, 'write cookie or none'],
  [`${routed};RouteReuse=get`, 'write yes, no or all'],
  [`${routed};RouteAlert=never`, 'neither yes nor no'],
  [`${routed};RouteOnly=maybe`, 'neither yes nor no'],
  [`${routed};RouteErrorLimit=0.05`, 'needs a percentage'],
  [`${routed};RouteErrorLimit=100%`, 'needs a percentage'],
  [`${routed};RouteProtocol=grpc`, 'write h2c or http'],
  [`${routed};RouteTimeoutSec=0`, 'is too short'],
  [`${routed};RouteRedirectFrom=a.test`, 'is also in Route='],
  [`${routed};RouteRedirectFrom=https://b.test`, 'needs a DNS name'],
  [`${proxy};TrustedProxies=0.0.0.0/0`, 'would let every client choose its address'],
  [`${proxy};ProxyProtocol=yes`, 'add TrustedProxies='],
  [`${proxy};TrustedProxies=::1;ProxyProtocol=v2`, 'is neither yes nor no'],
])('%s is refused', (fleet, problem) => {
  expect(read(fleet).problems).toEqual([expect.stringContaining(problem)]);
});

test.each([
  [`${proxy};RouteAffinity=cookie`, 'of the unit with Route='],
  [`${routed};TrustedProxies=::1`, 'of the unit with Proxy='],
  ['Ports=80;Route=http://a.test;RouteAuth=users', 'unencrypted'],
])('%s gets a warning', (fleet, warning) => {
  expect(read(fleet).warnings).toEqual([expect.stringContaining(warning)]);
});

describe('a password file', () => {
  const bcrypt = (cost: string): string => `$2y$${cost}$${'a'.repeat(53)}`;
  const sha = (rounds: string): string => `$6$${rounds}salt$${'a'.repeat(86)}`;

  test('may have comments, and come from Windows', () => {
    const text = `\uFEFF# staff\r\nann:${bcrypt('05')}\r\n\r\nb@c.test:${sha('rounds=10000$')}`;
    expect(Array.from<unknown>(parsePasswordFile(text))).toEqual([
      ['ann', bcrypt('05')],
      ['b@c.test', sha('rounds=10000$')],
    ]);
  });

  test.each([
    ['', 'it has no user'],
    ['sesame', 'line 1 is not USER:HASH'],
    ['ann:sesame', 'line 1 has no bcrypt or SHA-2 hash'],
    ['ann:$apr1$sesame$aaaaaaaaaaaaaaaaaaaaaa', 'has no bcrypt or SHA-2 hash'],
    [`ann:${sha('')}' groups sesame`, 'has no bcrypt or SHA-2 hash'],
    [`ann:${bcrypt('10')}`, 'slow enough to stall the proxy'],
    [`ann:${sha('rounds=656000$')}`, 'slow enough to stall the proxy'],
    [`ann:${sha('')}\nann:${sha('')}`, 'line 2 repeats the user'],
  ])('%j is refused without being quoted', (text, problem) => {
    expect(parsePasswordFile(text)).toContain(problem);
    expect(parsePasswordFile(text)).not.toContain('sesame');
  });
});

test.each([
  [`${routed};RouteOnly=yes`, true],
  [`${routed};RouteOnly=yes;CanarySec=3s`, true],
  [`${routed};MinReadySec=2s;RouteOnly=yes;MinReadySec=`, true],
  [`${routed};RouteOnly=no`, undefined],
  [`${routed};RouteOnly=yes;MinReadySec=6s`, undefined],
  [`${routed};RouteOnly=yes;Rollback=no`, undefined],
  [`${routed};RouteOnly=yes;Sticky=yes`, undefined],
  [`${routed};RouteOnly=yes;Global=yes`, undefined],
])('with %s, an update watches the instances in parallel: %s', (fleet, expected) => {
  const { requirements, problems, warnings } = read(fleet);
  expect([problems, warnings]).toEqual([[], []]);
  expect(requirements.replacement.watchesInParallel).toBe(expected);
  expect(requirements.availability.minReadyMs).toBe(6_000);
});

test('RouteOnly= without a route changes nothing, and says so', () => {
  const { requirements, warnings } = read('Ports=80;Check=/;RouteOnly=yes');
  expect(requirements.replacement.watchesInParallel).toBeUndefined();
  expect(warnings).toEqual([expect.stringContaining('RouteOnly= has no effect')]);
});

test.each([`${routed};RouteAuth=admin:sesame`, `${proxy};RouteAuth=admin:sesame`])(
  'the refusal of %s lacks the password',
  (lines) => {
    expect(read(lines).problems).toEqual([expect.not.stringContaining('sesame')]);
  },
);
