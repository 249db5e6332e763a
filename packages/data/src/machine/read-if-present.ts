import { hasErrorCode } from '@muster/core/runtime/errors';

/** Returns the result of a synchronous read, or null if its path leads to nothing. */
export function readIfPresent<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (hasErrorCode(error, 'ENOENT', 'ENOTDIR')) return null;
    throw error;
  }
}
