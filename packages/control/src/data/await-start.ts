import { currentFactsOf } from '@muster/core/data/directories';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { reportedUnitProgress } from '@muster/core/projects/unit-progress';
import { conditionOf } from '@muster/core/status/condition';
import type { FailedStart } from '@muster/data/operations/host';
import { awaitCondition } from './leader-cluster.ts';
import type { OperationTask } from './leader-cluster.ts';

/** A unit that waits so long for a restart or a machine has failed, although it does not flap. */
const maxStandstillMs = 90_000;

interface Observation {
  readonly state: 'up' | 'starting' | 'standing' | 'failed';
  /** Tells one run of the unit from the next. */
  readonly run: string | null;
  readonly why: string;
}

/**
 * Waits until each unit has been up for its `MinReadySec=`, as a rolling update does.
 * @param assertPresent - throws if the units' machine is absent
 * @returns a unit that has failed, or null
 */
export async function awaitStart(
  task: OperationTask,
  units: readonly string[],
  assertPresent: () => void,
): Promise<FailedStart | null> {
  const { timeoutMs = Infinity } = task.operation.record;
  const unchanged = new Map<string, Observation & { readonly since: number }>();
  const proven = new Set<string>();
  let failed: FailedStart | null = null;

  await awaitCondition(task, (waitedMs) => {
    assertPresent();
    const snapshot = task.view.snapshot();
    let waitsFor: string | null = null;

    for (const unit of units) {
      const seen = observe(snapshot, unit);
      const last = unchanged.get(unit);
      if (seen === null) {
        if (!snapshot.units.has(unit) || proven.has(unit)) continue;
        failed = { unit, why: 'it was stopped meanwhile', isStopped: true };
        return null;
      }

      const since = last?.state === seen.state && last.run === seen.run ? last.since : waitedMs;
      unchanged.set(unit, { ...seen, since });

      const { minReadyMs } = currentFactsOf(snapshot, unit).requirements.availability;
      const lastedMs = waitedMs - since;
      if (seen.state === 'up' && lastedMs >= minReadyMs) {
        proven.add(unit);
        continue;
      }

      const isStuck = seen.state === 'standing' && lastedMs >= maxStandstillMs;
      const isLate = seen.state !== 'up' && waitedMs >= timeoutMs;
      if (seen.state === 'failed' || isStuck || isLate) {
        failed = { unit, why: isLate ? `the timeout has passed (${seen.why})` : seen.why };
        return null;
      }
      waitsFor ??= `${unit} is not up yet: ${seen.why}`;
    }
    return waitsFor;
  });
  return failed;
}

/** Returns null for a unit that somebody has stopped or destroyed meanwhile. */
function observe(snapshot: ClusterSnapshot, name: string): Observation | null {
  const unit = snapshot.units.get(name);
  if (unit?.desiredState !== 'launched') return null;

  const { state, machines, reason } = reportedUnitProgress(snapshot, unit);
  const copy = snapshot.states.get(name)?.get(machines[0] ?? '');
  const run = copy?.invocationId ?? null;
  if (state === 'done') return { state: 'up', run, why: 'it has to stay up for MinReadySec=' };
  if (state === 'failed') return { state, run, why: reason ?? 'it has failed' };
  if (state === 'unplaced') return { state: 'standing', run, why: 'no machine takes it' };
  if (
    copy !== undefined &&
    copy.isFenced !== true &&
    conditionOf(copy, 'launched') === 'restarting'
  )
    return { state: 'standing', run, why: 'it has crashed, and waits for its restart' };
  return { state: 'starting', run, why: reason ?? 'it is starting' };
}
