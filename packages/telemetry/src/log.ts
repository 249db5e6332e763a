import { pino, stdSerializers, stdTimeFunctions } from 'pino';
import type { DestinationStream } from 'pino';
import { MusterError } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import type { Config } from '@muster/host/config/config-model';

/** pino's number for the level `debug`. */
const debugLevel = 20;

/**
 * A log for one part of the daemon. Child logs are never released, so each part creates its own
 * only once.
 */
export interface DaemonLog extends Log {
  /** @param fields - added to each line, such as `{ component: 'agent' }` */
  child(fields: object): DaemonLog;
}

export interface RootLog extends DaemonLog {
  /** Sets the level of this log and of all its children. */
  setLevel(level: Config['log']['level']): void;
  /** While `isOn`, lines with an error of this code are demoted to the level `debug`. */
  mute(code: string, isOn: boolean): void;
  /** Writes a line with the message `audit`, whatever the level is. */
  readonly audit: (fields: object) => void;
}

/**
 * Creates a log that writes one JSON object per line, by default to standard output. Errors belong
 * in the field `err`. A MusterError is logged as a sentence, any other error with its stack and
 * causes.
 */
export function createLog(
  level: Config['log']['level'],
  destination: DestinationStream = pino.destination(1),
): RootLog {
  const logs: { level: string }[] = [];
  const mutedCodes = new Set<string>();
  const root = pino(
    {
      onChild: (child) => void logs.push(child),
      level,
      base: null,
      timestamp: stdTimeFunctions.isoTime,
      hooks: {
        logMethod(line, write, level) {
          const isMuted = level > debugLevel && mutedCodes.has(codeIn(line[0]));
          if (isMuted) this.debug(...line);
          else write.apply(this, line);
        },
      },
      formatters: { level: (label) => ({ level: label }) },
      serializers: { err: describeError },
    },
    destination,
  );
  logs.push(root);
  const audit = root.child({}, { level: 'info' });
  logs.splice(logs.indexOf(audit), 1);
  return Object.assign(root, {
    audit: (fields: object): void => audit.info(fields, 'audit'),
    setLevel: (next: Config['log']['level']): void => {
      for (const log of logs) log.level = next;
    },
    mute: (code: string, isOn: boolean): void => {
      if (isOn) mutedCodes.add(code);
      else mutedCodes.delete(code);
    },
  });
}

function describeError(thrown: Error): unknown {
  if (!(thrown instanceof MusterError)) return withoutTypes(stdSerializers.errWithCause(thrown));
  // A MusterError's message explains the problem, so its stack would only add noise.
  const { code, message, cause } = thrown;
  const why = cause instanceof Error ? cause.message : null;
  return { code, message, ...(why === null || message.includes(why) ? {} : { cause: why }) };
}

/** Returns the code of the error in a line, or '' if there is none. */
function codeIn(fields: unknown): string {
  if (typeof fields !== 'object' || fields === null || !('err' in fields)) return '';
  return fields.err instanceof MusterError ? fields.err.code : '';
}

/** Removes the names of error classes, because the bundler shortens them to meaningless letters. */
function withoutTypes(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutTypes);
  // Values that are not errors can be thrown, too. They are logged unchanged.
  if (typeof value !== 'object' || value === null || !('stack' in value)) return value;
  const kept = Object.entries(value).filter(([field]) => field !== 'type');
  return Object.fromEntries(
    kept.map(([field, value]: [string, unknown]) => [field, withoutTypes(value)]),
  );
}
