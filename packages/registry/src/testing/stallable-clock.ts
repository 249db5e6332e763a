import type { Clock } from '@muster/core/runtime/clock';
import { realClock } from '../store/real-clock.ts';

/**
 * A clock whose sleeps do not end while it is stalled, as in a stopped process. The time goes on.
 */
export function stallableClock(): Clock & { stall(isOn: boolean): void } {
  const real = realClock();
  let isStalled = false;
  let wake: (() => void)[] = [];
  return {
    now: () => real.now(),
    monotonic: () => real.monotonic(),
    sleep: async (ms, signal) => {
      await real.sleep(ms, signal);
      if (isStalled && !signal.aborted) await new Promise<void>((resolve) => wake.push(resolve));
    },
    stall: (isOn) => {
      isStalled = isOn;
      if (isOn) return;
      for (const resolve of wake) resolve();
      wake = [];
    },
  };
}
