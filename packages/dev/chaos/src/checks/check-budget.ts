import { templateOf } from '@muster/core/unit-file/unit-name';
import { clockTime } from '../evidence.ts';
import type { Evidence, Request, Violation } from '../evidence.ts';

/** A time in which a unit certainly had no process. */
interface Gap {
  readonly unit: string;
  readonly from: number;
  readonly until: number;
}

/**
 * B1: rolling updates let only one instance of a template be down at a time (`MaxUnavailable=`).
 * Only the part of a round before its first fault is judged, and templates for which nothing else
 * was requested.
 */
export function checkBudget(evidence: Evidence): Violation[] {
  const templates = new Set(evidence.cast.map(({ name }) => templateOf(name)));
  return [...templates].flatMap((template) => {
    if (template === null) return [];
    const gaps = evidence.cast
      .filter(({ name }) => templateOf(name) === template)
      .flatMap(({ name }) => gapsOf(evidence, name));
    return gaps.flatMap((first, i) =>
      gaps.slice(i + 1).flatMap((second) => overlapOf(evidence, template, [first, second])),
    );
  });
}

function gapsOf({ processes }: Evidence, unit: string): Gap[] {
  const runs = processes
    .filter((process) => process.unit === unit)
    .toSorted((a, b) => a.startedAt - b.startedAt);
  return runs.flatMap(({ goneAt }, i) => {
    const next = runs[i + 1];
    if (goneAt === null || next === undefined || next.startedAt <= goneAt) return [];
    return [{ unit, from: goneAt, until: next.startedAt }];
  });
}

function overlapOf(
  evidence: Evidence,
  template: string,
  [first, second]: readonly [Gap, Gap],
): Violation[] {
  const from = Math.max(first.from, second.from);
  const until = Math.min(first.until, second.until);
  if (first.unit === second.unit || until <= from || !isUndisturbed(evidence, template, from))
    return [];
  const text = `${first.unit} and ${second.unit} were both down at ${clockTime(from)}`;
  return [{ invariant: 'B1', text }];
}

function isUndisturbed(
  { rounds, faults, requests }: Evidence,
  template: string,
  at: number,
): boolean {
  const round = rounds.find(({ from, until }) => at >= from && at <= until);
  if (round === undefined) return false;
  const isFaulty = faults.some(({ from }) => from >= round.from && from <= at);
  const isOther = ({ wish, round: number, askedAt }: Request): boolean => {
    if (number !== round.number || askedAt > at || wish.action === 'roll') return false;
    return !('unit' in wish) || templateOf(wish.unit) === template;
  };
  return !isFaulty && !requests.some(isOther);
}
