import { isDuringSplitVote } from './losses.ts';
import { clockTime } from '../evidence.ts';
import type { Evidence, Process, Request, Round, Violation } from '../evidence.ts';
import {
  describeFault,
  endsAllProcessesOn,
  mayCountAsAbsent,
  mayLoseLease,
} from '../faults/fault.ts';
import type { PastFault, Span } from '../faults/fault.ts';
import { mayCountAsAbsentDuring, outagesAmong } from '../faults/outages.ts';
import { serversIn } from '../shape.ts';
import { longRunning } from '../units.ts';
import { drainStoredAt, requestedWrites } from './requested-writes.ts';
import type { RequestedWrite } from './requested-writes.ts';
import { turnsOf } from './turns.ts';
import type { CastUnit, UnitKind } from '../units.ts';

/** A process may have been seen for this long after its program logged its end. */
const noteMs = 1000;
/** A change of the store may be seen this long after its effect. */
const watchLagMs = 1000;
/** After a machine has hung as a whole, its processes run this long before a clock is checked. */
const wakingMs = 1000;

/**
 * I1: no unit runs twice. Only a machine that others cannot reach may run a second copy, but not if
 * the unit has `OnPartition=stop`.
 */
export function checkCopies(evidence: Evidence): Violation[] {
  return evidence.cast.flatMap((unit) => {
    if (unit.kind === 'everywhere') return [];
    const runs = evidence.processes.filter((process) => process.unit === unit.name);
    return runs.flatMap((first, i) =>
      runs.slice(i + 1).flatMap((second) => overlap(evidence, unit, [first, second])),
    );
  });
}

function overlap(evidence: Evidence, unit: CastUnit, pair: [Process, Process]): Violation[] {
  const [first, second] = pair;
  const from = Math.max(first.startedAt, second.startedAt);
  // Both processes were seen alive after this time, so the overlap is certain.
  const until = Math.min(first.seenAt, second.seenAt);
  if (first.machine === second.machine || until <= from) return [];
  if (pair.some((process) => hungDuring(evidence, process, { from, until }))) return [];
  if (unit.kind !== 'exclusive') {
    if (isSecondCopyAllowed(evidence, pair, from)) return [];
    if (mayBeMoved(evidence, unit, { at: from, machine: null })) return [];
  }
  const machines = `machines ${first.machine} and ${second.machine}`;
  const text = `${unit.name} ran on ${machines} at the same time, from ${clockTime(from)} to ${clockTime(until)}`;
  return [{ invariant: 'I1', text }];
}

/** Whether the process stood still with its whole machine, so that it did not really run. */
function hungDuring({ faults }: Evidence, { machine }: Process, span: Span): boolean {
  return faults.some(
    ({ fault, from, until }) =>
      fault.kind === 'hang' &&
      fault.machine === machine &&
      mayCountAsAbsent(fault).length > 0 &&
      from <= span.from &&
      span.until <= until + wakingMs,
  );
}

/** Whether one of the machines counted as absent when the two copies began to overlap. */
function isSecondCopyAllowed(evidence: Evidence, pair: readonly Process[], from: number): boolean {
  const round = roundAt(evidence, from);
  const faults = faultsOf(evidence, round);
  return faults.some((fault) => {
    const absent = mayCountAsAbsentDuring(fault, outagesOf(evidence, faults));
    return fault.from <= from && pair.some(({ machine }) => absent.includes(machine));
  });
}

/**
 * I2: a unit's process ends only for a reason. I3: an old copy is stopped only if a new one runs.
 */
export function checkEnds(evidence: Evidence): Violation[] {
  const kinds = new Map(evidence.cast.map((unit) => [unit.name, unit]));
  const writes = requestedWrites(evidence.changes);
  return evidence.processes.flatMap((process) => {
    const unit = kinds.get(process.unit);
    if (unit === undefined || process.goneAt === null || !longRunning.includes(unit.kind))
      return [];
    if (endedItself(evidence, process)) return [];
    return checkEnd(evidence, { unit, process, at: process.goneAt, writes });
  });
}

