import { linkSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { getSystemErrorMap } from 'node:util';
import { messageOf, MusterError, succeeds } from '@muster/core/runtime/errors';

/** muster could not write a file, for example because the file system is full or read-only. */
export class CannotWriteError extends MusterError {
  readonly code = 'cannot-write';

  /** Wraps a system error with the path, which Node's own error for a full disk omits. */
  static of(path: string, cause: unknown): CannotWriteError {
    const errno: unknown = Error.isError(cause) ? Reflect.get(cause, 'errno') : undefined;
    const known = typeof errno === 'number' ? getSystemErrorMap().get(errno) : undefined;
    return new CannotWriteError(`cannot write ${path}: ${known?.[1] ?? messageOf(cause)}`, {
      cause,
    });
  }
}

/**
 * Runs `write`, which writes to `path`.
 * @throws {CannotWriteError} It names the path, as in `cannot write /run/x: no space left on
 * device`.
 */
export function withWriteErrorPath<T>(path: string, write: () => T): T {
  try {
    return write();
  } catch (cause) {
    throw Error.isError(cause) ? CannotWriteError.of(path, cause) : cause;
  }
}

/**
 * Replaces a file atomically. A failed attempt leaves no temporary file.
 * @param temporary - a path in the same directory
 * @throws {CannotWriteError}
 */
export function replaceFile(
  path: string,
  content: string,
  { temporary, mode }: { readonly temporary: string; readonly mode: number },
): void {
  withWriteErrorPath(path, () => {
    try {
      // With an encoding, Node takes a faster path.
      writeFileSync(temporary, content, { mode, encoding: 'utf8' });
      renameSync(temporary, path);
    } catch (error) {
      rmSync(temporary, { force: true });
      throw error;
    }
  });
}

/** The suffix of the spare file that `replaceFileUsingSpare` keeps beside its target. */
export const spareFileSuffix = '.spare';

/**
 * Replaces a file atomically. From the second call on, this works on a full file system: the
 * replaced file is kept as a spare, and the next call writes into its space.
 * @param content - always of the same length, and less than a page
 * @throws {CannotWriteError}
 */
export function replaceFileUsingSpare(path: string, content: string): void {
  const [spare, replaced] = [`${path}${spareFileSuffix}`, `${path}.replaced`];
  withWriteErrorPath(path, () => {
    const isThere = statSync(spare, { throwIfNoEntry: false }) !== undefined;
    writeFileSync(spare, content, { mode: 0o644, flag: isThere ? 'r+' : 'w' });
    rmSync(replaced, { force: true });
    // This fails if there is no file yet, or a tmpfs has no inode left. The rename then frees one.
    succeeds(() => linkSync(path, replaced));
    renameSync(spare, path);
    if (statSync(replaced, { throwIfNoEntry: false }) !== undefined) renameSync(replaced, spare);
    else writeFileSync(spare, content, { mode: 0o644 });
  });
}
