import { MusterError } from '../runtime/errors.ts';

/** The bundle could not be fetched from any machine. */
export class FilesUnavailableError extends MusterError {
  readonly code = 'files-unavailable';
}

/** The files do not fit on the disk without using `machine.reserve.disk`, or the disk filled up. */
export class FilesNoSpaceError extends MusterError {
  readonly code = 'files-no-space';
  /** How much more room the files need, if that is known. */
  readonly missingBytes: number | undefined;

  constructor(message: string, options?: { cause?: unknown; missingBytes?: number }) {
    super(message, options);
    this.missingBytes = options?.missingBytes;
  }
}

/** A stream or a stored file has other bytes than its manifest says. */
export class FilesMismatchError extends MusterError {
  readonly code = 'files-mismatch';
  /** The file's path inside the bundle. Null if the stream as a whole is broken. */
  readonly path: string | null;

  constructor(path: string | null, message: string) {
    super(message);
    this.path = path;
  }
}
