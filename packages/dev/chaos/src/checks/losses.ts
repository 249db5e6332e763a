import type { Evidence, Process } from '../evidence.ts';
import { calmBeforeMs, isLoss, ttlMs } from '../faults/fault.ts';
import type { Loss, PastFault, Span } from '../faults/fault.ts';
import { serversIn } from '../shape.ts';
import type { CastUnit } from '../units.ts';

/** The loss of one machine while nothing else was wrong. */
export interface UndisturbedLoss {
  readonly fault: Loss;
  /** When the machine was certainly lost. */
  readonly lost: Span;
  /** From the fault to the end of its round, or to the next fault. It includes the return. */
  readonly watched: Span;
  /** Whether the machine's member led etcd. */
  readonly ledEtcd: boolean;
  /** The raft term when the machine was lost. */
  readonly term: number;
}

/** How a unit of a lost machine came to another one. Durations are ms since the loss. */
export interface Failover {
  readonly unit: CastUnit;
  /** null: it started nowhere else. */
  readonly tookMs: number | null;
  /** The elections of etcd between the loss and the start. */
  readonly elections: number;
  readonly boundMs: number;
}

export function undisturbedLosses(evidence: Evidence): readonly UndisturbedLoss[] {
  return evidence.faults.flatMap((past) => {
    const { fault, lost, from } = past;
    const before = evidence.elections.findLast(({ seenAt }) => seenAt <= from);
    const round = evidence.rounds.find((each) => each.from <= from && from <= each.until);
    if (!isLoss(fault) || lost === undefined || before === undefined) return [];
    if (round === undefined || !isAlone(evidence, past)) return [];
    const later = evidence.faults.map((other) => other.from).filter((at) => at > from);
    const watched = { from, until: Math.min(round.until, ...later) };
    const ledEtcd = before.member === fault.machine && fault.machine <= serversIn(evidence.shape);
    return [
      {
        fault,
        lost: exactly(evidence, fault, { lost, from }),
        watched,
        ledEtcd,
        term: before.term,
      },
    ];
  });
}

/** The lab confirms a power cut only after it has cleaned up. The processes are gone earlier. */
function exactly(
  { processes }: Evidence,
  { kind, machine }: Loss,
  { lost, from }: { lost: Span; from: number },
): Span {
  const ends = processes
    .filter((process) => process.machine === machine && ranAt(process, from))
    .map(({ goneAt }) => goneAt ?? Infinity);
  if (kind !== 'power-cut' || ends.length === 0) return lost;
  return { ...lost, from: Math.min(lost.from, Math.max(...ends)) };
}

function isAlone({ faults }: Evidence, one: PastFault): boolean {
  return faults.every(
    (other) => other === one || other.from > one.until || other.until < one.from - calmBeforeMs,
  );
}

/**
 * Returns the failover of each unit that ran on the lost machine and may run anywhere. Left out are
 * units that a request has touched, and those whose machine was back before they were due.
 */
export function failoversOf(evidence: Evidence, loss: UndisturbedLoss): readonly Failover[] {
  const { fault, lost, watched } = loss;
  return evidence.cast.flatMap((unit) => {
    const runs = evidence.processes.filter((process) => process.unit === unit.name);
    const ranThere = runs.some((run) => run.machine === fault.machine && ranAt(run, watched.from));
    if (!ranThere || !isMovable(unit)) return [];
    const starts = runs
      .filter(({ machine, startedAt }) => machine !== fault.machine && startedAt > watched.from)
      .map(({ startedAt }) => startedAt)
      .filter((at) => at <= watched.until);
    const startedAt = starts.length === 0 ? null : Math.min(...starts);
    const end = Math.min(startedAt ?? Infinity, lost.until);
    const term = evidence.elections.findLast(({ seenAt }) => seenAt <= end)?.term ?? loss.term;
    const elections = term - loss.term;
    // An election that the loss has not caused is a second fault.
    if (!loss.ledEtcd && elections > 0) return [];
    const further = Math.max(0, elections - harmlessElections(evidence));
    const boundMs = boundFor(unit, { ledEtcd: loss.ledEtcd, further });
    const due = lost.from + boundMs;
    if (due > lost.until && (startedAt === null || startedAt > lost.until)) return [];
    if (wasAsked(evidence, unit, { from: watched.from, until: Math.min(end, due) })) return [];
    return [
      { unit, tookMs: startedAt === null ? null : startedAt - lost.from, elections, boundMs },
    ];
  });
}

/** The short election timeout of muster's own etcd leaves time for a second election. */
function harmlessElections({ shape }: Evidence): number {
  return shape === 'installed' ? 2 : 1;
}

/** The bounds of docs/reference/guarantees.md. */
function boundFor(
  { kind }: CastUnit,
  { ledEtcd, further }: { ledEtcd: boolean; further: number },
): number {
  const absent = ledEtcd ? ttlMs + 5000 + 2000 * further : ttlMs + 2000;
  return kind === 'exclusive' ? absent + ttlMs + 2000 : absent;
}

function isMovable({ kind, only }: CastUnit): boolean {
  return (kind === 'steady' || kind === 'exclusive') && only === null;
}

function ranAt({ startedAt, goneAt }: Process, at: number): boolean {
  return startedAt <= at && (goneAt === null || goneAt >= at);
}

/**
 * Whether a request that may stop or move the unit was made in the round of the span, before its
 * end. A drain counts for all units, because it also changes where they can go.
 */
export function wasAsked({ requests, rounds }: Evidence, unit: CastUnit, span: Span): boolean {
  const round = rounds.find(({ from, until }) => from <= span.from && span.from <= until);
  return requests.some(({ wish, askedAt, outcome, round: number }) => {
    if (number !== round?.number || askedAt > span.until || outcome === 'refused') return false;
    if ('unit' in wish) return wish.unit === unit.name || wish.unit === unit.follows;
    return wish.action === 'metadata' ? unit.only?.type === 'metadata' : wish.action === 'drain';
  });
}

/**
 * Whether etcd needed so many elections for a leader around this time that units with
 * `OnPartition=stop` may end on all machines.
 */
export function isDuringSplitVote(evidence: Evidence, at: number): boolean {
  const { elections } = evidence;
  return elections.some(
    ({ term, seenAt }, i) =>
      term > (elections[i - 1]?.term ?? term) + harmlessElections(evidence) &&
      Math.abs(at - seenAt) < ttlMs / 2,
  );
}
