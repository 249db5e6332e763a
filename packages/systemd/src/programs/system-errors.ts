import { errorCodeOf } from '@muster/core';

/** Returns the result of a file operation, or null if it fails with ENOENT or `otherCode`. */
export function unlessMissing<T>(operation: () => T, otherCode = 'ENOENT'): T | null {
  try {
    return operation();
  } catch (error) {
    if (['ENOENT', otherCode].includes(errorCodeOf(error))) return null;
    throw error;
  }
}
