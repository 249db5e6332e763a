import type { AgentRegistry, StateReport } from '@muster/core/interfaces/agent-registry';
import { drainingSubState } from '@muster/core/model/unit-state';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { withTimeout } from '@muster/core/runtime/timeout';
import { isActive } from '@muster/core/status/activity';
import type { AddressRecordWatcher } from '../act/own-addresses.ts';
import type { UnitHealthMonitor } from '../checks/unit-health.ts';
import { isSameReport } from '../decide/states.ts';
import type { UnitInput } from '../decide/unit-task.ts';
import { rateLimitStateWrite } from './damping.ts';
import type { RateLimitedUnitState } from './damping.ts';
import type {
  UnitStateTracker,
  ObservedUnitState,
  EventsSinceLastPass,
} from './observed-states.ts';

export interface PublisherOptions extends ClockAndLog {
  readonly registry: AgentRegistry;
  readonly addresses?: Pick<AddressRecordWatcher, 'isListed'>;
}

/** A unit's state is not published while its job is younger than this, since most jobs end soon. */
const youngJobMs = 1_000;

/** How long a stop waits at most for its announcement to be written to etcd. */
const announceMs = 1_000;

/**
 * Publishes the states of this machine's units to etcd. It writes only changes, and limits those of
 * flapping units (damping.ts). When the machine gets a new lease, it writes all states again.
 */
export class UnitStatePublisher {
  readonly #options: PublisherOptions;
  /** The lease session in which the states were published. Null if all must be published again. */
  #session: string | null = null;
  /** The states in etcd. */
  #published = new Map<string, RateLimitedUnitState>();
  /** Units with a state in etcd from an earlier musterd. They may have left this machine. */
  #leftover = new Set<string>();
  readonly #observed: UnitStateTracker;
  readonly #health: UnitHealthMonitor;

  constructor(options: PublisherOptions, observed: UnitStateTracker, health: UnitHealthMonitor) {
    this.#options = options;
    this.#health = health;
    this.#observed = observed;
  }

  /**
   * Writes what has changed. If etcd does not answer, the next call tries again.
   * @returns false if there is more to publish, now or later
   */
  async publish(inputs: readonly UnitInput[], events: EventsSinceLastPass): Promise<boolean> {
    const { registry, clock, log } = this.#options;
    await this.#observed.update(inputs, events);
    const session = registry.session();
    // A new session has to begin by publishing all states, which a partial pass cannot do.
    if (session === null || (events.isPartial && session !== this.#session)) return false;
    try {
      if (session !== this.#session) await this.#beginSession(session);
      const now = clock.monotonic();
      const { changes, delayed } = this.#changes(inputs, events, now);
      if (changes.size > 0) {
        await registry.publishStates(new Map([...changes].map(([u, t]) => [u, t?.report ?? null])));
      }
      this.#remember(changes);
      return delayed === 0 && this.#observed.flapping().length === 0;
    } catch (err) {
      // It is not known which states were written, so all are published again.
      this.#session = null;
      log.debug({ err }, 'cannot publish states now');
      return false;
    }
  }

  /**
   * Publishes that units with a live address are stopping, before systemd is asked to stop them.
   * The leader then withdraws their addresses. Never rejects.
   * @param cut - the units whose stop will cut off open requests
   */
  async announceStops(units: readonly string[], cut: ReadonlySet<string>): Promise<void> {
    const { registry, clock, log, addresses } = this.#options;
    const reports = new Map<string, StateReport>();
    for (const unit of units) {
      const published = this.#published.get(unit);
      if (published === undefined || !(cut.has(unit) || addresses?.isListed(unit) === true))
        continue;
      const report = {
        ...published.report,
        activeState: 'deactivating',
        subState: 'stop',
        since: clock.now(),
        ...(cut.has(unit) && { cutsRequests: true as const }),
      };
      reports.set(unit, report);
      this.#published.set(unit, { ...published, report });
    }
    if (reports.size === 0) return;
    const written = registry.publishStates(reports).catch((err: unknown) => {
      this.#session = null;
      log.debug({ err }, 'cannot announce that units stop');
    });
    await withTimeout(written, announceMs, clock);
  }

  /** Publishes all states again, and removes those of units that have left this machine. */
  async #beginSession(session: string): Promise<void> {
    this.#leftover = new Set(await this.#options.registry.publishedUnits());
    this.#published = new Map();
    this.#session = session;
  }

  /** Returns the states to write now, and the number of units whose change has to wait. */
  #changes(
    inputs: readonly UnitInput[],
    events: EventsSinceLastPass,
    now: number,
  ): { changes: Map<string, RateLimitedUnitState | null>; delayed: number } {
    const changes = new Map<string, RateLimitedUnitState | null>();
    let delayed = 0;
    for (const { unit } of inputs) {
      const observed = this.#observed.states.get(unit);
      if (observed === undefined) continue;
      const { unchangedSince } = observed;
      const published = this.#published.get(unit);
      const report = this.#reportOf(observed, published?.report);
      if (published !== undefined && isSameReport(published.report, report)) continue;
      const requestedAt = events.awaited.get(unit)?.since;
      const isYoung = requestedAt !== undefined && now - requestedAt < youngJobMs;
      // An announced stop may wait in systemd's queue, and the unit is active meanwhile.
      const isQueued =
        requestedAt !== undefined &&
        published?.report.activeState === 'deactivating' &&
        report.activeState === 'active';
      const next =
        isYoung || isQueued || this.#health.isUnknown(observed.input)
          ? null
          : rateLimitStateWrite(published, report, { now, unchangedSince });
      if (next === null) delayed += 1;
      else changes.set(unit, next);
    }
    if (events.isPartial) return { changes, delayed };
    for (const unit of [...this.#published.keys(), ...this.#leftover]) {
      if (!this.#observed.states.has(unit) && !events.unreadable.has(unit)) changes.set(unit, null);
    }
    return { changes, delayed };
  }

  /** A copy that waits for its clients to leave is reported as stopping, although it is active. */
  #reportOf({ report, input }: ObservedUnitState, published: StateReport | undefined): StateReport {
    if (input.checkpoint?.leavesUntil === undefined || !isActive(report)) return report;
    const { check: _check, ...rest } = report;
    const hasBegun = published?.activeState === 'deactivating';
    const since = hasBegun ? published.since : this.#options.clock.now();
    return { ...rest, activeState: 'deactivating', subState: drainingSubState, since };
  }

  #remember(changes: ReadonlyMap<string, RateLimitedUnitState | null>): void {
    this.#leftover.clear();
    for (const [unit, published] of changes) {
      if (published === null) this.#published.delete(unit);
      else this.#published.set(unit, published);
      this.#health.published(published?.report ?? {});
    }
  }
}
