import { mayHaveTrees } from '@muster/core/files';
import type { UnitWriteRequest, VersionBody } from '@muster/protocol';
import { ApiError } from './api-error.ts';
import type { RequestFunctions } from './calls.ts';

/**
 * Sends a request for units, and retries without the key `stop` if musterd may be too old for it.
 * Such a musterd stops only units that muster has started. An unknown key has no error code of its
 * own, so any invalid request is retried, which is harmless: it is refused again.
 */
export async function sendWithStopKeyFallback<T>(
  units: readonly UnitWriteRequest[],
  send: (units: readonly UnitWriteRequest[]) => Promise<T>,
): Promise<T> {
  try {
    return await send(units);
  } catch (error) {
    const isInvalid = error instanceof ApiError && error.code === 'invalid-input';
    const stops = units.filter(({ stop }) => stop !== undefined);
    const areValid = stops.every(({ desiredState }) => desiredState === 'loaded');
    if (!isInvalid || stops.length === 0 || !areValid) throw error;
    return send(units.map(({ stop: _stop, ...withoutStop }) => withoutStop));
  }
}

/**
 * Sends a request that stores unit files. An older musterd would store a file with `[X-Files]`
 * unchecked, so such a request gets the key `bringsFiles`, which an older musterd refuses.
 * @param assertKnowsFiles - throws a clearer error if musterd's age caused the refusal
 */
export async function sendRequiringFilesSupport<T>(
  units: readonly { readonly file?: string }[],
  send: (guard: { readonly bringsFiles?: true }) => Promise<T>,
  assertKnowsFiles: () => Promise<unknown>,
): Promise<T> {
  if (!units.some(({ file }) => file !== undefined && mayHaveTrees(file))) return send({});
  try {
    return await send({ bringsFiles: true });
  } catch (error) {
    if (error instanceof ApiError && error.code === 'invalid-input') await assertKnowsFiles();
    throw error;
  }
}

/**
 * Refuses to send access rules to a musterd before 0.3.0. It would only warn of the unknown option,
 * and open the route to everybody.
 * @throws {ApiError} `older-version`
 */
export async function assertKnowsAccessRules(
  { json }: Pick<RequestFunctions, 'json'>,
  units: readonly { readonly name: string; readonly file?: string }[],
): Promise<void> {
  const unit = units.find(({ file = '' }) => /^[ \t]*Route(Auth|Allow)[ \t]*=/m.test(file));
  if (unit === undefined) return;
  const { version } = await json<VersionBody>('GET', '/v1/version');
  if (!/^0\.[0-2]\./.test(version)) return;
  const message = `${unit.name} has RouteAuth= or RouteAllow=, but this musterd has version ${version} and would leave the route open: upgrade it first`;
  throw new ApiError(409, { error: { code: 'older-version', message } });
}
