import type { Clock } from '@muster/core/runtime/clock';
import { realTimer } from '@muster/core/runtime/timeout';

/** Node's own clock. Unlike that of musterd, it stands still during suspend. */
export function realClock(): Clock {
  return { now: () => Date.now(), monotonic: () => performance.now(), sleep: realTimer.sleep };
}
