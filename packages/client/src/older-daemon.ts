import { mayHaveBundles } from '@muster/core/files';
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

/** A musterd before 0.4.0 only warns of these options. */
const recentOptions = /^[ \t]*(Backup|DiskMax|PublicPorts|RouteErrorLimit|RouteReuse)\s*=/m;

/**
 * Returns a function that posts a request with unit files. An older musterd would store a file with
 * `[X-Files]` unchecked, and would serve a route without its access rules. Such a request therefore
 * gets a key that an older musterd refuses.
 * @param assertKnowsFiles - throws a clearer error if musterd's age caused the refusal
 */
export function unitFilePoster(
  { get, json }: RequestFunctions,
  assertKnowsFiles: () => Promise<unknown>,
) {
  const assertNotOlder = async (older: RegExp, harm: string): Promise<void> => {
    const { version } = await get<VersionBody>('/v1/version');
    const message = `this musterd has version ${version}, and would ${harm}: upgrade it first`;
    if (older.test(version)) throw new ApiError(409, { error: { code: 'older-version', message } });
  };
  return async <T>(path: string, body: { readonly units?: readonly UnitWriteRequest[] }) => {
    const { units = [] } = body;
    const bringsFiles = units.some(({ file = '' }) => mayHaveBundles(file));
    const hasAccessRules = units.some(({ file = '' }) =>
      /^[ \t]*Route(Auth|Allow)\s*=/m.test(file),
    );
    const [option] = units.flatMap(({ file = '' }) => recentOptions.exec(file)?.[1] ?? []);
    if (option !== undefined) await assertNotOlder(/^0\.[1-3]\./, `ignore ${option}=`);
    try {
      return await json<T>('POST', path, {
        ...body,
        ...(bringsFiles && { bringsFiles }),
        ...(hasAccessRules && { hasAccessRules }),
      });
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== 'invalid-input') throw error;
      if (bringsFiles) await assertKnowsFiles();
      if (hasAccessRules)
        await assertNotOlder(/^0\.[0-2]\./, 'leave a route with RouteAuth= or RouteAllow= open');
      throw error;
    }
  };
}
