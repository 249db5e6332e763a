import { clockTime } from '../evidence.ts';
import type { Evidence, Violation } from '../evidence.ts';
import { ttlMs } from '../faults/fault.ts';
import { serversIn } from '../shape.ts';
import { longRunning } from '../units.ts';
import { wasAsked } from './losses.ts';
import { turnsOf } from './turns.ts';
import type { Turn } from './turns.ts';

/** A server asks the other members before it stops its own, and one may fail right after its answer. */
const askedWithinMs = 5000;

/** E1: maintenance takes a member of etcd out only while all others are there. */
export function checkTurnOrder(evidence: Evidence): Violation[] {
  const turns = turnsOf(evidence);
  const members = Array.from({ length: serversIn(evidence.shape) }, (_, i) => i + 1);
  return turns.flatMap((turn) => {
    const { from } = turn;
    const isOut = (member: number): boolean =>
      turns.some((other) => other.member === member && other.from <= from && from < other.until) ||
      !evidence.answers.some(
        (each) => each.member === member && from - askedWithinMs <= each.at && each.at <= from,
      );
    return members
      .filter((member) => member !== turn.member && isOut(member))
      .map((member) => ({
        invariant: 'E1',
        text: `${describeTurn(turn)}, while member ${member} was out`,
      }));
  });
}

/**
 * E2: maintenance ends no unit and no lease, not even with a split vote. It is checked in rounds without
 * other faults. In the others I2 applies, which accepts no maintenance as a reason.
 */
export function checkTurnHarm(evidence: Evidence): Violation[] {
  const { rounds, faults, processes, cast, changes, machines } = evidence;
  return turnsOf(evidence).flatMap((turn) => {
    const round = rounds.find(({ from, until }) => from <= turn.from && turn.from <= until);
    if (round === undefined) return [];
    const isWatched = (at: number): boolean =>
      turn.from <= at &&
      at <= Math.min(turn.until + ttlMs, round.until) &&
      !faults.some(
        ({ fault, from }) => fault.kind !== 'maintenance' && round.from <= from && from <= at,
      );
    const ended = processes.flatMap(({ unit: name, machine, goneAt }) => {
      const unit = cast.find((each) => each.name === name);
      if (unit === undefined || !longRunning.includes(unit.kind)) return [];
      if (goneAt === null || !isWatched(goneAt)) return [];
      if (wasAsked(evidence, unit, { from: turn.from, until: goneAt })) return [];
      return `${name} ended on machine ${machine} at ${clockTime(goneAt)}`;
    });
    const absent = changes
      .filter(
        ({ key, record, seenAt }) =>
          key.startsWith('machine/') && record === null && isWatched(seenAt),
      )
      .map(({ key }) => `machine ${machines.get(key.slice('machine/'.length))} lost its lease`);
    return [...ended, ...absent].map((harm) => ({
      invariant: 'E2',
      text: `${describeTurn(turn)}, and ${harm}`,
    }));
  });
}

function describeTurn({ member, from }: Turn): string {
  return `member ${member} of etcd was stopped for maintenance at ${clockTime(from)}`;
}
