import type { ProbeRequest, ProbeResult, Prober } from '@muster/core/interfaces/prober';
import type { Probe } from '@muster/core/model/check-state';
import type { Clock } from '@muster/core/runtime/clock';
import { formatTimeSpan } from '@muster/core/text/time-span';
import type { FakeSystemd } from './fake.ts';

/** How a unit answers its probes. `void`: the machine cannot make them. */
export type FakeAnswer = 'passes' | 'fails' | 'hangs' | 'void';

/**
 * Answers probes for the units of a fake systemd. A unit passes, unless the file with which its run
 * was started has one of these lines in `[Service]`. Times count from the start of the run.
 *
 * - `Environment=HEALTH=after-3`: it refuses connections for 3 s, and then passes.
 * - `Environment=HEALTH=never`: it answers 500.
 * - `Environment=HEALTH=until-20`: it passes for 20 s, and then answers 500.
 * - `Environment=HEALTH=hangs`: it does not answer.
 * - `Environment=HEALTH=flaps-15`: it passes for 15 s, answers 500 for 15 s, and so on.
 * - `ExecStart=/bin/sh -c "sleep 10; exit 1"`: it crashes after 10 s, with or without a check.
 *
 * The checks `Check=/wrong` and `Check=exec /bin/false` fail for every unit. `set` and `setForRun`
 * change the answers from now on.
 */
export class FakeProber implements Prober {
  /** The number of probes so far. */
  probes = 0;
  readonly #systemd: () => FakeSystemd;
  readonly #clock: Clock;
  /** `invocationId` null: the answer holds for all runs. */
  readonly #answers = new Map<string, { answer: FakeAnswer; invocationId: string | null }>();

  constructor(systemd: () => FakeSystemd, clock: Clock) {
    this.#systemd = systemd;
    this.#clock = clock;
  }

  /** Sets the answer of all runs, as if the database were away. null: the file decides again. */
  set(unit: string, answer: FakeAnswer | null): void {
    if (answer === null) this.#answers.delete(unit);
    else this.#answers.set(unit, { answer, invocationId: null });
  }

  /** Sets the answer of the present run, so that a restart cures the unit. */
  setForRun(unit: string, answer: FakeAnswer): void {
    const run = this.#systemd().peek(unit);
    if (run?.activeState !== 'active') throw new Error(`${unit} is not active`);
    this.#answers.set(unit, { answer, invocationId: run.invocationId });
  }

  /** Returns what a client would get from the unit now. */
  answerOf(unit: string): FakeAnswer | 'refuses' {
    const run = this.#systemd().peek(unit);
    if (run?.activeState !== 'active') return 'refuses';
    const set = this.#answers.get(unit);
    if (set !== undefined && (set.invocationId ?? run.invocationId) === run.invocationId)
      return set.answer;
    const [, kind, seconds] =
      /^Environment=HEALTH=([a-z]+)(?:-([\d.]+))?$/m.exec(run.startedWith) ?? [];
    const periods =
      (this.#clock.monotonic() - (run.mainStartedAt ?? 0)) / (Number(seconds ?? 15) * 1_000);
    if (kind === 'hangs') return 'hangs';
    if (kind === 'after' && periods < 1) return 'refuses';
    const isInBadPeriod = kind === 'flaps' ? periods % 2 >= 1 : kind === 'until' && periods >= 1;
    return kind === 'never' || isInBadPeriod ? 'fails' : 'passes';
  }

  async probe({ unit, probe, timeoutMs }: ProbeRequest, signal: AbortSignal): Promise<ProbeResult> {
    this.probes += 1;
    const question = questionOf(probe);
    const failed = (code: string, answer: string): ProbeResult => ({
      type: 'failed',
      fault: { code, question, answer },
    });
    const answer = this.answerOf(unit);
    if (answer === 'void') return { type: 'void', reason: 'there is no file descriptor left' };
    if (answer === 'refuses') return failed('refused', 'connection refused');
    if (answer === 'hangs') {
      await this.#clock.sleep(timeoutMs, signal);
      return failed('timeout', `no answer in ${formatTimeSpan(timeoutMs)}`);
    }
    if (answer === 'passes' && !/\/(?:wrong|false)$/.test(question)) return { type: 'passed' };
    if (probe.type === 'container') return failed('container', 'unhealthy');
    return probe.type === 'exec' ? failed('exit', '1/FAILURE') : failed('status', '500');
  }
}

function questionOf(probe: Probe): string {
  if (probe.type === 'http') return `GET http://localhost:${probe.port}${probe.path}`;
  if (probe.type === 'tcp') return `connect to localhost:${probe.port}`;
  return probe.type === 'exec' ? probe.command : 'HealthCmd=';
}
