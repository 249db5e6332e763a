import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Leadership, PlacementChange } from '@muster/core/interfaces/leadership';
import { maxTimerSkewMs, sameTimer } from '@muster/core/model/timer';
import type { TimerHistory, TimerWrite } from '@muster/core/model/timer';
import type { Clock } from '@muster/core/runtime/clock';
import { warnOnce } from '@muster/core/runtime/log';
import type { Log } from '@muster/core/runtime/log';
import { isActive } from '@muster/core/status/activity';
import { mergeTimerHistory, wasStoppedSince } from '@muster/core/unit-facts/timer-history';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';

interface Parts {
  readonly leadership: Pick<Leadership, 'writeTimers'>;
  readonly clock: Pick<Clock, 'monotonic' | 'now'>;
  readonly log: Log;
}

interface TimerRecordWrites {
  readonly writes: readonly TimerWrite[];
  /** When to decide again even if no record changes, in boot-clock ms. Null if there is no need. */
  readonly wakeAt: number | null;
}

/** An active timer without a stamp is stored at most this often. */
const restMs = 60_000;
/** The retry delay of a write. Before that, the snapshot may just not show it yet. */
const retryMs = 2_000;

/** Keeps the records `timer/<unit>` up to date, for one term of a leader. */
export class TimerController {
  readonly #parts: Parts;
  /** The latest history of each timer. It can be newer than the record, and outlives the states. */
  readonly #histories = new Map<string, TimerHistory>();
  readonly #attempts = new Map<string, { readonly at: number; readonly expect: number }>();
  #failures = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** @param open - the timers to check; those whose records are up to date are removed from it */
  decide(snapshot: ClusterSnapshot, open: Set<string>): TimerRecordWrites {
    const { clock } = this.#parts;
    const now = clock.monotonic();
    const writes: TimerWrite[] = [];
    let wakeAt = Infinity;
    for (const unit of open) {
      if (snapshot.corrupt.some(({ key }) => key.endsWith(`/unit/${unit}`))) continue;
      const stored = snapshot.timers.get(unit);
      const record = mergeTimerHistory(snapshot, unit, clock.now(), this.#histories.get(unit));
      if (record === null) this.#histories.delete(unit);
      else this.#histories.set(unit, record);
      const isSame =
        stored?.incarnation === record?.incarnation &&
        stored?.run?.restarts === record?.run?.restarts &&
        sameTimer(stored, record ?? undefined);
      if (isSame || snapshot.corrupt.some(({ key }) => key.endsWith(`/timer/${unit}`))) {
        // Keep checking a timer whose stamp is in the future: it becomes valid without any event.
        const isAhead = [...(snapshot.states.get(unit)?.values() ?? [])].some(
          ({ timer }) => (timer?.stamp ?? 0) > clock.now() + maxTimerSkewMs,
        );
        if (!isAhead) open.delete(unit);
        if (record === null) this.#attempts.delete(unit);
        continue;
      }
      const expect = stored?.modRevision ?? 0;
      const attempt = this.#attempts.get(unit);
      const state = snapshot.states.get(unit)?.get(record?.run?.machine ?? '');
      const mayRest =
        isActive(state) &&
        state?.timer?.stamp === undefined &&
        !isLastRunStopped(snapshot, unit, record);
      const pauseMs = Math.max(mayRest ? restMs : 0, attempt?.expect === expect ? retryMs : 0);
      const dueAt = (attempt?.at ?? -Infinity) + pauseMs;
      if (dueAt <= now) writes.push({ unit, record, expect });
      wakeAt = Math.min(wakeAt, dueAt <= now ? now + retryMs : dueAt);
    }
    return { writes, wakeAt: wakeAt === Infinity ? null : wakeAt };
  }

  /** Never rejects, so that units are placed even if these writes fail. */
  async write({ writes }: TimerRecordWrites): Promise<void> {
    if (writes.length === 0) return;
    const { leadership, clock, log } = this.#parts;
    try {
      await leadership.writeTimers(writes);
      this.#failures = 0;
    } catch (err) {
      this.#failures += 1;
      warnOnce(log, 'cannot store timers, will try again')(err, this.#failures);
    }
    for (const { unit, expect } of writes)
      this.#attempts.set(unit, { at: clock.monotonic(), expect });
  }

  /** Adds each timer's last trigger time to its assignments, as of the last call of `decide`. */
  stamped(changes: readonly PlacementChange[]): readonly PlacementChange[] {
    return changes.map((change) => {
      const history = this.#histories.get(change.unit);
      if (history === undefined) return change;
      const assign = change.assign.map((each) => {
        // A timer that has run without `catchUp`, as before an upgrade, has triggers but no stamp.
        const last = each.catchUp === undefined ? undefined : history.last;
        const stamp = Math.max(history.stamp ?? 0, last ?? 0);
        return stamp === 0 ? each : { ...each, stamp };
      });
      return { ...change, assign };
    });
  }
}

/** Only the record tells readers that the stop came after the run, and so has cleared its failure. */
function isLastRunStopped(
  snapshot: ClusterSnapshot,
  timer: string,
  history: TimerHistory | null,
): boolean {
  const unit = snapshot.units.get(timer);
  if (unit === undefined || history?.run === undefined) return false;
  const job = unitFactsIn(snapshot, timer, unit.hash).triggered ?? '';
  return wasStoppedSince(snapshot.units.get(job), history.run);
}
