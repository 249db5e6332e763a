import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { viewCatchUpTimeoutMs } from '@muster/control/common/retry';
import { isLoadedByProxies, mayFetchCredential } from '@muster/control/credentials/credential-uses';
import { normalizeProxyCredential } from '@muster/control/credentials/proxy-values';
import {
  renderCredentialRestarts,
  renderCredentials,
} from '@muster/control/credentials/render-credentials';
import { renderProxyCredentialStatus } from '@muster/control/credentials/render-proxy-status';
import {
  assertCredentialUsedOnlyByProject,
  credentialNotSetError,
  discardPreviousCredential,
  removeCredential,
  setCredential,
  setCredentialAsDeployer,
  undoCredential,
} from '@muster/control/credentials/write-credential';
import type { SetCredentialRequest } from '@muster/control/credentials/write-credential';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { maxCredentialBytes, isProxyCredential } from '@muster/core/model/credential';
import { InvalidInputError } from '@muster/core/runtime/errors';
import * as schemas from '@muster/protocol/schemas/discovery-schemas';
import type { HttpExchange } from '../http/exchange.ts';
import { writeContextOf } from '../http/write-context.ts';
import { snapshotGetOperation } from '../lists/list-handlers.ts';
import { readSecretBody, readValidJson, validateBody } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';

export const credentialOperations = defineOperations({
  '/v1/credentials': {
    GET: snapshotGetOperation(
      'Lists the secrets and their units, without values.',
      renderCredentials,
    ),
  },
  '/v1/credentials/{credential}': {
    GET: {
      roles: ['worker', 'server'],
      isForMachines: true,
      summary: 'Returns the value to a machine with a unit that uses it. Admins cannot read it.',
      errors: ['conflict', 'not-found'],
      handle: (exchange, { units }) => getValue(exchange, units),
    },
    PUT: {
      deployers: 'credential',
      summary: 'Stores a secret. If the value is new, the leader restarts the units that use it.',
      errors: ['conflict', 'refused', 'restore-held', 'store-full'],
      handle: async (exchange, context) => {
        const { clock, units } = context;
        const { origin } = writeContextOf(exchange, context);
        const { value, ...how } = await readValue(exchange);
        const name = nameIn(exchange);
        const content = normalizeProxyCredential(name, value, clock.now());
        const write = { ...content, name, origin, ...how };
        const { project } = exchange.caller;
        if (project === undefined) return setCredential(units, write);
        return setCredentialAsDeployer(units, project, write, exchange.budget);
      },
    },
    DELETE: {
      changesUnits: true,
      deployers: 'credential',
      summary: 'Removes a secret that no unit uses.',
      errors: ['conflict', 'in-use', 'not-found'],
      handle: (exchange, { units }) => removeCredential(units, nameIn(exchange)),
    },
  },
  '/v1/credentials/{credential}/undo': {
    POST: {
      changesUnits: true,
      deployers: 'credential',
      summary: 'Swaps the current and the previous value, and restarts the units that use it.',
      errors: ['conflict', 'not-found', 'refused', 'store-full'],
      handle: async (exchange, context) => {
        const { origin } = writeContextOf(exchange, context);
        const { force = false } = await readValidJson(exchange, schemas.undoCredentialRequest);
        const undo = { name: await ownName(exchange, context), origin, isForced: force };
        return undoCredential(context.units, undo, exchange.budget);
      },
    },
  },
  '/v1/credentials/{credential}/previous': {
    DELETE: {
      deployers: 'credential',
      summary: 'Removes the previous value, so that it cannot be restored.',
      errors: ['conflict', 'not-found', 'store-full'],
      handle: async (exchange, context) => {
        return discardPreviousCredential(context.units, await ownName(exchange, context));
      },
    },
  },
  '/v1/credentials/{credential}/restarts': {
    GET: snapshotGetOperation(
      'Returns the progress of the restarts for the latest value.',
      (snapshot, exchange, { explainer, clock }) => {
        const credential = snapshot.credentials.get(nameIn(exchange));
        if (credential === undefined) throw credentialNotSetError(nameIn(exchange));
        const restarts = renderCredentialRestarts(snapshot, explainer, credential);
        if (!isLoadedByProxies(snapshot, credential.name)) return restarts;
        const proxy = renderProxyCredentialStatus(snapshot, credential, clock.now());
        return { ...restarts, proxy };
      },
      ['not-found'],
    ),
  },
});

function nameIn({ params }: HttpExchange): string {
  return validateBody(schemas.credentialName, params['credential'], 'the text');
}

/** Sends a value to a machine. Only machines may call this, so `caller.name` is a machine id. */
async function getValue(exchange: HttpExchange, registry: UnitRegistry) {
  const { res, caller } = exchange;
  const name = nameIn(exchange);
  const assertNamed = (snapshot: ClusterSnapshot): void => {
    if (mayFetchCredential(snapshot, name, caller.name)) return;
    const reason = isProxyCredential(name)
      ? `machine ${caller.name} has no unit with Proxy=, which alone gets ${name}`
      : `no unit of machine ${caller.name} names ${name}`;
    throw new RequestError('forbidden', reason);
  };
  const view = await registry.cluster();
  assertNamed(view.snapshot());
  const stored = await registry.credentials.read(name);
  if (stored === null) throw credentialNotSetError(name);
  const revision = stored.credential.modRevision;
  // Check again with a current view: the value may have been set after the unit left the machine.
  assertNamed(await view.atLeast(revision, viewCatchUpTimeoutMs));
  res.setHeader('Cache-Control', 'no-store');
  return { revision, value: stored.value.toString('base64') };
}

async function readValue(
  exchange: HttpExchange,
): Promise<
  Pick<SetCredentialRequest, 'restartsUnits' | 'keepsPrevious' | 'isForced'> & { value: Buffer }
> {
  const body = await readSecretBody(exchange, schemas.setCredentialRequest, 3 * maxCredentialBytes);
  if (body !== null) {
    const { restart: restartsUnits = true, keepPrevious: keepsPrevious = true } = body;
    const value = Buffer.from(body.value, 'base64');
    // Node skips characters that are not base64, which would store another value.
    if (value.toString('base64') === body.value)
      return { value, restartsUnits, keepsPrevious, isForced: body.force === true };
  }
  throw new InvalidInputError(
    'the body must be JSON with "value" in base64 on one line, and may have "restart": false, "keepPrevious": false or "force": true',
  );
}

async function ownName(exchange: HttpExchange, { units }: ControlContext): Promise<string> {
  const [name, { project }] = [nameIn(exchange), exchange.caller];
  if (project !== undefined)
    assertCredentialUsedOnlyByProject((await units.cluster()).snapshot(), project, name);
  return name;
}
