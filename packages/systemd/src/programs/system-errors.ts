/** Returns the code of a Node error, such as ENOENT, or '' if the error has none. */
export function errnoCode(error: unknown): string {
  return typeof error === 'object' && error !== null && 'code' in error ? String(error.code) : '';
}

/** Returns the result of a file operation, or null if it fails with ENOENT or `otherCode`. */
export function unlessMissing<T>(operation: () => T, otherCode = 'ENOENT'): T | null {
  try {
    return operation();
  } catch (error) {
    if (['ENOENT', otherCode].includes(errnoCode(error))) return null;
    throw error;
  }
}
