import { ApiError, UnreachableError } from '@muster/client';

/** Tells whether musterd, etcd or the machine did not answer. A later request may succeed. */
export function isUnavailable(error: unknown): error is ApiError | UnreachableError {
  if (error instanceof UnreachableError) return true;
  return error instanceof ApiError && (error.status === 502 || error.status === 503);
}
