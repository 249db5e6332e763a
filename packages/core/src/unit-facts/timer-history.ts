import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { hasTimerRunFailed, maxTimerSkewMs } from '../model/timer.ts';
import type { TimerHistory, TimerJobRun } from '../model/timer.ts';
import type { Unit } from '../model/unit.ts';
import type { UnitState } from '../model/unit-state.ts';
import { unitFactsIn } from './unit-facts.ts';

/**
 * Merges the machines' reports of a timer into its stored history. Null if there is none.
 * @param now - in ms since the epoch
 */
export function mergeTimerHistory(
  snapshot: ClusterSnapshot,
  name: string,
  now: number,
  known: TimerHistory | undefined = snapshot.timers.get(name),
): TimerHistory | null {
  const unit = snapshot.units.get(name);
  if (unit === undefined || unitFactsIn(snapshot, name, unit.hash).isGlobal) return null;
  const incarnation = unit.createRevision;
  const copies = snapshot.assignments.get(name);
  // A kept copy may have no assignment, and only it knows the triggers since the backup.
  const states = [...(snapshot.states.get(name)?.values() ?? [])].filter(
    ({ machine, kept }) => kept !== undefined || copies?.get(machine)?.incarnation === incarnation,
  );
  const before = known?.incarnation === incarnation ? known : undefined;
  const limit = now + maxTimerSkewMs;
  const latest = (field: 'stamp' | 'last'): number | undefined => {
    const reported = states.flatMap(({ timer }) => timer?.[field] ?? []);
    const times = [before?.[field] ?? [], reported].flat().filter((at) => at <= limit);
    return times.length === 0 ? undefined : Math.max(...times);
  };
  const [stamp, last] = [latest('stamp'), latest('last')];
  const isLost = hasLostItsData(snapshot, name, before?.run);
  const job = snapshot.units.get(unitFactsIn(snapshot, name, unit.hash).triggered ?? '');
  const withRestarts = (seen: Run): Run => {
    if (seen === undefined || job === undefined) return seen;
    const earlier = [before?.run, before?.lastFailure].find((each) => each?.at === seen.at);
    return { ...seen, restarts: earlier?.restarts ?? job.restarts };
  };
  const run = withRestarts(latestRun(isLost ? undefined : before?.run, states, limit));
  if ((stamp ?? last ?? run) === undefined) return null;
  // After a stop, systemd shows a failed run as a success.
  const isGoodBackup =
    run?.result === 'success' && name.endsWith('-backup.timer') && !wasStoppedSince(job, run);
  const lastSuccess = isGoodBackup ? run.at : before?.lastSuccess;
  const lastFailure = isUnfinished(run)
    ? withRestarts(lastFailureOf(before, states, limit))
    : undefined;
  const reported = states.flatMap(({ timer }) => [timer?.previous, timer?.run]);
  const longestRun = longestRunOf(before?.longestRun, reported);
  const [snapshots] = [before?.snapshots, ...states.map(({ timer }) => timer?.snapshots)]
    .flatMap((each) => (each === undefined || each.listedAt > limit ? [] : each))
    .sort((a, b) => b.listedAt - a.listedAt);
  const [missed] = [before?.missed, ...states.map(({ timer }) => timer?.missed)]
    .flatMap((each) => (each === undefined || each.until > limit ? [] : each))
    .sort((a, b) => b.until - a.until);
  return {
    incarnation,
    stamp,
    last,
    run,
    ...(missed && { missed }),
    ...(lastFailure && { lastFailure }),
    ...(longestRun && { longestRun }),
    ...(lastSuccess !== undefined && { lastSuccess }),
    ...(snapshots && { snapshots }),
  };
}

type Run = TimerHistory['run'];

/** Whether someone has stopped the job since this run began, which clears its failure. */
export function wasStoppedSince(job: Unit | undefined, { restarts }: NonNullable<Run>): boolean {
  return job?.desiredState === 'loaded' && restarts !== undefined && restarts !== job.restarts;
}

/** This covers a job that has more to do once a month. */
const longestRunKeptMs = 35 * 86_400_000;

/** Returns the longest successful run. A much later one replaces it even if it is shorter. */
export function longestRunOf(
  known: TimerJobRun | undefined,
  reported: readonly (TimerJobRun | undefined)[],
): TimerJobRun | undefined {
  let longest = known;
  for (const run of reported) {
    if (run?.result !== 'success' || run.tookMs === undefined) continue;
    const isOutdated = longest === undefined || run.at - longest.at > longestRunKeptMs;
    if (isOutdated || run.tookMs > (longest?.tookMs ?? 0)) longest = run;
  }
  return longest;
}

/**
 * Whether a sticky job has got a new pin after the machine of this successful run has gone. The job
 * then starts empty, and the run would suggest that its output, such as a dump, still exists.
 */
function hasLostItsData(snapshot: ClusterSnapshot, timer: string, run: Run): boolean {
  if (run?.result !== 'success' || snapshot.machines.has(run.machine)) return false;
  const { triggered } = unitFactsIn(snapshot, timer, snapshot.units.get(timer)?.hash ?? '');
  const pin = snapshot.pins.get(triggered ?? '');
  return pin !== undefined && pin.machine !== run.machine;
}

function latestRun(known: Run, states: readonly UnitState[], limit: number): Run {
  let run = known;
  if (known?.result === 'running') {
    const own = states.find((s) => s.machine === known.machine && s.bootId === known.bootId);
    if (own === undefined) run = { ...known, result: 'unknown' };
    // systemd forgets a run only if it has succeeded.
    else if (own.timer?.run === undefined) run = { ...known, result: 'success' };
  }
  for (const { timer, machine, bootId } of states) {
    if (timer?.run === undefined) continue;
    const { at } = timer.run;
    if (run === undefined || run.at > limit || at > run.at || (at === run.at && isUnfinished(run)))
      run = { ...timer.run, machine, bootId };
  }
  return run;
}

function isUnfinished(run: Run): boolean {
  return run?.result === 'running' || run?.result === 'unknown';
}

/** The stored history may be a minute old, and a machine knows only its own runs, so both count. */
function lastFailureOf(
  before: TimerHistory | undefined,
  states: readonly UnitState[],
  limit: number,
): Run {
  const reported = states.map(
    ({ timer, machine, bootId }) => timer?.previous && { ...timer.previous, machine, bootId },
  );
  const [latest] = [before?.run, before?.lastFailure, ...reported]
    .flatMap((run) => (run === undefined || isUnfinished(run) || run.at > limit ? [] : run))
    .sort((a, b) => b.at - a.at);
  return latest && hasTimerRunFailed(latest) ? latest : undefined;
}

/** Returns the runs by which a timer's job is judged. A global timer has one on each machine. */
export function decisiveTimerRuns(
  snapshot: ClusterSnapshot,
  name: string,
  now: number,
): NonNullable<Run>[] {
  const history = mergeTimerHistory(snapshot, name, now);
  if (history?.run !== undefined) return [history.lastFailure ?? history.run];
  return [...(snapshot.states.get(name)?.values() ?? [])].flatMap(({ timer, machine, bootId }) =>
    timer?.previous ? { ...timer.previous, machine, bootId } : [],
  );
}
