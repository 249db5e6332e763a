import { MusterError } from '@muster/core';
import { errorCodes } from '@muster/protocol/schemas/error-codes';
import type { ErrorCode } from '@muster/protocol/schemas/error-codes';

/** An error with an HTTP status. Clients get its code and message; the cause is only logged. */
export class HttpError extends MusterError {
  readonly code: string;
  readonly status: number;
  /** Additional response headers, such as `Allow`. */
  readonly headers: Readonly<Record<string, string>>;

  constructor(
    status: number,
    code: string,
    message: string,
    options: { headers?: Record<string, string>; cause?: unknown } = {},
  ) {
    super(message, options.cause === undefined ? {} : { cause: options.cause });
    this.status = status;
    this.code = code;
    this.headers = options.headers ?? {};
  }
}

export function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(errorCodes, code);
}

/** Whether an error says that the request is wrong, and not that a part of the cluster has failed. */
export function isRefusal(error: unknown): error is MusterError {
  return error instanceof MusterError && isErrorCode(error.code) && errorCodes[error.code][0] < 500;
}

/** Why musterd refuses one unit of a request. */
export interface UnitRefusal {
  readonly name: string;
  readonly status: 400 | 404 | 409;
  readonly code: string;
  /** The rule for confined projects that the file breaks. */
  readonly rule?: string;
  /** A full sentence that names the unit. */
  readonly message: string;
  /** The message without the unit and the line, for clients that show these in their own way. */
  readonly reason: string;
  /** Line of the unit file, counted from 1; null when the problem is not in one line. */
  readonly line: number | null;
}

/** The request contains units that musterd refuses. Nothing of the request was stored. */
export class UnitsRefusedError extends HttpError {
  readonly units: readonly UnitRefusal[];

  constructor(units: readonly [UnitRefusal, ...UnitRefusal[]]) {
    const [first] = units;
    const rest = units.length > 1 ? ` (and ${units.length - 1} more; nothing was stored)` : '';
    super(first.status, first.code, `${first.message}${rest}`);
    this.units = units;
  }
}

/** Builds the problem of one unit, with a message that puts the unit's name before the reason. */
export function unitRefusal(
  name: string,
  code: string,
  reason: string,
  { status = 400, line = null }: Partial<Pick<UnitRefusal, 'status' | 'line'>> = {},
): UnitRefusal {
  const message = `unit "${name}": ${line === null ? '' : `line ${line}: `}${reason}`;
  return { name, status, code, message, reason, line };
}

export function assertNoUnitRefusals([first, ...rest]: readonly UnitRefusal[]): void {
  if (first !== undefined) throw new UnitsRefusedError([first, ...rest]);
}
