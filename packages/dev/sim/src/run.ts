import type { Violation } from './checks/invariants.ts';
import type { Defect } from './faults/planted.ts';
import type { FaultKind } from './plan.ts';
import type { Scenario } from './specs.ts';

export interface SimulationOptions {
  readonly seed: number;
  /** Virtual minutes with faults. Settling takes additional time. */
  readonly minutes: number;
  /** Default: `all`. */
  readonly scenario?: Scenario;
  readonly without: ReadonlySet<FaultKind>;
  /** Single faults that are left out, numbered from 0 in the order of drawing. Default: none. */
  readonly skip?: ReadonlySet<number>;
  readonly defect?: Defect;
  /** Gets every line of the trace; null: the trace is not printed. */
  readonly print: ((line: string) => void) | null;
}

/** The result of one seed. */
export interface Outcome {
  readonly seed: number;
  /** null: all invariants held. */
  readonly violation: Violation | null;
  /** The lines of the trace that concern the violation. */
  readonly trace: readonly string[];
  /** Number of faults that were drawn, including those left out by `skip`. */
  readonly faults: number;
  /** Hash of the whole trace. */
  readonly digest: string;
  readonly virtualMs: number;
  readonly counts: Readonly<Record<string, number>>;
}
