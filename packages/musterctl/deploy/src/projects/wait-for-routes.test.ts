import type { RoutesBody } from '@muster/protocol/bodies';
import { evaluateRouteReadiness } from './wait-for-routes.ts';

type Route = RoutesBody['routes'][number];
type Proxy = RoutesBody['proxies'][number];

const copy = { unit: 'web.service', machine: 'm2', address: '10.0.0.2', port: 20_000 };
const route: Route = {
  name: 'shop.test',
  host: 'shop.test',
  path: '/',
  isPlain: true,
  project: 'shop',
  units: [copy.unit],
  up: 1,
  wanted: 1,
  copies: [{ ...copy, isUp: true, getsRequests: true }],
  servedBy: ['m1'],
  certificate: null,
};
const proxy: Proxy = { machine: 'm1', state: 'up', problem: null, refused: [], notes: ['note'] };
const none = { credential: null, source: null, notAfter: null, order: null, summary: '' };
const certificate = { state: 'missing', ...none, note: 'no certificate' } as const;
const served = { waitsFor: null, failure: null, uncertified: [] };

test.each<[string, Partial<Route>, Partial<Proxy>[], string, object]>([
  ['a loaded route', {}, [{}], 'internal', {}],
  ['a cluster without a proxy', { servedBy: [] }, [], 'internal', {}],
  ['a route of another project', { servedBy: [], project: 'blog' }, [{}], 'internal', {}],
  ['a second proxy that is down', {}, [{}, { machine: 'm3', state: 'down' }], 'internal', {}],
  ['a route that is not loaded', { servedBy: [] }, [{}], 'internal', { waitsFor: 'note' }],
  [
    'a route without a copy',
    { copies: [] },
    [{}],
    'internal',
    { waitsFor: 'No copy serves shop.test.' },
  ],
  ['the only proxy being down', {}, [{ state: 'down' }], 'internal', { waitsFor: 'note' }],
  ['an internal certificate', { certificate }, [{}], 'internal', { waitsFor: 'no certificate' }],
  ['a public certificate', { certificate }, [{}], 'letsencrypt', { uncertified: ['shop.test'] }],
  [
    'an untested connection',
    {},
    [{ unprobed: [copy.unit] }],
    'internal',
    { waitsFor: 'The proxy on m1 has not yet connected to web.service.' },
  ],
  [
    'an untested connection to another project',
    {},
    [{ unprobed: ['blog.service'] }],
    'internal',
    {},
  ],
  [
    'a firewall',
    {},
    [{ unreachable: [copy] }],
    'internal',
    { failure: expect.stringContaining('note') },
  ],
])('the verdict on %s', (_, ofRoute, ofProxies, certificates, expected) => {
  const proxies = ofProxies.map((each) => ({ ...proxy, ...each }));
  const routes = [{ ...route, ...ofRoute }];
  expect(evaluateRouteReadiness({ routes, proxies, certificates }, 'shop')).toEqual({
    ...served,
    ...expected,
  });
});
