import { InvalidInputError, maxCredentialBytes } from '@muster/core';
import type { ClusterSnapshot, UnitRegistry } from '@muster/core';
import { isProxyCredential } from '@muster/core/routes';
import {
  credentialName,
  credentialRequest,
  undoRequest,
} from '@muster/protocol/schemas/discovery-schemas';
import { writerOf } from '../http/context.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { Exchange } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import { readJson } from '../http/request-body.ts';
import { catchUpMs } from '../http/retry.ts';
import type { HandlersOf } from '../http/router.ts';
import { snapshotHandler } from '../lists/answer-list.ts';
import { checkBody, readSecretBody } from '../v1/check-body.ts';
import { mayFetch } from './credential-uses.ts';
import { assertOwnUsers, setOwnCredential } from './deployer-writes.ts';
import type { credentialOperations } from './operations.ts';
import { contentToStore } from './proxy-values.ts';
import { renderCredentials, renderRestarts } from './render-credentials.ts';
import { renderLoading } from './render-loading.ts';
import {
  discardPrevious,
  notSet,
  removeCredential,
  setCredential,
  undoCredential,
} from './write-credential.ts';
import type { NewValue } from './write-credential.ts';

export function credentialHandlers(context: ApiContext): HandlersOf<typeof credentialOperations> {
  const { units, explainer, clock } = context;
  const ownName = async (exchange: Exchange): Promise<string> => {
    const [name, { project }] = [nameIn(exchange), exchange.caller];
    if (project !== undefined) assertOwnUsers((await units.cluster()).snapshot(), project, name);
    return name;
  };
  return {
    '/v1/credentials': { GET: snapshotHandler(context, renderCredentials) },
    '/v1/credentials/{credential}': {
      GET: (exchange) => getValue(exchange, units),
      PUT: async (exchange) => {
        const { origin } = writerOf(exchange, context);
        const { value, ...how } = await readValue(exchange);
        const name = nameIn(exchange);
        const write = { ...contentToStore(name, value, clock.now()), name, origin, ...how };
        const { project } = exchange.caller;
        const written =
          project === undefined
            ? await setCredential(units, write)
            : await setOwnCredential(units, project, write, exchange.budget);
        sendJson(exchange.res, 200, written);
      },
      DELETE: async (exchange) =>
        sendJson(exchange.res, 200, await removeCredential(units, nameIn(exchange))),
    },
    '/v1/credentials/{credential}/undo': {
      POST: async (exchange) => {
        const { origin } = writerOf(exchange, context);
        const { force = false } = checkBody(undoRequest, await readJson(exchange));
        const undo = { name: await ownName(exchange), origin, isForced: force };
        sendJson(exchange.res, 200, await undoCredential(units, undo, exchange.budget));
      },
    },
    '/v1/credentials/{credential}/previous': {
      DELETE: async (exchange) =>
        sendJson(exchange.res, 200, await discardPrevious(units, await ownName(exchange))),
    },
    '/v1/credentials/{credential}/restarts': {
      GET: snapshotHandler(context, (snapshot, exchange) => {
        const credential = snapshot.credentials.get(nameIn(exchange));
        if (credential === undefined) throw notSet(nameIn(exchange));
        if (!isProxyCredential(credential.name))
          return renderRestarts(snapshot, explainer, credential);
        const proxy = renderLoading(snapshot, credential, clock.now());
        return { revision: snapshot.revision, copies: [], proxy };
      }),
    },
  };
}

function nameIn({ params }: Exchange): string {
  return checkBody(credentialName, params['credential'], 'the text');
}

/** Sends a value to a machine. Only machines may call this, so `caller.name` is a machine id. */
async function getValue(exchange: Exchange, registry: UnitRegistry): Promise<void> {
  const { res, caller } = exchange;
  const name = nameIn(exchange);
  const assertNamed = (snapshot: ClusterSnapshot): void => {
    if (mayFetch(snapshot, name, caller.name)) return;
    const reason = isProxyCredential(name)
      ? `machine ${caller.name} has no unit with Proxy=, which alone gets ${name}`
      : `no unit of machine ${caller.name} names ${name}`;
    throw new HttpError(403, 'forbidden', reason);
  };
  const view = await registry.cluster();
  assertNamed(view.snapshot());
  const stored = await registry.credentials.read(name);
  if (stored === null) throw notSet(name);
  const revision = stored.credential.modRevision;
  // Check again with a current view: the value may have been set after the unit left the machine.
  assertNamed(await view.atLeast(revision, catchUpMs));
  res.setHeader('Cache-Control', 'no-store');
  sendJson(res, 200, { revision, value: stored.value.toString('base64') });
}

async function readValue(
  exchange: Exchange,
): Promise<Pick<NewValue, 'restartsUnits' | 'keepsPrevious'> & { value: Buffer }> {
  const body = await readSecretBody(exchange, credentialRequest, 3 * maxCredentialBytes);
  if (body !== null) {
    const value = Buffer.from(body.value, 'base64');
    // Node skips characters that are not base64, which would store another value.
    if (value.toString('base64') === body.value)
      return {
        value,
        restartsUnits: body.restart ?? true,
        keepsPrevious: body.keepPrevious ?? true,
      };
  }
  throw new InvalidInputError(
    'the body must be JSON with "value" in base64 on one line, and may have "restart": false or "keepPrevious": false',
  );
}
