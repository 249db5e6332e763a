import { templateOf, unitProgress } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';
import { waitOutcome } from './wait-outcome.ts';
import type { WaitOutcome, WaitSubject } from './wait-outcome.ts';

const launched = { until: 'launched', machines: null, afterRevision: 0 } as const;

/** Finds rolling changes that have stopped because a unit failed with the new content. */
export class RollingFailures {
  readonly #snapshot: ClusterSnapshot;
  readonly #subjectOf: (name: string) => WaitSubject;
  /** Template or unit, and the id of the change → why its change has stopped; null: it goes on. */
  readonly #reasons = new Map<string, string | null>();

  constructor(snapshot: ClusterSnapshot, subjectOf: (name: string) => WaitSubject) {
    this.#snapshot = snapshot;
    this.#subjectOf = subjectOf;
  }

  /** Returns the outcome. A unit that waits for its turn in a change that has stopped has failed. */
  applied(name: string, outcome: WaitOutcome): WaitOutcome {
    if (outcome.type !== 'pending' || outcome.isInTurn !== true) return outcome;
    const id = this.#snapshot.units.get(name)?.rolling?.id ?? '';
    const key = `${templateOf(name) ?? name} ${id}`;
    const known = this.#reasons.get(key);
    const reason = known === undefined ? this.#reasonFor(templateOf(name) ?? name, id) : known;
    this.#reasons.set(key, reason);
    if (reason === null) return outcome;
    return { type: 'failed', machine: null, reason: `it stays as it was: ${reason}` };
  }

  #reasonFor(group: string, id: string): string | null {
    const { units, moves } = this.#snapshot;
    const isInGroup = (name: string): boolean => name === group || templateOf(name) === group;
    for (const { isOver, asker, units: moved, failure } of moves?.moves ?? []) {
      if (isOver !== true || asker.type !== 'rolling') continue;
      const isOfChange = moved.some((name) => {
        const unit = units.get(name);
        return unit?.rolling?.id === id && unit.modRevision === asker.unitRevision;
      });
      if (isOfChange) return failure ?? null;
    }
    for (const unit of units.values()) {
      const { name, rolling, desiredState } = unit;
      if (rolling?.id !== id || desiredState !== 'launched' || !isInGroup(name)) continue;
      if (unitProgress(this.#snapshot, unit).state !== 'failed') continue;
      const outcome = waitOutcome(this.#subjectOf(name), launched);
      if (outcome.type === 'failed') return `${name} has failed (${outcome.reason})`;
    }
    return null;
  }
}
