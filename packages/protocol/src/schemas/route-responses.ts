import * as Type from '@sinclair/typebox';
import { certificateStates, proxyStates } from '@muster/core/routes';
import { machine, revision, silentSince } from './common-responses.ts';
import { enumOf, nullable, nullableString, optionalString, stringList, uint } from './schema.ts';
import type { BodyOf } from './schema.ts';

const time = Type.Number({ description: 'In ms since the epoch.' });

const certificate = Type.Object(
  {
    state: enumOf(certificateStates, {
      description: '`expiring`: less than a sixth of its lifetime is left.',
    }),
    credential: nullableString('The credential that holds it.'),
    source: nullableString('`own`, `internal`, or the URL of an ACME directory.'),
    notAfter: nullable(time),
    order: nullable(
      Type.Object({ attempts: uint(), nextAt: time, problem: nullable(Type.String()) }),
      { description: 'The attempts since the last certificate was stored. null: there are none.' },
    ),
    summary: Type.String({ description: 'For people: `acme, 89 days left`.' }),
    note: nullableString('For people: why it is missing, or is not renewed.'),
  },
  { title: 'RouteCertificate' },
);

const route = Type.Object(
  {
    name: Type.String({ description: 'As in `Route=`, without the port.' }),
    host: Type.String(),
    path: Type.String(),
    isPlain: Type.Boolean({ description: 'It has `http://`.' }),
    project: nullableString('The project that owns the host.'),
    units: stringList('A template stands for its instances.'),
    up: uint({ description: 'Copies that are up.' }),
    wanted: uint({ description: 'All copies, and launched units that have none yet.' }),
    copies: Type.Array(
      Type.Object({
        unit: Type.String(),
        machine,
        address: Type.String(),
        port: nullable(uint(), { description: 'null: its machine has not chosen one yet.' }),
        isUp: Type.Boolean(),
        getsRequests: Type.Boolean({ description: 'It is up, or unhealthy while none is up.' }),
      }),
    ),
    servedBy: Type.Array(machine, {
      description: 'Entry machines whose proxy is up, and has loaded the host and its certificate.',
    }),
    certificate: nullable(certificate, { description: 'null: the route is plain.' }),
  },
  { title: 'Route' },
);

const proxy = Type.Object(
  {
    machine,
    state: enumOf(proxyStates, { description: '`away`: musterd is stopped on its machine.' }),
    problem: nullableString('Why musterd cannot keep it current.'),
    refused: Type.Array(Type.Object({ credential: Type.String(), message: Type.String() }), {
      description: 'Credentials whose present values HAProxy has refused.',
    }),
    unreachable: Type.Optional(
      Type.Array(Type.Object({ unit: Type.String(), machine, port: uint() }), {
        description: 'Copies that are up, and to which its machine cannot connect.',
      }),
    ),
    notes: stringList('For people: why it is not up or current.'),
  },
  { title: 'Proxy' },
);

export const routesResponse = Type.Object(
  {
    revision,
    routes: Type.Array(route, { description: 'Sorted by host and path.' }),
    proxyUnit: nullableString('The unit with `Proxy=`.'),
    certificates: optionalString('Its `Certificates=`. Absent: there is no such unit.'),
    proxies: Type.Array(proxy, { description: 'One for each entry machine.' }),
    note: nullableString('For people: why there is no entry machine.'),
    silentSince,
  },
  { title: 'Routes' },
);

export const routeCaResponse = Type.Object(
  { certificate: Type.String({ description: 'In PEM.' }) },
  { title: 'RouteAuthority' },
);

export type RoutesBody = BodyOf<typeof routesResponse>;
export type RouteCaBody = BodyOf<typeof routeCaResponse>;
