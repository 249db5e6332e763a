import type { JsonFields } from '../text/json-fields.ts';
import { escapeControls } from '../text/printable.ts';
import { parseProcessExit } from './exit-status.ts';
import type { ProcessExit } from './exit-status.ts';

/**
 * The statuses of a health check:
 * - `pending`: the run has not passed yet, and `CheckStartSec=` is not over.
 * - `passing`: the copy is up.
 * - `failing`: the copy is unhealthy.
 */
export const checkStatuses = ['pending', 'passing', 'failing'] as const;

/** The health check state of one run. Readers and workers see it, so it has no body or output. */
export interface HealthCheckState {
  readonly status: (typeof checkStatuses)[number];
  /** The health check has passed at least once during this run. */
  readonly hasPassed: boolean;
  /** The definition of the check has changed, and `status` is still from the previous one. */
  readonly isOutdated?: true;
  /**
   * The unit has no `Check=`, and this is podman's verdict on its `HealthCmd=`. It is only shown:
   * `isServing` and `outcomeOf` ignore it.
   */
  readonly isAdvisory?: true;
  /** The last probe that failed. Absent while the check passes, and before the first result. */
  readonly fault?: ProbeFailure;
}

export interface ProbeFailure {
  /**
   * The kind of failure: `status`, `redirect`, `timeout`, `refused`, `loopback`, `connection`,
   * `exit`, `container`, or `no-verdict` if podman has no result yet or the probe could not be made.
   * Later versions may add other codes.
   */
  readonly code: string;
  /** The probe's request, for display: `GET http://10.0.0.1:8080/up`. */
  readonly question: string;
  /** The probe's response, for display: `500`, or `no answer in 2s`. */
  readonly answer: string;
}

/** A run of a service that ended unrequested. systemd may have restarted the service since. */
export interface Crash {
  /** systemd's id of the crashed run, or null if it is unknown. */
  readonly invocationId: string | null;
  /** systemd's `Result` of the run, or `unknown` if neither systemd nor its journal has it. */
  readonly result: string;
  readonly exit?: ProcessExit;
  /** The time from the start of the run to the crash, in ms. */
  readonly ranMs: number;
  /** The part of `ranMs` during which the unit was active. 0 if the start itself failed. */
  readonly upMs: number;
}

/** Parses a check state. Its texts come from the unit, so they are escaped for terminals. */
export function parseCheckState(f: JsonFields): HealthCheckState {
  return {
    status: f.oneOf('status', checkStatuses),
    hasPassed: f.flag('hasPassed'),
    ...f.marks('isOutdated', 'isAdvisory'),
    ...f.optionalPart('fault', (fault) => ({
      code: fault.text('code'),
      question: escapeControls(fault.text('question')),
      answer: escapeControls(fault.text('answer')),
    })),
  };
}

export function parseCrashRecord(f: JsonFields): Crash {
  return {
    invocationId: f.textOrNull('invocationId'),
    result: f.text('result'),
    ...f.optionalPart('exit', parseProcessExit),
    ranMs: f.count('ranMs'),
    upMs: f.count('upMs'),
  };
}

/** The TCP port that a probe connects to, on the unit's own machine. */
export interface ProbeTarget {
  /** Equals `autoPort` for `Ports=auto`, or in a template whose ports depend on the instance. */
  readonly port: number;
  /** The address that the unit binds. If null, the probe uses the machine's address for clients. */
  readonly address: string | null;
}

/** The health probe that `Check=` configures. */
export type Probe =
  | ({
      readonly type: 'http';
      readonly isTls: boolean;
      /** The value of the Host header. It has no effect on where the probe connects. */
      readonly host: string | null;
      /** The request path with its query string, already URL-encoded. */
      readonly path: string;
    } & ProbeTarget)
  | ({ readonly type: 'tcp' } & ProbeTarget)
  /** `command` is in the syntax of `ExecStart=`, with its specifiers. */
  | { readonly type: 'exec'; readonly command: string }
  | { readonly type: 'container' };
