import * as Type from '@sinclair/typebox';
import { accessRoles } from '@muster/core/model/access';
import { projectName } from './project-schemas.ts';
import { machineId } from './requests.ts';
import {
  enumOf,
  namedObject,
  nullable,
  nullableString,
  strictObject,
  stringList,
  uint,
} from './schema.ts';

const role = enumOf(accessRoles);
const project = Type.Optional(projectName);
const logs = Type.Optional(
  Type.String({
    pattern: '^(\\*|[a-z0-9-]{1,63})$',
    description: 'The project whose journals a reader may read, or `*` for all.',
    fault: () => 'must be the name of a project, or *',
  }),
);
const time = uint({ maximum: 8e15, description: 'In ms since the epoch.' });
const details = Type.Record(Type.String(), Type.Unknown(), {
  description: 'What a machine and a server tell each other about etcd.',
});
const servers = stringList('The URLs of the servers.');

export const tokenId = Type.String({
  description: 'The ID of a token.',
  pattern: '^[0-9a-f]{12}$',
  fault: () => 'must be the 12 characters that "musterctl token list" shows',
});

export const identityName = Type.String({
  pattern: '^[A-Za-z0-9][A-Za-z0-9_.@-]{0,63}$',
  description: 'The name of a person or program, or a machine-id.',
  fault: () => 'must be a name or machine-id that "musterctl certificate list" shows',
});

export const joiningMachine = strictObject({
  id: machineId,
  hostname: Type.String({
    pattern: '^[!-~]{1,253}$',
    fault: () => 'must be 1 to 253 visible ASCII characters',
  }),
  address: nullableString('The IP address. A server needs one.'),
});

export const joinRequest = strictObject({
  secret: Type.String({ description: 'The part of the token after its last underscore.' }),
  request: Type.String({ description: 'PKCS #10 in PEM. Only its key (P-256) is used.' }),
  time,
  machine: Type.Optional(joiningMachine),
  details: Type.Optional(details),
});

export const tokenRoleRequest = strictObject({ secret: joinRequest.properties.secret });
export const tokenRoleResponse = Type.Object({ role });

export const issuedCertificatesResponse = namedObject('Credentials', {
  cluster: Type.String({ description: 'The name of the cluster, for people.' }),
  name: Type.String(),
  role,
  project,
  logs,
  expiresAt: time,
  ca: Type.String(),
  cert: Type.String(),
  servers,
  etcd: Type.Optional(Type.Object({ ca: Type.String(), cert: Type.String(), user: Type.String() })),
  details: Type.Optional(details),
});

export const createTokenRequest = strictObject({
  role,
  project,
  logs,
  name: Type.Optional(
    Type.String({
      pattern: '^(?![0-9a-f]{32}$)[A-Za-z0-9][A-Za-z0-9_.@-]{0,63}$',
      description: 'For admins, deployers and readers.',
      fault: () =>
        'must be up to 64 letters, digits and _ . @ -, begin with a letter or digit, and be no machine-id',
    }),
  ),
  validSeconds: Type.Optional(
    uint({
      minimum: 1,
      maximum: 3653 * 24 * 3600,
      description: 'Default: 24 hours.',
      fault: () => 'must be between a second and ten years',
    }),
  ),
});

export const tokenInfoResponse = namedObject('Token', {
  id: tokenId,
  role,
  project,
  logs,
  name: nullable(Type.String()),
  expiresAt: time,
  createdBy: Type.String(),
});

export const newTokenResponse = Type.Object({
  ...tokenInfoResponse.properties,
  token: Type.String({ description: 'It is not stored, and cannot be shown again.' }),
  servers: Type.Optional(servers),
});

export const tokensResponse = Type.Object({ tokens: Type.Array(tokenInfoResponse) });

export const identityResponse = Type.Object(
  {
    name: Type.String(),
    role,
    project,
    logs,
    hostname: nullable(Type.String()),
    state: enumOf(['valid', 'expired', 'revoked']),
    expiresAt: time,
    revokedBy: nullable(Type.String()),
  },
  { title: 'Certificate', description: 'Stands for all certificates with this name.' },
);

export const identitiesResponse = Type.Object({ certificates: Type.Array(identityResponse) });
