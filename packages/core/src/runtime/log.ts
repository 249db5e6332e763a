import type { Clock } from './clock.ts';

/** A structured log. The daemon implements it with pino. */
export interface Log {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

/** Nearly every long-running part of musterd gets these two. */
export interface ClockAndLog {
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Returns an error handler for a `ReconcileLoop`. It logs the `nth` failure in a row as a warning,
 * and all others at the level `debug`, so that an outage does not flood the journal.
 */
export function warnOnce(log: Log, message: string, nth = 1) {
  return (err: unknown, failures: number): void =>
    log[failures === nth ? 'warn' : 'debug']({ err }, message);
}
