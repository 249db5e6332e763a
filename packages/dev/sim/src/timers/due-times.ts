import type { MissedRuns } from '@muster/core/model/timer';

/** A machine stops its timers this long after its last renewal, with some slack. */
const stopMs = 4_500;
/** The report of a start takes this long. */
const reportMs = 2_000;
const limitMs = 15 * 60_000;

export interface MachineEvent {
  readonly machine: string;
  /** In ms since the epoch. */
  readonly at: number;
}

/** Judges Q1 for one timer, from the runs that the machines began and the cluster's reports. */
export class DueTimes {
  readonly runs: MachineEvent[] = [];
  /** The reported spans, by their ends. */
  readonly missed = new Map<number, MissedRuns>();
  readonly #periodMs: number;

  constructor(periodMs: number) {
    this.#periodMs = periodMs;
  }

  /**
   * Returns what has become of each due time in the span. A text that begins with `Q1` is a violation.
   * @param losses - when machines died or were cut off
   */
  judge(from: number, until: number, losses: readonly MachineEvent[]): Map<number, string> {
    const verdicts = new Map<number, string>();
    for (let due = this.#dueAt(from) + this.#periodMs; due < until; due += this.#periodMs)
      verdicts.set(due, this.#verdict(due, losses));
    return verdicts;
  }

  #verdict(due: number, losses: readonly MachineEvent[]): string {
    const runs = this.runs.filter(({ at }) => this.#dueAt(at) === due);
    const last = runs.at(-1);
    if (last === undefined) return this.#verdictWithoutRun(due);
    if (last.at - due > limitMs + 1_000) return 'Q1: made up for too late';
    if (runs.length === 1) return last.at - due > 100 ? 'made up for' : 'ran on time';
    const couldNotReport = ({ machine, at }: MachineEvent): boolean =>
      losses.some(
        (loss) => loss.machine === machine && loss.at > at - stopMs && loss.at < at + reportMs,
      );
    const isExcused = runs.slice(0, -1).every(couldNotReport) && runs[0]?.machine !== last.machine;
    return isExcused ? 'ran again, its start unreported' : 'Q1: ran twice';
  }

  #verdictWithoutRun(due: number): string {
    const spans = [...this.missed.values()].filter(
      ({ from, until }) => from <= due && due <= until,
    );
    if (spans.length === 0) return 'Q1: neither ran nor was reported';
    if (spans.some(({ until }) => this.#dueAt(until) > due))
      return 'reported, a later time was due';
    const isTooLate = spans.some(({ until, isMadeUp }) => !isMadeUp && until - due >= limitMs);
    return isTooLate ? 'reported, too late' : 'Q1: not made up for';
  }

  #dueAt(at: number): number {
    return at - (at % this.#periodMs);
  }
}
