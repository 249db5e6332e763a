import type { SignedRestoreNotice } from '@muster/core/recovery';
import { UnreachableError } from './endpoint.ts';
import { collectBody, streamResponseBody } from './read-response.ts';
import type { HttpRequestSpec, TransportOptions } from './transport.ts';

/** This is enough for the addresses of 10,000 machines. */
const maxAnswerBytes = 1 << 20;

/**
 * The part of `ApiClient` with which a server polls a machine and tells it of a restore, without
 * etcd. It returns JSON texts, which the caller must validate, because workers are not trusted.
 */
export function restoreNoticeClient(transport: TransportOptions) {
  const textOf = async (call: Omit<HttpRequestSpec, 'path' | 'silenceMs'>): Promise<string> => {
    const path = '/v1/local/store';
    const answer = streamResponseBody(transport, { ...call, path, silenceMs: null });
    const tooLong = (): Error => new UnreachableError('the answer is too long');
    return (await collectBody(answer, { maxBytes: maxAnswerBytes, tooLong })).toString();
  };
  return {
    localStore: (signal: AbortSignal) => textOf({ method: 'GET', signal }),
    sendNotice: (body: SignedRestoreNotice, signal: AbortSignal) =>
      textOf({ method: 'PUT', body, signal }),
  };
}
