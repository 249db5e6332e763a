import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { RolloutWrite } from '@muster/core/interfaces/leadership';
import { currentProjectRevision, isRolledOut } from '@muster/core/projects/pending-writes';
import { clearUnitFactsCache } from '@muster/core/unit-facts/unit-facts';
import { nextRolloutStep } from '../rollouts/next-step.ts';
import { waitUntilVisible } from './read-your-writes.ts';
import type { UpSinceTimes } from '../placement/up-timer.ts';
import type { TermContext } from './scheduler-options.ts';
import { isGuardOutdated, stopGuard } from './stop-guards.ts';

/** The most steps per project and pass. A rollout needs five, and the rest allows for conflicts. */
const maxSteps = 7;
const retryMs = 2_000;
/** Throttles large rollouts, because each decision has to look at every unit. */
const restMsPerUnit = 0.25;

/** Writes the steps that `nextRolloutStep` decides for each project, for one term of a leader. */
export class RolloutController {
  readonly #context: TermContext;
  /** Since when the copies of each project have been up. */
  readonly #arrivals = new Map<string, UpSinceTimes>();
  /** The last error of each project, and when to retry, in boot-clock ms. */
  readonly #failures = new Map<string, { readonly why: string; readonly retryAt: number }>();

  /** Until when each project is throttled, in boot-clock ms, unless its record changes. */
  readonly #resting = new Map<string, { readonly modRevision: number; readonly until: number }>();

  constructor(context: TermContext) {
    this.#context = context;
  }

  /**
   * Writes the due steps of all rollouts. It runs before each plan, so that a plan sees all units
   * of a revision at once. A write that fails delays only its project.
   * @returns when to call again even if nothing changes, in boot-clock ms, or null
   */
  async advance(): Promise<number | null> {
    const { view, clock, log } = this.#context;
    const open = [...view.snapshot().projects.values()].filter((project) => !isRolledOut(project));
    let wakeAt = Infinity;
    // If two projects want the same unit, the earlier apply gets it.
    for (const { name } of open.sort((a, b) => a.modRevision - b.modRevision)) {
      const failure = this.#failures.get(name);
      try {
        if (failure === undefined || failure.retryAt <= clock.monotonic()) {
          this.#failures.delete(name);
          wakeAt = Math.min(wakeAt, await this.#advance(name));
        }
      } catch (err) {
        const why = String(err);
        const level = why === failure?.why ? 'debug' : 'warn';
        log[level]({ err, project: name }, 'a rollout failed, will try again');
        this.#failures.set(name, { why, retryAt: clock.monotonic() + retryMs });
      }
      wakeAt = Math.min(wakeAt, this.#failures.get(name)?.retryAt ?? Infinity);
    }
    return wakeAt === Infinity ? null : wakeAt;
  }

  /** Advances one project. Returns when to check it again, or Infinity to wait for a change. */
  async #advance(name: string): Promise<number> {
    const { view, clock, signal } = this.#context;
    for (let steps = 0; steps < maxSteps && !signal.aborted; steps += 1) {
      const snapshot = view.snapshot();
      const project = snapshot.projects.get(name);
      if (project === undefined || isRolledOut(project)) {
        this.#arrivals.delete(name);
        this.#resting.delete(name);
        clearUnitFactsCache(snapshot);
        return Infinity;
      }
      const now = clock.monotonic();
      const rest = this.#resting.get(name);
      if (rest?.modRevision === project.modRevision && now < rest.until) return rest.until;
      const options = { now, at: clock.now(), arrivals: this.#arrivals.get(name) ?? new Map() };
      const { step, arrivals, unavailable, wakeAt } = nextRolloutStep(snapshot, project, options);
      this.#arrivals.set(name, arrivals);
      if (step === null) {
        const until = now + Math.floor(unavailable.size * restMsPerUnit);
        this.#resting.set(name, { modRevision: project.modRevision, until });
        return wakeAt;
      }
      await this.#write(guardDestroys(snapshot, step));
    }
    return clock.monotonic() + retryMs;
  }

  async #write(step: RolloutWrite): Promise<void> {
    const { view, leadership, log } = this.#context;
    const result = await leadership.writeRollout(step);
    const guard =
      step.type === 'units' && result === 'conflict' ? step.writes[0]?.guard : undefined;
    const isSeen = (): boolean =>
      isOutdated(step, view.snapshot()) || isGuardOutdated(view.snapshot(), guard);
    await waitUntilVisible(this.#context, isSeen);
    if (result !== 'committed') return;
    const { name: project, revision } = step.project;
    if (step.type === 'units')
      log.info({ project, revision, units: step.writes.length }, 'rolling out');
    else if (isRolledOut(step.project)) log.info({ project, revision }, 'a rollout is complete');
  }
}

/** Lets a step destroy units only while those of the new revision that are up stay so. */
function guardDestroys(snapshot: ClusterSnapshot, step: RolloutWrite): RolloutWrite {
  if (step.type !== 'units' || step.writes.some(({ set }) => set !== null)) return step;
  const going = new Set(step.writes.map(({ name }) => name));
  const staying = currentProjectRevision(snapshot, step.project)?.units.keys() ?? [];
  const guard = stopGuard(snapshot, [...staying, ...going], ({ unit }) => going.has(unit));
  return { ...step, writes: step.writes.map((write) => ({ ...write, guard })) };
}

/** Whether the snapshot shows this step's writes, or the writes that conflicted with them. */
function isOutdated(step: RolloutWrite, { projects, units, pins, runs }: ClusterSnapshot): boolean {
  if (projects.get(step.project.name)?.modRevision !== step.project.modRevision) return true;
  if (step.type === 'homes')
    return step.writes.every(({ unit, expect }) => (pins.get(unit)?.modRevision ?? 0) !== expect);
  if (step.type === 'inherit-runs')
    return step.records.every(
      ({ unit, modRevision }) => (runs.get(unit)?.modRevision ?? 0) !== modRevision,
    );
  if (step.type === 'forget-runs')
    return step.records.every(
      ({ unit, modRevision }) => runs.get(unit)?.modRevision !== modRevision || units.has(unit),
    );
  if (step.type !== 'units') return false;
  return step.writes.every(({ name, expect }) => (units.get(name)?.modRevision ?? 0) !== expect);
}
