/**
 * The base class of all errors that muster throws on purpose. Any other error is a bug, or comes
 * from Node.js. `message` is one sentence for people.
 */
export abstract class MusterError extends Error {
  /** A machine-readable error code, which is stable across versions. */
  abstract readonly code: string;
  /** All subclasses share this name, because the bundler minifies class names. */
  override readonly name = 'MusterError';
}

/** The input is not valid. Nothing was stored or changed. */
export class InvalidInputError extends MusterError {
  readonly code = 'invalid-input';
}

/** An error in one line of a text file. `line` counts from 1. */
abstract class LineError extends MusterError {
  readonly line: number;
  readonly reason: string;

  constructor(line: number, reason: string) {
    super(`line ${line}: ${reason}`);
    this.line = line;
    this.reason = reason;
  }
}

export class UnitFileSyntaxError extends LineError {
  readonly code = 'unit-file-syntax';
}

/** A text file cannot be decoded. */
export class TextEncodingError extends LineError {
  readonly code = 'text-encoding';
}

export class NotFoundError extends MusterError {
  readonly code = 'not-found';
}

/** The change contradicts what is stored: for example, another request has changed it meanwhile. */
export class ConflictError extends MusterError {
  readonly code = 'conflict';
}

/** A unit cannot start, because it needs a credential that the cluster does not have. */
export class CredentialNotSetError extends MusterError {
  readonly code = 'credential-not-set' as const;
  readonly credential: string;

  constructor(
    credential: string,
    message = `${credential} is not set: musterctl secret set ${credential}`,
  ) {
    super(message);
    this.credential = credential;
  }
}

/** etcd did not answer in time. The caller must not treat this as an empty answer. */
export class StoreUnavailableError extends MusterError {
  readonly code: string = 'store-unavailable';
}

/** etcd's database has reached its quota. Nothing was written. */
export class StoreFullError extends StoreUnavailableError {
  override readonly code = 'store-full';
}

/**
 * etcd answers, but it was wiped, restored from a backup or replaced by another one. The machine
 * leaves its units as they are until an operator accepts this etcd (`musterctl accept`).
 */
export class StoreUntrustedError extends MusterError {
  readonly code = 'store-untrusted';
}

/** Another machine with the same machine-id is registered and alive. */
export class DuplicateMachineError extends MusterError {
  readonly code = 'duplicate-machine';
}

/** systemd or D-Bus did not answer in time. It is not known whether the call had an effect. */
export class SystemdUnavailableError extends MusterError {
  readonly code = 'systemd-unavailable';
}

/** The host has a unit of this name that muster did not write, so muster must not touch it. */
export class HostUnitError extends MusterError {
  readonly code = 'host-unit';
}

/** A registry has not delivered an image that this machine can run. */
export class ImagePullError extends MusterError {
  readonly code = 'image-pull';
}

/** systemd answered with an error. */
export class SystemdRefusedError extends MusterError {
  readonly code = 'systemd-refused';
  /** As in org.freedesktop.systemd1(5): `org.freedesktop.systemd1.NoSuchUnit`. */
  readonly dbusName: string;

  constructor(dbusName: string, message: string) {
    super(message);
    this.dbusName = dbusName;
  }
}

/** Returns the message of anything that was thrown. */
export function messageOf(error: unknown): string {
  if (typeof error !== 'object' || error === null) return String(error);
  // `using` throws this if its block and the disposal both fail. Its own message says nothing.
  if ('suppressed' in error && 'error' in error)
    return `${messageOf(error.suppressed)}; ${messageOf(error.error)}`;
  return String('message' in error ? error.message : error);
}

/** Returns the `code` of anything that was thrown, such as `ENOENT`, or '' if it has none. */
export function errorCodeOf(error: unknown): string {
  return typeof error === 'object' && error !== null && 'code' in error ? String(error.code) : '';
}

/** Names an error in a message: by its code, such as `ENOENT`, or by its text if it has none. */
export function errorCodeOrText(error: unknown): string {
  return errorCodeOf(error) || String(error);
}

export function hasErrorCode(error: unknown, ...codes: readonly string[]): boolean {
  return codes.includes(errorCodeOf(error));
}

/** Returns the result of a synchronous call, or null if it throws, whatever the reason is. */
export function tryOrNull<T>(attempt: () => T): T | null {
  try {
    return attempt();
  } catch {
    return null;
  }
}

/** Makes a synchronous call, and returns false if it throws, whatever the reason is. */
export function succeeds(attempt: () => unknown): boolean {
  return tryOrNull(() => void attempt()) !== null;
}

/** Returns a function for `catch` that turns an error of this class into `value`. */
export function fallbackOnError<T>(type: abstract new (...args: never[]) => Error, value: T) {
  return (error: unknown): T => {
    if (error instanceof type) return value;
    throw error;
  };
}

/** Returns a function for `catch` that turns an error with one of these codes into `value`. */
export function fallbackOnErrorCodes<T>(codes: readonly string[], value: T): (error: unknown) => T {
  return (error) => {
    if (codes.includes(errorCodeOf(error))) return value;
    throw error;
  };
}

/** A function for `catch` that turns the error for a missing file into null. */
export function nullIfMissing(error: unknown): null {
  return fallbackOnErrorCodes(['ENOENT'], null)(error);
}
