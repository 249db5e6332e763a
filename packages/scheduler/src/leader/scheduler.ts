import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import type { Leadership } from '@muster/core/interfaces/leadership';
import type { Revision } from '@muster/core/model/unit';
import { linkSignals } from '@muster/core/runtime/signals';
import type { UnitSpecCache } from '../model/read-unit-spec.ts';
import { adjustLeaderLease } from './launch-pacer.ts';
import { ownWriteVisibleTimeoutMs } from './read-your-writes.ts';
import { PlanProblemLog } from './plan-problem-log.ts';
import type { SchedulerOptions } from './scheduler-options.ts';
import { LeaderTerm } from './term.ts';

const retryMs = 500;

/**
 * Campaigns for the leadership, and runs a `LeaderTerm` whenever this daemon wins it. Every write is
 * fenced, so a scheduler that has lost the leadership without knowing it writes nothing.
 */
export class Scheduler {
  readonly #options: SchedulerOptions;
  readonly #specCache: UnitSpecCache = new Map();
  readonly #report: PlanProblemLog;
  #compactMs: number | null;

  constructor(options: SchedulerOptions) {
    this.#options = options;
    this.#report = new PlanProblemLog(options.log);
    this.#compactMs = options.compactMs;
  }

  /** Changes `SchedulerOptions.compactMs` at run time. */
  setCompaction(ms: number | null): void {
    this.#compactMs = ms;
  }

  /** Campaigns, leads, and campaigns again; resolves after the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { campaign, log, observer } = this.#options;
    while (!signal.aborted) {
      const leadership = await campaign.lead(signal);
      if (leadership === null) return;
      log.info({ fence: leadership.fence }, 'leading: placing units');
      observer?.leads(true);
      const ending = linkSignals([signal, leadership.signal]);
      await this.#lead(leadership, ending.signal);
      ending.unlink();
      observer?.leads(false);
      log.info({ fence: leadership.fence }, 'no longer leading');
    }
  }

  async #lead(leadership: Leadership, signal: AbortSignal): Promise<void> {
    const { log } = this.#options;
    const view = await this.#open(signal);
    if (view !== null) await adjustLeaderLease({ view, leadership });
    if (view !== null && (await this.#catchUp(view, leadership.fence, signal))) {
      const compactMs = (): number | null => this.#compactMs;
      const shared = { specCache: this.#specCache, report: this.#report, compactMs };
      await new LeaderTerm({ ...this.#options, view, leadership, signal }, shared).run();
    }
    await view?.close();
    if (!leadership.signal.aborted) {
      await leadership
        .resign()
        .catch((err: unknown) => log.warn({ err }, 'could not resign; the lease ends by itself'));
    }
  }

  /** Opens a view, retrying until that works. Returns null if the signal aborts first. */
  async #open(signal: AbortSignal): Promise<ClusterView | null> {
    const { openView, clock, log } = this.#options;
    while (!signal.aborted) {
      try {
        return await openView();
      } catch (err) {
        log.warn({ err }, 'cannot read the cluster, will try again');
        await clock.sleep(retryMs, signal);
      }
    }
    return null;
  }

  /**
   * Waits until the view contains all that earlier leaders wrote, or returns false on an abort.
   * With a stale view, this leader could allocate the same memory again, and etcd would not notice.
   */
  async #catchUp(view: ClusterView, fence: Revision, signal: AbortSignal): Promise<boolean> {
    const { clock, log } = this.#options;
    let isLogged = false;
    while (!signal.aborted) {
      try {
        await view.atLeast(fence, ownWriteVisibleTimeoutMs);
        return !signal.aborted;
      } catch (err) {
        const message =
          'the view of the cluster is older than this leadership: no unit is placed until it has caught up';
        if (!isLogged) log.warn({ err, fence }, message);
        isLogged = true;
        await clock.sleep(retryMs, signal);
      }
    }
    return false;
  }
}
