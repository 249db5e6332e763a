import { MusterError } from '../runtime/errors.ts';

/** No machine that has the tree gave it. */
export class FilesUnavailableError extends MusterError {
  readonly code = 'files-unavailable';
  override readonly retry = 'transient';
}

/** The files do not fit beside `machine.reserve.disk`, or the disk became full. */
export class FilesNoSpaceError extends MusterError {
  readonly code = 'files-no-space';
  override readonly retry = 'transient';
}

/** A stream or a stored file has other bytes than its manifest says. */
export class FilesMismatchError extends MusterError {
  readonly code = 'files-mismatch';
  /** The file's path inside the tree. null: the stream as a whole is broken. */
  readonly path: string | null;

  constructor(path: string | null, message: string, options?: ErrorOptions) {
    super(message, options);
    this.path = path;
  }
}
