import { isNativeError } from 'node:util/types';

/** Returns the code of a failed system call, such as `ENOENT`, or the text of any other error. */
export function errorCode(error: unknown): string {
  return isNativeError(error) && 'code' in error ? String(error.code) : String(error);
}

/** Returns a function for `catch` that turns an error with one of these codes into `value`. */
export function fallbackOnErrorCodes<T>(codes: readonly string[], value: T): (error: unknown) => T {
  return (error) => {
    if (codes.includes(errorCode(error))) return value;
    throw error;
  };
}
