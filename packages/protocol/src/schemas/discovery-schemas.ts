import * as Type from '@sinclair/typebox';
import { credentialNameProblem } from '@muster/core/model/credential';
import { machine, origin, reason, revision, snapshotResponse } from './common-responses.ts';
import {
  enumOf,
  namedObject,
  namedRequest,
  nullable,
  objectList,
  optionalBoolean,
  optionalObject,
  optionalString,
  optionalStringList,
  optionalTrue,
  stringList,
  uint,
} from './schema.ts';

/** The schemas for names, credentials, and the machines that have the data of units. */

const unit = Type.String();

export const dnsNamesResponse = snapshotResponse('Names', {
  names: objectList('One row for each name and instance.', {
    name: Type.String(),
    isGroup: Type.Boolean({
      description: 'Whether the name stands for all instances of a template.',
    }),
    address: Type.String(),
    ports: Type.Array(Type.Object({ port: uint(), protocol: Type.String() })),
    unit,
    machine,
    isUp: Type.Boolean({ description: 'false: no instance with this name is up.' }),
    checkNote: optionalString(
      'For people: the instance is unhealthy, or waits for its health check.',
    ),
  }),
  hosts: stringList('The same names as lines of hosts(5).'),
});

export const prometheusTargetsResponse = Type.Array(
  Type.Object({
    targets: stringList('One `address:port`.'),
    labels: Type.Record(Type.String(), Type.String(), {
      description:
        'Labels for `relabel_configs`: `__meta_muster_` followed by `name`, `unit`, `instance`, `machine`, `hostname`, `port` or `metadata_KEY`.',
    }),
  }),
  { title: 'Targets' },
);

export const stickyPinsResponse = snapshotResponse('Homes', {
  homes: Type.Array(
    Type.Object({
      unit,
      machine,
      hostname: nullable(Type.String()),
      needsRestore: Type.Optional(
        Type.Literal(true, {
          description:
            'The machine is down, and the unit waits for its data even if it is removed.',
        }),
      ),
    }),
  ),
});

Type.FormatRegistry.Set('credential-name', (name) => credentialNameProblem(name) === null);

export const credentialName = Type.String({
  description: 'The name of a secret: up to 200 letters, digits and `_.@-`.',
  format: 'credential-name',
  fault: (name: unknown) => credentialNameProblem(String(name)),
});

const value = Type.String({ description: 'Up to 1 MiB, in base64.' });
const units = Type.Array(unit, { description: 'The units that use it. Sorted.' });

export const credentialsListResponse = snapshotResponse('CredentialList', {
  credentials: Type.Array(
    Type.Object({
      name: Type.String(),
      size: uint({ description: 'In bytes.' }),
      origin,
      units,
      publicKey: Type.Optional(Type.String({ description: 'Only for a generated `{sshkey}`.' })),
    }),
  ),
});

export const setCredentialRequest = namedRequest('CredentialRequest', {
  value,
  restart: Type.Optional(
    Type.Boolean({ description: 'false: units get it at their next start.', default: true }),
  ),
  keepPrevious: Type.Optional(
    Type.Boolean({ description: 'false: no rollback is possible.', default: true }),
  ),
  force: optionalBoolean('Accepts lines that `EnvironmentFile=` would print in the log.'),
});

export const undoCredentialRequest = namedRequest('CredentialUndoRequest', {
  force: optionalBoolean(
    'Tries a rolled-back value again, or one that systemd would print in the log.',
  ),
});

export const credentialWrittenResponse = namedObject('CredentialWritten', {
  revision,
  name: Type.String(),
  result: enumOf(['created', 'updated', 'unchanged', 'removed']),
  warnings: optionalStringList('Units that cannot start with this value.'),
});

export const credentialValueResponse = namedObject('CredentialValue', {
  revision: uint({ description: 'The etcd revision at which the value was set.' }),
  value,
});

const proxyLoading = optionalObject(
  'Only for a secret of the proxy, which loads it without a restart, even with `restart: false`.',
  {
    valueRevision: uint({ description: 'The etcd revision at which the value was set.' }),
    unused: nullable(Type.String({ description: 'For people: why no proxy loads it now.' })),
    machines: Type.Array(
      Type.Object({
        machine,
        hostname: nullable(Type.String()),
        state: enumOf(['waiting', 'loaded', 'refused', 'skipped'], {
          description: '`skipped`: the machine is unreachable, or its musterd is stopped.',
        }),
        reason: nullable(reason),
      }),
    ),
  },
);

export const credentialRestartsResponse = snapshotResponse('CredentialRestarts', {
  copies: objectList('The instances that use the secret, by unit.', {
    unit,
    machine,
    state: enumOf(['waiting', 'stuck', 'restarting', 'up', 'failed', 'skipped'], {
      description:
        '`stuck`: its turn will not come without help. `skipped`: it does not run, or its machine is unreachable.',
    }),
    reason: nullable(reason),
    isOnce: optionalTrue('It is a job with `Once=yes`, which no new value restarts.'),
    minReadyMs: Type.Number({ description: 'How long it has to stay up to count as working.' }),
  }),
  rollback: optionalString('Why the secret was rolled back.'),
  proxy: proxyLoading,
});
