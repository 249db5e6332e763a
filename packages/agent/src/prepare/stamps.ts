import type { Systemd } from '@muster/core/interfaces/systemd';
import { maxTimerSkewMs } from '@muster/core/model/timer';
import type { Clock } from '@muster/core/runtime/clock';
import type { UnitTask } from '../decide/unit-task.ts';
import type { PreparationStep, Provider } from './provider.ts';

export interface TimerStampOptions {
  readonly clock: Clock;
  readonly systemd: Pick<Systemd, 'timers'>;
}

/** Tells systemd, before a timer starts, when it has last triggered on any machine. */
export function timerStampProvider({ clock, systemd }: TimerStampOptions): Provider {
  const need = ({ unit, stamp: reported = 0, catchUp }: UnitTask): PreparationStep | null => {
    // Only `Persistent=yes` makes up for a time at which a user had stopped the timer.
    const since = catchUp?.limitMs === undefined ? 0 : Math.min(catchUp.since, clock.now() - 1);
    const stamp = Math.max(reported, since);
    if (stamp === 0) return null;
    return async ({ signal }) => {
      // systemd ignores a stamp in the future, and would trigger for the same time again.
      while (clock.now() <= stamp) {
        if (stamp - clock.now() > 2 * maxTimerSkewMs) {
          throw new Error(
            `its last trigger, ${new Date(stamp).toISOString()}, is in the future for this machine: set the machine's clock`,
          );
        }
        await clock.sleep(Math.min(1000, stamp - clock.now() + 1), signal);
        if (signal.aborted) return;
      }
      await systemd.timers.raiseStamp(unit, stamp);
    };
  };
  return {
    mayBeNeeded: (text) => text.includes('\nPersistent=') || text.includes('\nOnCalendar='),
    need,
    needForWritten: need,
    expires: true,
  };
}
