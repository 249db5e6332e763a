import { ConflictError, NotFoundError } from '@muster/core';
import type { Identity } from '@muster/core';
import type { IdentityBody, NewTokenBody, TokenInfoBody } from '@muster/protocol';
import * as schemas from '@muster/protocol/schemas/access-schemas';
import { createToken, renderToken, roleAndProjectOf, shortTokenId } from '@muster/trust';
import type { RequesterAndTime } from '@muster/trust';
import { addAuditFields } from '../http/audit.ts';
import { requestOrigin } from '../http/caller.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import { serversOnlyMessage } from '../http/permission.ts';
import type { HandlersOf } from '../http/router.ts';
import { validateBody, readValidJson } from '../v1/check-body.ts';
import { serverApiUrls } from './cluster-access.ts';
import type { ClusterAuthServices } from './cluster-access.ts';
import { snapshotWithProjectLimits } from './deployer-rights.ts';
import { findToken, handleCertificateRenewal, handleJoin, JoinRateLimiter } from './join.ts';
import type { accessOperations } from './operations.ts';
import { revokeCertificates } from './revoke.ts';

type Action = (
  exchange: HttpExchange,
  access: ClusterAuthServices,
  origin: RequesterAndTime,
) => Promise<unknown>;

export function accessHandlers(
  context: ApiContext,
  own?: ClusterAuthServices,
): HandlersOf<typeof accessOperations> {
  const { units, self, clock } = context;
  const limits = new JoinRateLimiter(clock);
  const answer = (status: number, action: Action) => async (exchange: HttpExchange) => {
    const at = clock.now();
    const origin = { ...requestOrigin(exchange.req, self.hostname, at), at };
    sendJson(exchange.res, status, await action(exchange, accessOfServer(own), origin));
  };
  return {
    '/v1/join': {
      POST: answer(200, (exchange, access) =>
        handleJoin(exchange, { access, units, limits, clock }),
      ),
    },
    '/v1/join/role': {
      POST: answer(200, async (exchange, access) => {
        const { secret } = await readValidJson(exchange, schemas.tokenRoleRequest);
        const from = exchange.req.socket.remoteAddress ?? 'socket';
        limits.assertNotBlocked(from);
        return { role: (await findToken(secret, from, { access, units, limits, clock })).role };
      }),
    },
    '/v1/renew': { POST: answer(200, handleCertificateRenewal) },
    '/v1/tokens': {
      GET: answer(200, async (_, { registry }, { at }) => {
        const valid = (await registry.tokens()).filter(({ expiresAt }) => expiresAt > at);
        return { tokens: valid.sort((a, b) => a.expiresAt - b.expiresAt).map(renderToken) };
      }),
      POST: answer(201, (...request) => postToken(context, ...request)),
    },
    '/v1/tokens/{token}': { DELETE: answer(200, deleteToken) },
    '/v1/certificates': {
      GET: answer(200, async (_, { registry }, { at }) => ({
        certificates: (await registry.holders()).map((holder) => renderHolder(holder, at)),
      })),
    },
    '/v1/certificates/{holder}': {
      DELETE: answer(200, async ({ params }, access, origin) => {
        const name = validateBody(schemas.identityName, params['holder'], 'the holder');
        if (name === self.machineId) {
          throw new ConflictError(
            `${self.hostname} does not revoke its own certificate: ask another server, or run "musterctl leave" there`,
          );
        }
        const holder = await revokeCertificates(access, name, { origin, why: 'revoked' });
        if (holder !== null) return renderHolder(holder, origin.at);
        throw new NotFoundError(
          `${name} has no certificate, and no token any more; see "musterctl certificate list"`,
        );
      }),
    },
  };
}

function accessOfServer(access?: ClusterAuthServices): ClusterAuthServices {
  if (access?.role === 'server') return access;
  if (access !== undefined) throw new HttpError(403, 'forbidden', serversOnlyMessage);
  const message =
    'this cluster was not made by "musterctl init", so it issues no tokens and no certificates';
  throw new HttpError(409, 'no-authority', message);
}

async function postToken(
  { units }: ApiContext,
  exchange: HttpExchange,
  access: ClusterAuthServices,
  origin: RequesterAndTime,
): Promise<NewTokenBody> {
  const request = await readValidJson(exchange, schemas.createTokenRequest);
  const { role, project, name = null, validSeconds } = request;
  const needsLimits = role === 'deployer' && project !== undefined;
  if (needsLimits && (await snapshotWithProjectLimits(units, project)) === null) {
    throw new ConflictError(
      `project ${project} has no limits, so it can have no deployer: run "musterctl limits set ${project}" first`,
    );
  }
  const rights = roleAndProjectOf(request);
  const valid = validSeconds === undefined ? {} : { validMs: validSeconds * 1000 };
  const servers = serverApiUrls(await access.registry.holders(), access);
  const token = await createToken(access.registry, { ...rights, name, origin, ...valid });
  addAuditFields(exchange.req, { token: token.id, for: { name, ...rights } });
  return { ...token, servers };
}

async function deleteToken(
  { params }: HttpExchange,
  { registry }: ClusterAuthServices,
): Promise<TokenInfoBody> {
  const id = validateBody(schemas.tokenId, params['token'], 'the id of a token');
  const token = (await registry.tokens()).find(({ hash }) => shortTokenId(hash) === id);
  if (token === undefined) {
    throw new NotFoundError(`there is no token ${id}; see "musterctl token list"`);
  }
  await registry.deleteToken(token.hash);
  return renderToken(token);
}

function renderHolder(holder: Identity, now: number): IdentityBody {
  const { name, hostname, expiresAt, revoked } = holder;
  const byTime = expiresAt > now ? 'valid' : 'expired';
  const state = revoked === undefined ? byTime : 'revoked';
  const revokedBy = revoked?.by ?? null;
  return { name, ...roleAndProjectOf(holder), hostname, state, expiresAt, revokedBy };
}
