import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { UnreachableError } from '@muster/client/endpoint';
import type { ServedBundles } from '@muster/core/interfaces/bundle-store';
import type { Machine } from '@muster/core/model/machine';
import { messageOf } from '@muster/core/runtime/errors';
import type { ControlContext } from '../common/context.ts';
import { RequestError, isErrorCode } from '../common/errors.ts';
import { peerUnreachableError } from '../common/peers.ts';
import { formatMachineName } from './holders.ts';

/** One operation on a bundle, in two forms: for the local store, and for another machine's API. */
export interface BundleOperation<T> {
  readonly here: (store: ServedBundles) => Promise<T>;
  readonly there: (client: ApiClient) => Promise<T>;
  /** Whether a failure may still be retried on another machine. By default it may. */
  readonly canRepeat?: () => boolean;
}

/** Error codes of another machine that are passed on to the client. Any other becomes `machine-unreachable`. */
const passedCodes: ReadonlySet<string> = new Set([
  'busy',
  'conflict',
  'files-few-copies',
  'files-mismatch',
  'files-no-space',
  'invalid-input',
  'no-keeper',
  'not-found',
  'store-full',
  'store-unavailable',
  'store-untrusted',
  'tree-missing',
]);

/**
 * Tries the machines one after the other, until one succeeds. Each uses only its own store, so a
 * request is forwarded at most once.
 * @param none - is thrown if there is no machine to ask
 * @throws the first refusal, or else the error that the first machine is unreachable
 */
export async function tryMachinesInOrder<T>(
  context: ControlContext & { readonly signal: AbortSignal },
  machines: readonly Machine[],
  question: BundleOperation<T>,
  none: unknown,
): Promise<T> {
  const { self, bundles, signal } = context;
  const failures: unknown[] = [];
  for (const machine of machines) {
    try {
      if (machine.id !== self.machineId) return await askPeer(context, machine, question.there);
      if (bundles !== undefined) return await question.here(bundles);
    } catch (error) {
      if (signal.aborted || question.canRepeat?.() === false) throw error;
      failures.push(error);
    }
  }
  const isSilence = (error: unknown): boolean =>
    error instanceof RequestError && error.code === 'machine-unreachable';
  throw failures.find((error) => !isSilence(error)) ?? failures[0] ?? none;
}

async function askPeer<T>(
  { peers }: ControlContext,
  machine: Machine,
  ask: BundleOperation<T>['there'],
): Promise<T> {
  const name = `machine ${formatMachineName(machine)}`;
  if (machine.apiUrl === null) {
    throw peerUnreachableError(
      `${name} has no TCP address: add one to its api.listen, or run this there`,
    );
  }
  const client = await peers(machine.id, machine.apiUrl);
  try {
    return await ask(client);
  } catch (cause) {
    if (cause instanceof ApiError && isErrorCode(cause.code) && passedCodes.has(cause.code)) {
      throw new RequestError(cause.code, cause.message, { cause });
    }
    const what = cause instanceof UnreachableError ? 'does not answer' : 'has failed';
    throw peerUnreachableError(`${name} ${what}: ${messageOf(cause)}`, cause);
  }
}
