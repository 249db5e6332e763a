import type { AlertEvent, AlertState, OngoingAlert } from '@muster/core/model/notify';
import type { Revision } from '@muster/core/model/unit';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { AlertSubject } from './subjects.ts';

/** The problems of the cluster at one moment, by subject key. */
export interface ProblemSnapshot {
  readonly subjects: ReadonlyMap<string, AlertSubject>;
  /** True if some problems cannot be observed now. No open problem is then reported as ended. */
  readonly isPartial: boolean;
}

interface ProblemHistory {
  /** The total time for which the problem has been present. */
  readonly heldMs: number;
  /** The time since it disappeared, or null while it is present. */
  readonly goneMs: number | null;
  /** The latest title of its open alert, and the blocked units that this alert covers. */
  readonly reported: { readonly title: string; readonly units: ReadonlySet<string> } | undefined;
}

/** The history of each problem, by subject key. */
export type ProblemDurations = ReadonlyMap<string, ProblemHistory>;

/** The outcome of sending a notification. `failure` is null if it was delivered. */
export interface DeliveryResult {
  /** The changes that the message had. They may be only the oldest of the queue. */
  readonly sent: AlertState;
  readonly failure: string | null;
  /** The time for which the receiver has asked not to be called. */
  readonly retryAfterMs?: number;
}

export const emptyAlertState: AlertState = { open: [], unsent: [], dropped: 0, modRevision: 0 };

const endAfterMs = 120_000;
const maxUnsent = 200;
/**
 * Limits the changes queued in one pass, so that the queue cannot overflow while delivery works.
 */
const maxChangesAtOnce = 25;
/**
 * Limits open problems, so that the record fits into etcd. Units may use only part of the limit.
 */
const maxOpen = { units: 500, all: 1000 };
/** An alert that has told of this many services is not sent again for further ones. */
const maxDown = 10;

/**
 * Whether the receiver has yet to learn of a problem. An open alert is not repeated when its symptom
 * changes, but only when users lose more: a further service is down, or further units begin to wait
 * for a machine, as after it was back for a moment. The first alert has no advice for those.
 * Each further commit that fails is news too.
 */
function isNews(
  { title, blockedUnits, down, commit }: AlertSubject,
  open: OngoingAlert | undefined,
  history: ProblemHistory | undefined,
): boolean {
  if (open === undefined) return true;
  if (commit !== undefined) return commit !== open.commit;
  if (title === open.title) return false;
  // An alert that was stored up to 0.6.0 does not name its services.
  const told = open.down ?? down;
  if (told.length < maxDown && down.some((service) => !told.includes(service))) return true;
  return blockedUnits.some((unit) => !history?.reported?.units.has(unit));
}

/**
 * Remembers the blocked units once for each title that was sent. A unit that is blocked later may
 * only be waiting for its move, and still needs an alert of its own if that move fails.
 */
function reportedSoFar(
  subject: AlertSubject | undefined,
  open: OngoingAlert | undefined,
  earlier: ProblemHistory['reported'],
): ProblemHistory['reported'] {
  if (open === undefined) return undefined;
  if (subject?.title !== open.title || earlier?.title === open.title) return earlier;
  return {
    title: open.title,
    units: new Set([...(earlier?.units ?? []), ...subject.blockedUnits]),
  };
}

/** Advances each problem's timers by `ms`, assuming no change since the previous observation. */
export function advanceProblemTimes(
  times: ProblemDurations,
  observation: ProblemSnapshot,
  open: readonly OngoingAlert[],
  ms: number,
): ProblemDurations {
  const openByKey = new Map(open.map((problem) => [problem.key, problem]));
  const keys = new Set([...times.keys(), ...openByKey.keys(), ...observation.subjects.keys()]);
  return new Map(
    [...keys].flatMap((key) => {
      const last = times.get(key);
      const subject = observation.subjects.get(key);
      const isOpen = openByKey.has(key);
      const isReported =
        isOpen && (subject === undefined || !isNews(subject, openByKey.get(key), last));
      const holds = isOpen
        ? subject !== undefined || observation.isPartial
        : subject?.isExcused === false;
      const heldMs = (last?.heldMs ?? 0) + (last?.goneMs === null ? ms : 0);
      const goneMs = last?.goneMs == null ? 0 : last.goneMs + ms;
      if (!holds && !isOpen && goneMs >= endAfterMs) return [];
      const history = {
        heldMs: isReported ? 0 : heldMs,
        goneMs: holds ? null : goneMs,
        reported: reportedSoFar(subject, openByKey.get(key), last?.reported),
      };
      return [[key, history] as const];
    }),
  );
}

