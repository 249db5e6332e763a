import type { AgentRegistry } from '@muster/core/interfaces/agent-registry';
import type { LoadedUnit, Systemd } from '@muster/core/interfaces/systemd';
import { earlierDeadlines, leaseDeadlines } from '@muster/core/model/lease-term';
import type { LeaseDeadlines } from '@muster/core/model/lease-term';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { isUnitStopping, isRunningOrChanging } from '../decide/predicates.ts';

export interface SelfFencingOptions extends ClockAndLog {
  readonly registry: AgentRegistry;
  readonly systemd: Systemd;
}

const checkEveryMs = 1_000;
const killEveryMs = 200;

/**
 * Ends units with `OnPartition=stop` when this machine has lost its lease. It does not depend on
 * the passes of the agent, which may have to wait for etcd.
 *
 * systemd does the same without musterd (see `Systemd.extendLease`), and either of the two is
 * enough. If a call fails, it is repeated until none of these units is up.
 */
export class SelfFencing {
  readonly #options: SelfFencingOptions;
  #deadlines: LeaseDeadlines | null = null;

  /** Passes each renewal on to systemd from now on, also the last one after `run` has ended. */
  constructor(options: SelfFencingOptions) {
    const { registry, systemd, log } = options;
    this.#options = options;
    registry.onLease((term) => {
      const deadlines = leaseDeadlines(term);
      this.#deadlines = deadlines;
      systemd.extendLease(deadlines).catch((err: unknown) => {
        log.warn({ err }, 'cannot tell systemd how long this machine has its lease');
      });
    });
    registry.beforeLease(async (term) => {
      const deadlines = leaseDeadlines(term);
      this.#deadlines = earlierDeadlines(this.#deadlines ?? deadlines, deadlines);
      await systemd.shortenLease(deadlines);
      // Kill overdue units now: a new lease may arrive before `run` or systemd check the deadline.
      if (this.#timeLeft('killAt') <= 0) await this.#endUnits();
    });
  }

  /** Runs until the signal aborts, which leaves the units running. */
  async run(signal: AbortSignal): Promise<void> {
    const { systemd, clock, log } = this.#options;
    let failures = 0;
    while (!signal.aborted) {
      const leftMs = this.#timeLeft('stopAt');
      try {
        if (leftMs > 0) {
          // Timers stop while the machine is suspended, so the deadline is checked every second.
          const hasBoundUnits = (await systemd.leaseBoundUnits()).size > 0;
          await clock.sleep(hasBoundUnits ? Math.min(leftMs, checkEveryMs) : leftMs, signal);
          continue;
        }
        const areUp = await this.#endUnits();
        failures = 0;
        await clock.sleep(areUp ? killEveryMs : checkEveryMs, signal);
      } catch (err) {
        failures += 1;
        if (failures === 1) log.warn({ err }, 'cannot end units with OnPartition=stop now');
        await clock.sleep(killEveryMs, signal);
      }
    }
  }

  /**
   * Returns the time until a deadline, in ms. Before the first lease of this process there is none,
   * and systemd lets no such unit start.
   */
  #timeLeft(deadline: keyof LeaseDeadlines): number {
    if (this.#deadlines === null) return checkEveryMs;
    return this.#deadlines[deadline] - this.#options.clock.monotonic();
  }

  /** Stops the lease-bound units, or kills them after the deadline. Returns whether any is up. */
  async #endUnits(): Promise<boolean> {
    const { systemd, log } = this.#options;
    const bound = await systemd.leaseBoundUnits();
    if (bound.size === 0) return false;
    const up = (await systemd.listUnits()).filter(
      (unit) => bound.has(unit.name) && isRunningOrChanging(unit),
    );
    if (up.length === 0 || this.#timeLeft('stopAt') > 0) return false;
    const running = up.filter((unit) => !isUnitStopping(unit)).map(({ name }) => name);
    if (running.length > 0) {
      await systemd.markFenced(running).catch((err: unknown) => {
        log.warn(
          { err, units: running },
          'cannot record that these units have to be started again',
        );
      });
    }
    if (this.#timeLeft('killAt') <= 0) {
      const units = up.map(({ name }) => name);
      log.warn({ units }, 'the lease is lost: units that have not ended in time are killed');
      await Promise.all(units.map((name) => systemd.kill(name)));
    } else if (running.length > 0) {
      log.warn({ units: running }, 'the lease is lost: units with OnPartition=stop are stopped');
    }
    // A killed unit is stopped as well, or Restart= would bring it back.
    await Promise.all(running.map((name) => systemd.stop(name)));
    return true;
  }
}

/** Clears the fenced mark of units that run again, so that the agent does not start them twice. */
export async function clearFencedMarks(
  systemd: Pick<Systemd, 'clearFenced'>,
  fenced: ReadonlyMap<string, number>,
  loaded: ReadonlyMap<string, LoadedUnit>,
): Promise<void> {
  for (const [name, mark] of fenced) {
    const unit = loaded.get(name) ?? null;
    if (unit !== null && isRunningOrChanging(unit) && !isUnitStopping(unit))
      await systemd.clearFenced(name, mark);
  }
}
