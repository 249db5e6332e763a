import { isErrorCode, RequestError } from '@muster/control/common/errors';
import { MusterError } from '@muster/core/runtime/errors';
import { errorCodes } from '@muster/protocol/schemas/error-codes';
import type { ErrorCode } from '@muster/protocol/schemas/error-codes';

type Headers = Readonly<Record<string, string>>;

/** An error whose response needs additional headers, such as `Allow`. */
export class ErrorWithHeaders extends RequestError {
  readonly headers: Headers;

  constructor(code: ErrorCode, message: string, headers: Headers) {
    super(code, message);
    this.headers = headers;
  }
}

/** An error of fleet's API, which has HTTP statuses but no codes. */
export class FleetError extends MusterError {
  readonly code = 'fleet';
  readonly status: number;
  readonly headers: Headers;

  /** @param message - '' where fleet sends none */
  constructor(status: number, message: string, headers: Headers = {}) {
    super(message);
    this.status = status;
    this.headers = headers;
  }
}

/** Returns the HTTP status and the code for an exception. Unexpected exceptions become 500. */
export function httpStatusOfError(error: unknown): { status: number; code: string } {
  if (!(error instanceof MusterError)) return { status: 500, code: 'internal' };
  const { code } = error;
  if (error instanceof FleetError) return { status: error.status, code };
  return { status: isErrorCode(code) ? errorCodes[code][0] : 500, code };
}

export function headersOfError(error: unknown): Headers {
  if (error instanceof ErrorWithHeaders || error instanceof FleetError) return error.headers;
  const seconds = error instanceof RequestError ? error.retryAfterSeconds : undefined;
  return seconds === undefined ? {} : { 'Retry-After': String(seconds) };
}