interface End {
  readonly unit: CastUnit;
  readonly process: Process;
  readonly at: number;
  /** The writes of all requests of the run. */
  readonly writes: readonly RequestedWrite[];
}

function checkEnd(evidence: Evidence, end: End): Violation[] {
  const { unit, process, at } = end;
  const round = roundAt(evidence, at);
  const faults = faultsOf(evidence, round).filter(({ from }) => from <= at);
  if (faults.some((fault) => endedBy(fault, process))) return [];
  if (evidence.requests.some((request) => isRequested(evidence, request, { ...end, round })))
    return [];
  const isMoved = mayBeMoved(evidence, unit, { at, machine: process.machine });
  if (isMoved && (movesStopFirst.includes(unit.kind) || isReplaced(evidence, end))) return [];
  const isUnsettled =
    faults.some(({ fault }) => mayLoseLease(fault, process.machine)) ||
    outagesOf(evidence, faults).length > 0 ||
    isDuringSplitVote(evidence, at);
  if (unit.kind === 'exclusive' && isUnsettled) return [];
  const absence = faults.find((fault) =>
    mayCountAsAbsentDuring(fault, outagesOf(evidence, faults)).includes(process.machine),
  );
  const where = `machine ${process.machine} (pid ${process.pid})`;
  const text = `the process of ${unit.name} on ${where} had ended at ${clockTime(at)}`;
  if (absence === undefined || unit.kind === 'everywhere' || unit.kind === 'pinned') {
    return [{ invariant: 'I2', text: `${text}, without a reason: ${describeFaults(faults)}` }];
  }
  if (isReplaced(evidence, end)) return [];
  const after = `after ${describeFault(absence.fault)}`;
  return [{ invariant: 'I3', text: `${text}, ${after}, while no other copy ran` }];
}

function endedBy({ fault, until }: PastFault, { machine, seenAt }: Process): boolean {
  return endsAllProcessesOn(fault).includes(machine) && seenAt <= until;
}

/** Kinds of units that are stopped before they start on another machine. */
const movesStopFirst: readonly UnitKind[] = ['exclusive', 'timer'];

/**
 * Whether a drain or a move has been requested that concerns the unit. Its old copy may end when the
 * new one runs.
 * @param at - `machine`: the one that the unit leaves; null: any
 */
function mayBeMoved(
  evidence: Evidence,
  { name, follows }: CastUnit,
  { at, machine }: { readonly at: number; readonly machine: number | null },
): boolean {
  const round = roundAt(evidence, at);
  const followers = evidence.cast.filter((other) => other.follows === name);
  const group = [name, follows, ...followers.map((other) => other.name)];
  return evidence.requests.some((request) => {
    const { wish, askedAt, outcome } = request;
    if (round === null || askedAt > at || outcome === 'refused') return false;
    const soFar = { ...round, until: at + watchLagMs };
    if (request.round !== round.number && !isLateDrain(evidence, request, soFar)) return false;
    if (wish.action === 'drain') return machine === null || wish.machine === machine;
    return wish.action === 'move' && group.includes(wish.unit);
  });
}

/** Like `wasStoredIn`, for a drain. */
function isLateDrain({ changes }: Evidence, { id, wish, outcome }: Request, round: Round): boolean {
  if (wish.action !== 'drain' || outcome !== 'unknown') return false;
  const storedAt = drainStoredAt(changes, id);
  return storedAt !== null && isWithin(storedAt, round);
}

