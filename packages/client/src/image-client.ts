import type { RequestOf } from '@muster/protocol/endpoint-types';
import type { Call } from './calls.ts';

/** The response comes only after the pulls. */
const silenceMs = 3600_000;

export function imageClient(call: Call, timeoutMs: number) {
  const extraMs = silenceMs - timeoutMs;
  return {
    describeImages: (body: RequestOf<'POST /v1/images'>, signal?: AbortSignal) =>
      call('POST /v1/images', { body, extraMs, signal }),
    imageDigests: (body: RequestOf<'POST /v1/images/digests'>, signal?: AbortSignal) =>
      call('POST /v1/images/digests', { body, extraMs, signal }),
    describeLocalImages: (body: RequestOf<'POST /v1/local/images'>, signal: AbortSignal) =>
      call('POST /v1/local/images', { body, extraMs, signal }),
  };
}
