import type { SignedRestoreNotice } from '@muster/core/recovery/notice';
import { collectBytes } from '@muster/core/runtime/collect-bytes';
import type { AcceptRestoreRequest, KeptCopiesReleasedBody } from '@muster/protocol/bodies';
import { longPoll } from './calls.ts';
import type { Call } from './calls.ts';
import { UnreachableError } from './endpoint.ts';
import { streamResponseBody } from './read-response.ts';
import type { HttpRequestSpec, TransportOptions } from './transport.ts';

/** The part of `ApiClient` about the hold after a restore, and about kept units. */
export function restoreHoldClient(call: Call) {
  return {
    restore: () => call('GET /v1/restore'),
    /** Long-polls the status of the restore, like `statesAfter`. */
    restoreAfter: (revision: number, signal?: AbortSignal) =>
      call('GET /v1/restore', longPoll(revision, signal)),
    /** Asks the leader to end the hold. Does not wait for it. */
    acceptRestore: (request: AcceptRestoreRequest) =>
      call('POST /v1/restore/accept', { body: request }),
    /** Releases copies kept since a restore, so that the records apply again. Does not wait. */
    releaseKept: (copies: KeptCopiesReleasedBody['copies'], credentials?: readonly string[]) =>
      call('POST /v1/kept/release', { body: { copies, ...(credentials && { credentials }) } }),
    keptFiles: (machine: string) => call('GET /v1/machines/{id}/kept-files', { id: machine }),
  };
}

/** This is enough for the addresses of 10,000 machines. */
const maxAnswerBytes = 1 << 20;

/**
 * The part of `ApiClient` with which a server polls a machine and tells it of a restore, without
 * etcd. It returns JSON texts, which the caller must validate, because workers are not trusted.
 */
export function restoreNoticeClient(transport: TransportOptions) {
  const textOf = async (request: Omit<HttpRequestSpec, 'path' | 'silenceMs'>): Promise<string> => {
    const path = '/v1/local/store';
    const answer = streamResponseBody(transport, { ...request, path, silenceMs: null });
    const body = await collectBytes(answer, maxAnswerBytes);
    if (body === null) throw new UnreachableError('the answer is too long');
    return body.toString();
  };
  return {
    localStore: (signal: AbortSignal) => textOf({ method: 'GET', signal }),
    sendNotice: (body: SignedRestoreNotice, signal: AbortSignal) =>
      textOf({ method: 'PUT', body, signal }),
  };
}
