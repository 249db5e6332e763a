import type { IncomingMessage } from 'node:http';
import type { Clock } from '@muster/core/runtime/clock';
import type { Caller } from './caller.ts';

const notes = new WeakMap<IncomingMessage, object>();

/** Limits the unit names in an audit line, because journald splits long lines. */
const maxUnits = 100;
const maxPathLength = 1000;

/** Limits audit lines for unauthenticated callers. A flood would make journald drop others. */
const maxStrangersPerMinute = 600;

/** Adds fields to the audit line of a request. They must not contain secrets. */
export function addAuditFields(req: IncomingMessage, fields: object): void {
  notes.set(req, { ...notes.get(req), ...fields });
}

export function addAuditUnits(req: IncomingMessage, names: readonly string[]): void {
  const more = names.length > maxUnits ? { moreUnits: names.length - maxUnits } : {};
  addAuditFields(req, { units: names.slice(0, maxUnits), ...more });
}

interface AuditedRequest {
  readonly req: IncomingMessage;
  readonly path: string;
  readonly caller: Caller;
  /** The client's IP address, or `socket`. */
  readonly from: string;
  readonly status: number;
}

/** Logs who has changed something, and whose request was refused. */
export class AuditLog {
  readonly #write: (fields: object) => void;
  readonly #clock: Clock;
  #minute = 0;
  #strangers = 0;
  #omitted = 0;

  constructor(write: (fields: object) => void, clock: Clock) {
    this.#write = write;
    this.#clock = clock;
  }

  record({ req, path, caller, from, status }: AuditedRequest): void {
    if (caller.role === null && status >= 400 && this.#countStranger() > maxStrangersPerMinute) {
      this.#omitted += 1;
      return;
    }
    this.#write({
      by: caller.name,
      ...(caller.certificate === null ? { claimed: true } : {}),
      role: caller.role,
      ...(caller.project === undefined ? {} : { project: caller.project }),
      from,
      request: `${req.method} ${path.slice(0, maxPathLength)}`,
      ...notes.get(req),
      status,
      ...(this.#omitted > 0 ? { omitted: this.#omitted } : {}),
    });
    this.#omitted = 0;
  }

  #countStranger(): number {
    const minute = Math.floor(this.#clock.monotonic() / 60_000);
    this.#strangers = minute === this.#minute ? this.#strangers + 1 : 1;
    this.#minute = minute;
    return this.#strangers;
  }
}
