import { MusterError } from '../runtime/errors.ts';

/** The bundle could not be fetched from any machine. */
export class FilesUnavailableError extends MusterError {
  readonly code = 'files-unavailable';
  override readonly retry = 'transient';
}

/** The files do not fit on the disk without using `machine.reserve.disk`, or the disk filled up. */
export class FilesNoSpaceError extends MusterError {
  readonly code = 'files-no-space';
  override readonly retry = 'transient';
}

/** A stream or a stored file has other bytes than its manifest says. */
export class FilesMismatchError extends MusterError {
  readonly code = 'files-mismatch';
  /** The file's path inside the bundle. Null if the stream as a whole is broken. */
  readonly path: string | null;

  constructor(path: string | null, message: string, options?: ErrorOptions) {
    super(message, options);
    this.path = path;
  }
}
