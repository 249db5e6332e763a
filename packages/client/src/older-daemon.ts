import { knowsFeature, versionedOptionsIn } from '@muster/core';
import type { VersionedFeature } from '@muster/core';
import { mayHaveBundles } from '@muster/core/files';
import type { ProjectApplyRequest, UnitWriteRequest, VersionBody } from '@muster/protocol';
import { ApiError } from './api-error.ts';
import type { Call } from './calls.ts';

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

/** Like `sendWithStopKeyFallback`, for `startHint`. An older musterd keeps the default states. */
export async function sendWithStartHintFallback<T>(
  request: ProjectApplyRequest,
  send: (request: ProjectApplyRequest) => Promise<T>,
): Promise<T> {
  try {
    return await send(request);
  } catch (error) {
    const { units = [] } = request;
    const isInvalid = error instanceof ApiError && error.code === 'invalid-input';
    if (!isInvalid || units.every(({ startHint }) => startHint === undefined)) throw error;
    return send({ ...request, units: units.map(({ startHint: _hint, ...unit }) => unit) });
  }
}

/** The record versions of the releases whose musterd does not report its own. */
const releasedRecordVersions: Readonly<Record<string, number>> = {
  '0.1': 5,
  '0.2': 12,
  '0.3': 15,
  '0.4': 20,
};

/** @param harm - what a musterd without the feature would do */
export function assertKnows(daemon: VersionBody, feature: VersionedFeature, harm: string): void {
  const release = daemon.version.split('.', 2).join('.');
  const recordVersion = daemon.recordVersion ?? releasedRecordVersions[release] ?? Infinity;
  if (knowsFeature({ recordVersion }, feature)) return;
  const message = `this musterd has version ${daemon.version}, and would ${harm}: upgrade it first`;
  throw new ApiError(409, { error: { code: 'older-version', message } });
}

/**
 * Returns a function that posts a request with unit files. An older musterd would store a file with
 * `[X-Files]` unchecked, and would serve a route without its access rules. Such a request therefore
 * gets a key that an older musterd refuses.
 * @param assertKnowsFiles - throws a clearer error if musterd's age caused the refusal
 */
export function unitFilePoster(call: Call, assertKnowsFiles: () => Promise<unknown>) {
  const readVersion = () => call('GET /v1/version');
  return async <Body extends { readonly units?: readonly UnitWriteRequest[] }, Result>(
    body: Body,
    post: (body: Body) => Promise<Result>,
  ) => {
    const { units = [] } = body;
    const bringsFiles = units.some(({ file = '' }) => mayHaveBundles(file));
    const hasAccessRules = units.some(({ file = '' }) =>
      /^[ \t]*Route(Auth|Allow)\s*=/m.test(file),
    );
    // A musterd only warns of an option that it does not know.
    const options = units.flatMap(({ file = '' }) => versionedOptionsIn(file));
    if (options.length > 0) {
      const daemon = await readVersion();
      for (const { feature, option } of options) assertKnows(daemon, feature, `ignore ${option}=`);
    }
    try {
      return await post({
        ...body,
        ...(bringsFiles && { bringsFiles }),
        ...(hasAccessRules && { hasAccessRules }),
      });
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== 'invalid-input') throw error;
      if (bringsFiles) await assertKnowsFiles();
      if (hasAccessRules) {
        const harm = 'leave a route with RouteAuth= or RouteAllow= open';
        assertKnows(await readVersion(), 'routeSettings', harm);
      }
      throw error;
    }
  };
}