/** Whether a request explains the end: one of this round, or an older one that was stored in it. */
function isRequested(
  { cast }: Evidence,
  request: Request,
  { unit, at, round, writes }: End & { round: Round | null },
): boolean {
  if (request.askedAt > at || round === null) return false;
  if (request.round !== round.number && !wasStoredIn(writes, request, round)) return false;
  const { wish } = request;
  const isByHand = wish.action === 'hand-stop';
  if (!isByHand && ['refused', 'nothing'].includes(request.outcome)) return false;
  if (wish.action === 'metadata') return unit.only?.type === 'metadata';
  if ('machine' in wish) return false;
  // A start sends the unit file along. If that file had been replaced, the unit is restarted with
  // it.
  if (wish.action === 'start') return unit.asked === 'everything' && wish.unit === unit.name;
  const follows = cast.find(({ name }) => name === unit.name)?.follows;
  return wish.unit === unit.name || wish.unit === follows;
}

/** Whether a request without an answer was stored in this round, because TCP delivered it late. */
function wasStoredIn(
  writes: readonly RequestedWrite[],
  { id, outcome }: Request,
  round: Round,
): boolean {
  if (outcome !== 'unknown') return false;
  return writes.some((write) => write.id === id && isWithin(write.seenAt, round));
}

/**
 * Whether another copy ran when this process was found missing. It may have ended a bit earlier.
 */
function isReplaced({ processes }: Evidence, { unit, process, at }: End): boolean {
  return processes.some(
    (other) =>
      other.unit === unit.name &&
      other.machine !== process.machine &&
      other.startedAt <= at &&
      (other.goneAt === null || other.goneAt >= at),
  );
}

function endedItself(
  { notes }: Evidence,
  { unit, machine, innerPid, seenAt, goneAt }: Process,
): boolean {
  return notes.some(
    (note) =>
      note.what === 'end' &&
      note.unit === unit &&
      note.machine === machine &&
      note.innerPid === innerPid &&
      note.at >= seenAt - noteMs &&
      note.at <= (goneAt ?? note.at),
  );
}

/** I2 for oneshots: they run again only on request, or because their machine failed. */
export function checkOnce(evidence: Evidence): Violation[] {
  return evidence.cast.flatMap((unit) => {
    if (unit.kind !== 'once') return [];
    return evidence.rounds.flatMap((round) => {
      const began = evidence.notes.filter(
        ({ what, unit: name, at }) => what === 'begin' && name === unit.name && isWithin(at, round),
      );
      // The first run was before the first round, so each run here needs a request or a fault.
      const requested = evidence.requests.filter(
        ({ wish, round: number, outcome }) =>
          number === round.number &&
          'unit' in wish &&
          wish.unit === unit.name &&
          (outcome === 'done' || outcome === 'unknown'),
      ).length;
      const faults = faultsOf(evidence, round);
      const moved = faults.filter((past) => {
        return (
          endsAllProcessesOn(past.fault).length > 0 ||
          mayCountAsAbsentDuring(past, outagesOf(evidence, faults)).length > 0
        );
      }).length;
      if (began.length <= requested + moved) return [];
      const text = `${unit.name} ran ${began.length} times in round ${round.number}, after ${requested} requests and ${moved} faults that may move it`;
      return [{ invariant: 'I2', text }];
    });
  });
}

function roundAt({ rounds }: Evidence, at: number): Round | null {
  return rounds.find((round) => isWithin(at, round)) ?? null;
}

function isWithin(at: number, { from, until }: Round): boolean {
  return at >= from && at <= until;
}

function faultsOf({ faults }: Evidence, round: Round | null): readonly PastFault[] {
  return round === null ? [] : faults.filter(({ from }) => isWithin(from, round));
}

function outagesOf(evidence: Evidence, faults: readonly PastFault[]): readonly Span[] {
  return outagesAmong(faults, serversIn(evidence.shape), turnsOf(evidence));
}

function describeFaults(faults: readonly PastFault[]): string {
  const described = faults.map(
    ({ fault, from }) => `${describeFault(fault)} at ${clockTime(from)}`,
  );
  return described.length === 0 ? 'there was no fault' : `there was only ${described.join(', ')}`;
}
