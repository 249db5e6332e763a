import { InvalidInputError, maxCredentialBytes } from '@muster/core';
import type { ClusterSnapshot, UnitRegistry } from '@muster/core';
import { isProxyCredential } from '@muster/core/routes';
import {
  credentialName,
  setCredentialRequest,
  undoCredentialRequest,
} from '@muster/protocol/schemas/discovery-schemas';
import { writeContextOf } from '../http/context.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import { viewCatchUpTimeoutMs } from '../http/retry.ts';
import type { HandlersOf } from '../http/router.ts';
import { snapshotGetHandler } from '../lists/list-handlers.ts';
import { validateBody, readSecretBody, readValidJson } from '../v1/check-body.ts';
import { isLoadedByProxies, mayFetchCredential } from './credential-uses.ts';
import {
  assertCredentialUsedOnlyByProject,
  credentialNotSetError,
  discardPreviousCredential,
  removeCredential,
  setCredential,
  setCredentialAsDeployer,
  undoCredential,
} from './write-credential.ts';
import type { credentialOperations } from './operations.ts';
import { normalizeProxyCredential } from './proxy-values.ts';
import { renderCredentialRestarts, renderCredentials } from './render-credentials.ts';
import { renderProxyCredentialStatus } from './render-proxy-status.ts';
import type { SetCredentialRequest } from './write-credential.ts';

export function credentialHandlers(context: ApiContext): HandlersOf<typeof credentialOperations> {
  const { units, explainer, clock } = context;
  const ownName = async (exchange: HttpExchange): Promise<string> => {
    const [name, { project }] = [nameIn(exchange), exchange.caller];
    if (project !== undefined)
      assertCredentialUsedOnlyByProject((await units.cluster()).snapshot(), project, name);
    return name;
  };
  return {
    '/v1/credentials': { GET: snapshotGetHandler(context, renderCredentials) },
    '/v1/credentials/{credential}': {
      GET: (exchange) => getValue(exchange, units),
      PUT: async (exchange) => {
        const { origin } = writeContextOf(exchange, context);
        const { value, ...how } = await readValue(exchange);
        const name = nameIn(exchange);
        const content = normalizeProxyCredential(name, value, clock.now());
        const write = { ...content, name, origin, ...how };
        const { project } = exchange.caller;
        const written =
          project === undefined
            ? await setCredential(units, write)
            : await setCredentialAsDeployer(units, project, write, exchange.budget);
        sendJson(exchange.res, 200, written);
      },
      DELETE: async (exchange) =>
        sendJson(exchange.res, 200, await removeCredential(units, nameIn(exchange))),
    },
    '/v1/credentials/{credential}/undo': {
      POST: async (exchange) => {
        const { origin } = writeContextOf(exchange, context);
        const { force = false } = await readValidJson(exchange, undoCredentialRequest);
        const undo = { name: await ownName(exchange), origin, isForced: force };
        sendJson(exchange.res, 200, await undoCredential(units, undo, exchange.budget));
      },
    },
    '/v1/credentials/{credential}/previous': {
      DELETE: async (exchange) => {
        const name = await ownName(exchange);
        sendJson(exchange.res, 200, await discardPreviousCredential(units, name));
      },
    },
    '/v1/credentials/{credential}/restarts': {
      GET: snapshotGetHandler(context, (snapshot, exchange) => {
        const credential = snapshot.credentials.get(nameIn(exchange));
        if (credential === undefined) throw credentialNotSetError(nameIn(exchange));
        const restarts = renderCredentialRestarts(snapshot, explainer, credential);
        if (!isLoadedByProxies(snapshot, credential.name)) return restarts;
        const proxy = renderProxyCredentialStatus(snapshot, credential, clock.now());
        return { ...restarts, proxy };
      }),
    },
  };
}

function nameIn({ params }: HttpExchange): string {
  return validateBody(credentialName, params['credential'], 'the text');
}

/** Sends a value to a machine. Only machines may call this, so `caller.name` is a machine id. */
async function getValue(exchange: HttpExchange, registry: UnitRegistry): Promise<void> {
  const { res, caller } = exchange;
  const name = nameIn(exchange);
  const assertNamed = (snapshot: ClusterSnapshot): void => {
    if (mayFetchCredential(snapshot, name, caller.name)) return;
    const reason = isProxyCredential(name)
      ? `machine ${caller.name} has no unit with Proxy=, which alone gets ${name}`
      : `no unit of machine ${caller.name} names ${name}`;
    throw new HttpError(403, 'forbidden', reason);
  };
  const view = await registry.cluster();
  assertNamed(view.snapshot());
  const stored = await registry.credentials.read(name);
  if (stored === null) throw credentialNotSetError(name);
  const revision = stored.credential.modRevision;
  // Check again with a current view: the value may have been set after the unit left the machine.
  assertNamed(await view.atLeast(revision, viewCatchUpTimeoutMs));
  res.setHeader('Cache-Control', 'no-store');
  sendJson(res, 200, { revision, value: stored.value.toString('base64') });
}

async function readValue(
  exchange: HttpExchange,
): Promise<Pick<SetCredentialRequest, 'restartsUnits' | 'keepsPrevious'> & { value: Buffer }> {
  const body = await readSecretBody(exchange, setCredentialRequest, 3 * maxCredentialBytes);
  if (body !== null) {
    const { restart: restartsUnits = true, keepPrevious: keepsPrevious = true } = body;
    const value = Buffer.from(body.value, 'base64');
    // Node skips characters that are not base64, which would store another value.
    if (value.toString('base64') === body.value) return { value, restartsUnits, keepsPrevious };
  }
  throw new InvalidInputError(
    'the body must be JSON with "value" in base64 on one line, and may have "restart": false or "keepPrevious": false',
  );
}
