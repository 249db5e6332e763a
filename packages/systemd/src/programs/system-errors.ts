import { errorCodeOf } from '@muster/core/runtime/errors';

/** Returns the result of a file operation, or null if it fails with ENOENT or `otherCodes`. */
export function unlessMissing<T>(operation: () => T, ...otherCodes: string[]): T | null {
  try {
    return operation();
  } catch (error) {
    if (['ENOENT', ...otherCodes].includes(errorCodeOf(error))) return null;
    throw error;
  }
}
