import type { Fields } from '../text/json-fields.ts';
import { printable } from '../text/printable.ts';
import { readExit } from './exit-status.ts';
import type { ProcessExit } from './exit-status.ts';

/**
 * - `pending`: the run has not passed yet, and `CheckStartSec=` is not over.
 * - `passing`: the copy is up.
 * - `failing`: the copy is unhealthy.
 */
export const checkStatuses = ['pending', 'passing', 'failing'] as const;

/** The outcome of the check of one run. Readers and workers see it, so it holds no body or output. */
export interface CheckState {
  readonly status: (typeof checkStatuses)[number];
  /** The run has passed at some time. */
  readonly hasPassed: boolean;
  /** The check has changed, and `status` is still that of the one before. */
  readonly isOutdated?: true;
  /**
   * The unit has no `Check=`, and this is podman's verdict on its `HealthCmd=`. It is only shown:
   * `isServing` and `outcomeOf` ignore it.
   */
  readonly isAdvisory?: true;
  /** The last probe that failed. Absent while the check passes, and before the first result. */
  readonly fault?: CheckFault;
}

export interface CheckFault {
  /**
   * The kind of answer: `status`, `redirect`, `timeout`, `refused`, `connection`, `exit`,
   * `container`, or `no-verdict` if podman has none yet or no probe can be made. A later version
   * may write others.
   */
  readonly code: string;
  /** For people: `GET http://10.0.0.1:8080/up`. */
  readonly question: string;
  /** For people: `500`, or `no answer in 2s`. */
  readonly answer: string;
}

/** A run that has ended without a request, and that systemd may have replaced since. */
export interface Crash {
  /** null: it is not known. */
  readonly invocationId: string | null;
  /** systemd's `Result` of that run. `unknown`: neither systemd nor its journal tells. */
  readonly result: string;
  readonly exit?: ProcessExit;
  /** The time from its start to its end, in ms. */
  readonly ranMs: number;
  /** The part of `ranMs` in which it was active. 0: its start has failed. */
  readonly upMs: number;
}

/** A unit's file and its program have a say in these texts, which end up on terminals. */
export function readCheckState(f: Fields): CheckState {
  return {
    status: f.oneOf('status', checkStatuses),
    hasPassed: f.flag('hasPassed'),
    ...f.marks('isOutdated', 'isAdvisory'),
    ...f.optionalPart('fault', (fault) => ({
      code: fault.text('code'),
      question: printable(fault.text('question')),
      answer: printable(fault.text('answer')),
    })),
  };
}

export function readCrash(f: Fields): Crash {
  return {
    invocationId: f.textOrNull('invocationId'),
    result: f.text('result'),
    ...f.optionalPart('exit', readExit),
    ranMs: f.count('ranMs'),
    upMs: f.count('upMs'),
  };
}
