import { invariants } from './checks/invariants.ts';
import { faultKinds } from './plan.ts';
import type { FaultKind } from './plan.ts';
import type { Outcome } from './run.ts';
import { formatTime } from './trace.ts';
import type { Arguments } from './arguments.ts';

/** Describes a violation for people, with the command that repeats it. */
export function renderViolation(outcome: Outcome, command: string): string {
  const { seed, violation, trace } = outcome;
  if (violation === null) throw new Error(`seed ${seed} did not fail`);
  const { invariant, at, seen } = violation;
  return [
    `seed ${seed}: ${invariant} at ${formatTime(at)}: ${invariants[invariant]}`,
    `  seen: ${seen}`,
    ...trace.map((line) => `  | ${line.slice(0, 220)}`),
    `  repeat with: ${command}`,
    '',
  ].join('\n');
}

/** Returns the command that repeats a seed with the same faults. */
export function commandFor(
  seed: number,
  { minutes, scenario, without }: Pick<Arguments, 'minutes' | 'scenario' | 'without'>,
): string {
  const all = Object.keys(faultKinds) as FaultKind[];
  const left = all.filter((kind) => !without.has(kind));
  const faults =
    without.size === 0
      ? ''
      : without.size > left.length
        ? ` --faults ${left.join(',')}`
        : ` --without ${[...without].join(',')}`;
  const kind = scenario === 'all' ? '' : ` --scenario ${scenario}`;
  return `npm run sim --${kind} --first ${seed} --seeds 1 --minutes ${minutes}${faults} --trace`;
}

/** Sums up the results of all seeds. */
export class Totals {
  seeds = 0;
  violations = 0;
  #virtualMs = 0;
  readonly #counts = new Map<string, number>();

  add({ violation, virtualMs, counts }: Outcome): void {
    this.seeds += 1;
    this.violations += violation === null ? 0 : 1;
    this.#virtualMs += virtualMs;
    for (const [what, count] of Object.entries(counts)) {
      this.#counts.set(what, (this.#counts.get(what) ?? 0) + count);
    }
  }

  /** @param seconds - how long the run took */
  render(seconds: number): string {
    const hours = this.#virtualMs / 3_600_000;
    const lines = [...this.#counts].sort(([a], [b]) => (a < b ? -1 : 1));
    return [
      `${this.seeds} seeds, ${hours.toFixed(1)} hours of cluster time in ${seconds.toFixed(0)} s`,
      ...lines.map(([what, count]) => `${String(count).padStart(10)} ${what}`),
      `${String(this.violations).padStart(10)} violations`,
    ].join('\n');
  }
}
