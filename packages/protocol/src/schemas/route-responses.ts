import * as Type from '@sinclair/typebox';
import { certificateStates } from '@muster/core/status/certificate-status';
import { proxyStates } from '@muster/core/status/proxy-status';
import { machine, revision, snapshotResponse, time } from './common-responses.ts';
import {
  enumOf,
  namedObject,
  nullable,
  nullableObject,
  nullableString,
  nullableUint,
  objectList,
  optionalList,
  optionalString,
  optionalStringList,
  stringList,
  uint,
} from './schema.ts';

const certificate = namedObject('RouteCertificate', {
  state: enumOf(certificateStates, {
    description:
      '`expiring`: less than a sixth of its lifetime is left. `missing`: the host has none, or only a temporary one of the internal CA.',
  }),
  credential: nullableString(
    'The secret that holds it. It and `source` are null if the host has none, and `notAfter` also for a temporary one.',
  ),
  source: nullableString('`own`, `internal`, or the URL of an ACME directory.'),
  notAfter: nullable(time),
  order: nullableObject(
    'The attempts since the last certificate was stored. null: there are none.',
    { attempts: uint(), nextAt: time, problem: nullable(Type.String()) },
  ),
  summary: Type.String({ description: 'For people: `acme, 89 days left`.' }),
  note: nullableString('For people: why it is missing, or is not renewed.'),
});

const route = namedObject('Route', {
  name: Type.String({ description: 'As in `Route=`, without the port.' }),
  host: Type.String(),
  path: Type.String(),
  isPlain: Type.Boolean({ description: 'Whether the route is plain HTTP (`http://`).' }),
  auth: optionalStringList('The secrets of `RouteAuth=`. Each has to know the user.'),
  allow: optionalStringList(
    'The lists of `RouteAllow=`, each with spaces between its networks. A client has to be in each.',
  ),
  redirectTo: optionalString('The host to which a host of `RouteRedirectFrom=` leads.'),
  project: nullableString(
    'The project that owns the host. null: the units outside of projects own it.',
  ),
  units: stringList('A template stands for its instances.'),
  up: uint({ description: 'The number of instances that are up.' }),
  wanted: uint({
    description: 'The number of instances that should be up, including pending ones.',
  }),
  copies: Type.Array(
    Type.Object({
      unit: Type.String(),
      machine,
      address: Type.String(),
      port: nullableUint('null: its machine has not chosen one yet.'),
      isUp: Type.Boolean(),
      getsRequests: Type.Boolean({
        description:
          'True if it is up, or is unhealthy while no instance is up. In a blue-green update, only one version gets requests.',
      }),
    }),
  ),
  servedBy: Type.Array(machine, {
    description:
      'The ingress machines whose proxy is up, and has loaded the host and its certificate.',
  }),
  untestedProxies: optionalList(
    Type.Object({ machine, version: Type.String() }),
    'The ingress machines on which its `RouteReuse=all` acts like `yes`, with their version of HAProxy.',
  ),
  certificate: nullable(certificate, { description: 'null: the route is plain.' }),
});

const proxy = namedObject('Proxy', {
  machine,
  state: enumOf(proxyStates, {
    description:
      '`away`: musterd is stopped on its machine. `absent`: the machine is unreachable or shutting down.',
  }),
  problem: nullableString('Why musterd cannot keep it up to date.'),
  refused: objectList('The secrets whose current values HAProxy has rejected.', {
    credential: Type.String(),
    message: Type.String(),
  }),
  unreachable: optionalList(
    Type.Object({ unit: Type.String(), machine, port: uint(), mtu: Type.Optional(uint()) }),
    'Instances that are up, but which this machine does not reach. With `mtu`, the network drops full-size packets, and those of this size pass.',
  ),
  unprobed: optionalStringList(
    'Instances that are up, and to which this machine has yet to test the connection.',
  ),
  notes: stringList('For people: why it is not up or current.'),
});

export const routesResponse = snapshotResponse('Routes', {
  routes: Type.Array(route, { description: 'Sorted by host and path.' }),
  proxyUnit: nullableString('The unit with `Proxy=`.'),
  certificates: optionalString('Its `Certificates=`, if there is such a unit.'),
  proxies: Type.Array(proxy, { description: 'One for each ingress machine.' }),
  note: nullableString('For people: why there is no ingress machine.'),
});

export const routeCaResponse = namedObject('RouteAuthority', {
  certificate: Type.String({ description: 'In PEM.' }),
});

export const routeHostName = Type.String({ description: 'The host of a route.' });

export const orderRetryResponse = namedObject('CertificateOrderRetried', { revision });
