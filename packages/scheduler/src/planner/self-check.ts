import type { ClockAndLog } from '@muster/core/runtime/log';
import type { Plan, PlanOptions } from '../placement/plan.ts';
import type { Model } from '../model/model.ts';
import type { Planner } from './planner.ts';

interface PlanCheckOptions extends ClockAndLog {
  readonly checkMs?: number;
  readonly observer?: { readonly checked: (result: 'same' | 'different') => void };
}

const everyMs = 5 * 60_000;
/** The pause after a check is at least this multiple of its duration, so checks take 0.2 %. */
const minPauseFactor = 500;

/**
 * Compares a plan with one from scratch every few minutes. They should always be equal. If not, the
 * plan from scratch is used, and the difference is logged and counted.
 */
export class PlanSelfCheck {
  readonly #options: PlanCheckOptions;
  /** When the next check is due, in boot-clock ms. */
  #next: number;

  constructor(options: PlanCheckOptions) {
    this.#options = options;
    this.#next = options.clock.monotonic() + (options.checkMs ?? everyMs);
  }

  /** Makes a plan, and checks it if a check is due. */
  checked(planner: Planner, model: Model, options: PlanOptions): Plan {
    const { clock, log, observer, checkMs = everyMs } = this.#options;
    const plan = planner.plan(model, options);
    const began = clock.monotonic();
    if (began < this.#next) return plan;
    const found = planner.check(model, options, plan);
    const now = clock.monotonic();
    this.#next = now + Math.max(checkMs, minPauseFactor * (now - began));
    observer?.checked(found === null ? 'same' : 'different');
    if (found === null) return plan;
    const { plan: correct, ...difference } = found;
    log.error(difference, 'an incremental plan differs from the plan from scratch, which is used');
    return correct;
  }
}
