import type { ProbeResult, Prober } from '@muster/core/interfaces/prober';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { Semaphore } from '@muster/core/runtime/semaphore';
import type { AgentObserver } from '../act/observer.ts';
import {
  nextProbeAt,
  probeTimeoutMs,
  tallyAfterFailedProbe,
  tallyAfterPassedProbe,
  tallyAfterUnusableProbe,
} from './probe-tally.ts';
import type { ProbeTally } from './probe-tally.ts';
import { podmanHealthCheckKey } from './service-files.ts';
import type { ServiceHealthCheck } from './service-files.ts';

export interface ProbeLoopsOptions extends ClockAndLog {
  readonly prober: Prober;
  readonly observer?: Pick<AgentObserver, 'probed'>;
}

/** The health check of one run of a service. Its probe loop keeps `count` up to date. */
export interface ProbedServiceRun {
  readonly unit: string;
  checked: ServiceHealthCheck;
  count: ProbeTally;
}

const maxProbes = 64;
const maxCommands = 4;

/** A timer ticks this often during a probe. If it is `stallMs` late, musterd itself has stalled. */
const beatMs = 250;
const stallMs = 500;

const warnEveryMs = 10 * 60_000;

/** Runs one probe loop for each checked service, independently of etcd and the agent's passes. */
export class ProbeLoops {
  readonly #options: ProbeLoopsOptions;
  readonly #onChange: () => void;
  readonly #loops = new Map<string, { run: ProbedServiceRun; stop: AbortController }>();
  readonly #probes = new Semaphore({ maxPermits: maxProbes });
  readonly #commands = new Semaphore({ maxPermits: maxCommands });
  /** The unit of each command that is running, by the signal of its loop. */
  readonly #runningCommands = new Map<AbortSignal, string>();
  #warnedAt = -Infinity;
  #isClosed = false;

  /** @param onChange - called when the state of a check has changed, or a killed command has ended */
  constructor(options: ProbeLoopsOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
  }

  /** Probes this run from now on, in place of any other run of its unit. */
  start(run: ProbedServiceRun): void {
    if (this.#isClosed || this.#loops.get(run.unit)?.run === run) return;
    this.stop(run.unit);
    const stop = new AbortController();
    this.#loops.set(run.unit, { run, stop });
    void this.#loop(run, stop.signal);
  }

  stop(unit: string): void {
    this.#loops.get(unit)?.stop.abort('stopped');
    this.#loops.delete(unit);
  }

  hasRunningCommand(unit: string): boolean {
    return [...this.#runningCommands.values()].includes(unit);
  }

  close(): void {
    this.#isClosed = true;
    for (const unit of this.#loops.keys()) this.stop(unit);
  }

  async #loop(run: ProbedServiceRun, signal: AbortSignal): Promise<void> {
    const { clock, observer } = this.#options;
    const { type } = run.checked.check.probe;
    let voidSince: number | null = null;
    while (!signal.aborted) {
      let began = 0;
      const result = await this.#inTurn(type, async () => {
        began = clock.monotonic();
        return signal.aborted ? null : this.#probe(run, signal);
      });
      if (result === null || signal.aborted) return;
      const ended = clock.monotonic();
      observer?.probed(type, result.type);
      if (result.type === 'void') {
        voidSince ??= ended;
        this.#countVoid(run, result.reason, ended - voidSince, ended);
      } else {
        voidSince = null;
        this.#count(run, result, ended);
      }
      const span = { began: result.type === 'void' ? ended : began, ended };
      const dueAt = nextProbeAt(run.count, run.checked.check, span);
      await clock.sleep(Math.max(1, dueAt - ended), signal);
    }
  }

  /** Limits concurrent probes. Container probes are exempt, because they share one `podman ps`. */
  #inTurn<T>(type: string, work: () => Promise<T>): Promise<T> {
    if (type === 'container') return work();
    if (type === 'exec') return this.#commands.run(() => this.#probes.run(work));
    return this.#probes.run(work);
  }

  /** Makes one probe. It discards a timeout if musterd stalled, as the response may be unread. */
  async #probe(run: ProbedServiceRun, signal: AbortSignal): Promise<ProbeResult> {
    const { prober, clock } = this.#options;
    const { unit, checked, count } = run;
    const { check, text, route } = checked;
    let beatAt = clock.monotonic();
    let hasStalled = false;
    const beat = (): void => {
      const now = clock.monotonic();
      hasStalled ||= now - beatAt > beatMs + stallMs;
      beatAt = now;
    };
    const over = new AbortController();
    void (async () => {
      while (!over.signal.aborted) await clock.sleep(beatMs, over.signal).then(beat);
    })();
    const timeoutMs = probeTimeoutMs(count, check, beatAt);
    if (check.probe.type === 'exec') this.#runningCommands.set(signal, unit);
    const result = await prober.probe({ unit, text, probe: check.probe, timeoutMs, route }, signal);
    if (this.#runningCommands.delete(signal) && signal.aborted) this.#onChange();
    over.abort('over');
    beat();
    const isSpoilt = hasStalled && result.type === 'failed' && result.fault.code === 'timeout';
    return isSpoilt ? { type: 'void', reason: 'musterd has stalled' } : result;
  }

  #countVoid(run: ProbedServiceRun, reason: string, voidMs: number, now: number): void {
    const { log } = this.#options;
    const { unit, checked, count: before } = run;
    run.count = tallyAfterUnusableProbe(before, checked.check, voidMs, now);
    if (run.count !== before) {
      log.warn({ unit, reason }, 'a unit fails its check, because no probe can be made');
      this.#onChange();
    } else if (now - this.#warnedAt >= warnEveryMs) {
      this.#warnedAt = now;
      log.warn({ unit, reason }, 'a probe of a unit does not count');
    }
  }

  #count(run: ProbedServiceRun, result: Exclude<ProbeResult, { type: 'void' }>, now: number): void {
    const { log } = this.#options;
    const { unit, checked, count: before } = run;
    if (result.type === 'passed') run.count = tallyAfterPassedProbe(before, now);
    else if (checked.key !== podmanHealthCheckKey || result.fault.code === 'container')
      run.count = tallyAfterFailedProbe(before, checked.check, result.fault, now);
    const { state } = run.count;
    if (state === before.state) return;
    if (result.type === 'failed' && state.status === 'failing') {
      const { question, answer } = result.fault;
      log.warn({ unit, question, answer, excerpt: result.excerpt }, 'a unit fails its check');
    } else if (before.state.status === 'failing') log.info({ unit }, 'a unit passes its check now');
    this.#onChange();
  }
}
