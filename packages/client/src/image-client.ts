import type { ImageDescription, ImageQuery } from '@muster/core';
import type { HttpRequestSpec } from './transport.ts';

/** The response comes only after the pulls. */
const silenceMs = 3600_000;

export function imageClient(request: <T>(call: HttpRequestSpec) => Promise<T>) {
  const post = (path: string, body: ImageQuery, signal?: AbortSignal) =>
    request<{ readonly images: readonly ImageDescription[] }>({
      method: 'POST',
      path,
      body,
      silenceMs,
      signal,
    });
  return {
    describeImages: (query: ImageQuery & { readonly near?: string }, signal?: AbortSignal) =>
      post('/v1/images', query, signal),
    describeLocalImages: (query: ImageQuery, signal: AbortSignal) =>
      post('/v1/local/images', query, signal),
  };
}
