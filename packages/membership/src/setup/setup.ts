import { setTimeout as sleep } from 'node:timers/promises';
import { UnreachableError } from '@muster/client/endpoint';
import type { Clock } from '@muster/core/runtime/clock';
import { messageOf, MusterError } from '@muster/core/runtime/errors';
import type { Config } from '@muster/host/config/config-model';
import type { Membership } from '@muster/host/config/membership';
import type { DetectedMachineInfo } from '@muster/host/machine/facts';
import type { DaemonLog } from '@muster/telemetry/log';

export class SetupError extends MusterError {
  readonly code = 'setup';
}

/** The context of the setup commands, such as `init`, `join`, `leave` and `restore`. */
export interface Setup {
  /** The operator's configuration, without the settings that are derived from the membership. */
  readonly config: Config;
  readonly facts: DetectedMachineInfo;
  /** Null if the machine belongs to no cluster. */
  readonly membership: Membership | null;
  readonly clock: Clock;
  readonly log: DaemonLog;
  /** Shows the next step as a progress message. */
  readonly step: (text: string) => void;
  /** Prints a line of the result. `fields` become part of the output of `-o json`. */
  readonly say: (text: string, fields?: object) => void;
  /** Prints a line on standard error. */
  readonly note: (text: string) => void;
  /** Resolves if the user agrees. Otherwise the process ends. */
  readonly ask: (question: string) => Promise<void>;
}

const noteEveryMs = 10_000;

/**
 * Polls `probe` until it returns true, and retries after errors.
 * @param what - completes "waiting for …"
 * @throws {UnreachableError} after `limitMs`, with the last error and the hint
 */
export async function waitFor(
  { step, note, clock }: Setup,
  { what, hint, limitMs = 30_000 }: { what: string; hint: string; limitMs?: number },
  probe: () => Promise<boolean>,
): Promise<void> {
  step(`waiting for ${what}`);
  const began = clock.monotonic();
  for (let notes = 1; ; await sleep(100)) {
    const result = await probe().catch(messageOf);
    if (result === true) return;
    const waitedMs = clock.monotonic() - began;
    if (waitedMs >= limitMs) {
      const why = result === false ? '' : ` (${result})`;
      throw new UnreachableError(`waited ${limitMs / 1000} s for ${what}${why}; ${hint}`);
    }
    if (waitedMs < notes * noteEveryMs) continue;
    note(`waiting for ${what}`);
    notes += 1;
  }
}
