import type { ClientRequest } from 'node:http';

export type Upload = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/**
 * A refusal must not be lost to a failed write. So the body waits until the server asks for it, and
 * the server keeps the connection if it refuses later.
 */
export const uploadHeaders = {
  'Content-Type': 'application/octet-stream',
  'Transfer-Encoding': 'chunked',
  Expect: '100-continue',
  Connection: 'keep-alive',
} as const;

/** Writes a body no faster than the server reads it, until the response begins. */
export async function writeUpload(request: ClientRequest, upload: Upload): Promise<void> {
  let isAnswered = false;
  let wake = (): void => undefined;
  request.once('response', () => (isAnswered = true));
  for (const event of ['drain', 'response', 'close']) request.on(event, () => wake());
  for await (const piece of upload) {
    if (isAnswered || request.destroyed) return;
    if (!request.write(piece)) await new Promise<void>((resolve) => (wake = resolve));
  }
  request.end();
}
