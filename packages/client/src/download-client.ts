import type { DownloadLine, DownloadRequest } from '@muster/protocol/bodies';
import { splitLines } from '@muster/protocol/journal';
import { httpRequestFor } from './calls.ts';
import { parseJsonResponse, streamResponseBody } from './read-response.ts';
import type { TransportOptions } from './transport.ts';

/** A machine without a way to the internet may wait for minutes before it gives up. */
const silenceMs = 10_000;

/** The part of `ApiClient` with which the cluster downloads a package. */
export function downloadClient(transport: TransportOptions) {
  return {
    /** Yields the progress and the result. @throws {UnreachableError} after 10 s without progress */
    async *download(
      project: string,
      body: DownloadRequest,
      signal?: AbortSignal,
    ): AsyncGenerator<DownloadLine> {
      const call = httpRequestFor('POST /v1/projects/{project}/downloads', {
        project,
        body,
        signal,
      });
      const chunks = streamResponseBody(transport, { ...call, silenceMs });
      for await (const lines of splitLines(chunks, Infinity))
        for (const line of lines) yield parseJsonResponse<DownloadLine>(transport, line ?? '');
    },
  };
}