interface Moment {
  readonly observation: ProblemSnapshot;
  readonly times: ProblemDurations;
  readonly afterMs: number;
  /** The snapshot's revision. It prefixes the ids of changes, and is higher for each write. */
  readonly revision: Revision;
  readonly now: number;
}

/** Queues the `began` and `ended` changes that are due. Returns `record` itself if none is. */
export function queueDueAlerts(record: AlertState, moment: Moment): AlertState {
  const { observation, times, afterMs, revision, now } = moment;
  const open = new Map(record.open.map((problem) => [problem.key, problem]));
  const changes: AlertEvent[] = [];
  const add = (
    state: AlertEvent['state'],
    problem: OngoingAlert,
    details: Pick<AlertEvent, 'why' | 'remedy' | 'recovery' | 'down'>,
  ): void => {
    if (changes.length === maxChangesAtOnce) return;
    changes.push({
      id: `${revision}.${changes.length + 1}`,
      state,
      ...problem,
      ...details,
      at: now,
    });
    if (state === 'began') open.set(problem.key, problem);
    else open.delete(problem.key);
  };
  for (const subject of observation.subjects.values()) {
    const { key, code, title, commit, isExcused, why, remedy, recovery, down } = subject;
    const told = [...new Set([...(open.get(key)?.down ?? []), ...down])].slice(0, maxDown);
    const isDue = !isExcused && (times.get(key)?.heldMs ?? 0) >= (subject.afterMs ?? afterMs);
    const hasRoom = open.has(key) || open.size < maxOpen[key.startsWith('unit/') ? 'units' : 'all'];
    if (isDue && hasRoom && isNews(subject, open.get(key), times.get(key)))
      add(
        'began',
        { key, code, title, down: told, ...(commit && { commit }) },
        { why, remedy, down: down.slice(0, maxDown), ...(recovery && { recovery }) },
      );
  }
  for (const problem of record.open)
    if ((times.get(problem.key)?.goneMs ?? 0) >= endAfterMs)
      add('ended', problem, { why: '', down: stillDown(problem, observation) });
  return changes.length === 0 ? record : enqueue({ ...record, open: [...open.values()] }, changes);
}

/** Returns the services of an alert that are down in another problem. */
function stillDown({ key, down = [] }: OngoingAlert, { subjects }: ProblemSnapshot): string[] {
  const all = new Set([...subjects.values()].flatMap((subject) => subject.down));
  return [...all]
    .filter((service) => down.includes(service) || key === `unit/${templateOrName(service)}`)
    .slice(0, maxDown);
}

/** Adds changes to the queue, and drops the oldest if it is full. */
export function enqueue(record: AlertState, changes: readonly AlertEvent[]): AlertState {
  const all = [...record.unsent, ...changes];
  const unsent = all.slice(-maxUnsent);
  const dropped = record.dropped + all.length - unsent.length;
  return { ...record, unsent, dropped };
}

/** Removes delivered changes or stores the failure. Returns `record` itself if nothing changes. */
export function applyDeliveryResult(
  record: AlertState,
  { sent, failure }: DeliveryResult,
  now: number,
): AlertState {
  if (record.unsent.length === 0 || failure === record.failure?.why) return record;
  if (failure !== null)
    return { ...record, failure: { why: failure, since: record.failure?.since ?? now } };
  const ids = new Set(sent.unsent.map(({ id }) => id));
  const unsent = record.unsent.filter(({ id }) => !ids.has(id));
  // Changes that were dropped from the queue while they were being sent have still arrived.
  const arrived = ids.size - (record.unsent.length - unsent.length);
  const dropped = Math.max(0, record.dropped - sent.dropped - arrived);
  return { ...record, unsent, dropped, failure: undefined };
}
