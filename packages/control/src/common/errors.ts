import { MusterError } from '@muster/core/runtime/errors';
import { errorCodes } from '@muster/protocol/schemas/error-codes';
import type { ErrorCode } from '@muster/protocol/schemas/error-codes';

interface RequestErrorOptions {
  readonly cause?: unknown;
  readonly retryAfterSeconds?: number;
}

/** A request is refused or has failed. Clients get the code and message; the cause is only logged. */
export class RequestError extends MusterError {
  readonly code: ErrorCode;
  /** How long the client should wait before it tries again, if that is known. */
  readonly retryAfterSeconds: number | undefined;

  constructor(
    code: ErrorCode,
    message: string,
    { cause, retryAfterSeconds }: RequestErrorOptions = {},
  ) {
    super(message, cause === undefined ? {} : { cause });
    this.code = code;
    this.retryAfterSeconds = retryAfterSeconds;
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
  readonly code: ErrorCode;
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
export class UnitsRefusedError extends RequestError {
  readonly units: readonly UnitRefusal[];

  constructor(units: readonly [UnitRefusal, ...UnitRefusal[]]) {
    const [first] = units;
    const rest = units.length > 1 ? ` (and ${units.length - 1} more; nothing was stored)` : '';
    super(first.code, `${first.message}${rest}`);
    this.units = units;
  }
}

/** Builds the problem of one unit, with a message that puts the unit's name before the reason. */
export function unitRefusal(
  name: string,
  code: ErrorCode,
  reason: string,
  line: number | null = null,
): UnitRefusal {
  const message = `unit "${name}": ${line === null ? '' : `line ${line}: `}${reason}`;
  return { name, code, message, reason, line };
}

export function assertNoUnitRefusals([first, ...rest]: readonly UnitRefusal[]): void {
  if (first !== undefined) throw new UnitsRefusedError([first, ...rest]);
}
