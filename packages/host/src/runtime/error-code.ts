import { isNativeError } from 'node:util/types';

/** Returns the code of a failed system call, such as `ENOENT`, or the text of any other error. */
export function errorCode(error: unknown): string {
  return isNativeError(error) && 'code' in error ? String(error.code) : String(error);
}
