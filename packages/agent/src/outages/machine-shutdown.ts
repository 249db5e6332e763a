import type { LoadedUnit, Systemd } from '@muster/core/interfaces/systemd';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { isRunningOrChanging } from '../decide/predicates.ts';

export interface MachineShutdownOptions extends ClockAndLog {
  readonly systemd: Pick<Systemd, 'isStopping' | 'files' | 'listUnits' | 'stop'>;
  /** Called every 200 ms while units are up, to ask systemd for more time. Must not throw. */
  readonly onWait: (units: readonly string[]) => void;
}

/**
 * - `ended`: all of muster's units have ended, and none will start again in this boot.
 * - `cancelled`: the machine does not shut down after all.
 * - `unknown`: systemd does not answer, or the units do not end.
 */
export type ShutdownWaitResult = 'ended' | 'cancelled' | 'unknown';

const pollMs = 200;
/** The wait ends if systemd is silent for this long. That allows for one timeout and a reconnect. */
const silentMs = 15_000;
/**
 * The wait ends if nothing changes for this long. Units may wait for each other, but one that is
 * ordered to stop after musterd would wait forever, because musterd waits for it.
 */
const stuckMs = 100_000;

/**
 * Waits until all of muster's units have ended while the machine shuts down. Never rejects.
 *
 * systemd stops most of them. This function stops the rest: units with `DefaultDependencies=no`,
 * and units that systemd would stop only after musterd.
 */
export async function waitForUnitsAtShutdown(
  options: MachineShutdownOptions,
): Promise<ShutdownWaitResult> {
  const { systemd, clock, log, onWait } = options;
  const never = new AbortController().signal;
  let ownUnits: ReadonlySet<string> | null = null;
  let answeredAt = clock.monotonic();
  let changedAt = answeredAt;
  let before = '';
  for (;;) {
    try {
      if (!(await systemd.isStopping())) return 'cancelled';
      ownUnits ??= new Set((await systemd.files()).keys());
      const loaded = await systemd.listUnits();
      const up = loaded.filter((unit) => isRunningOrChanging(unit) && ownUnits?.has(unit.name));
      if (up.length === 0) return 'ended';
      answeredAt = clock.monotonic();
      const now = JSON.stringify(up);
      if (now !== before || up.some(isDeactivating)) changedAt = answeredAt;
      before = now;
      onWait(up.map(({ name }) => name));
      // systemd stops sockets, paths and mounts after all services, and so after musterd.
      const isLast = !up.some(({ name }) => name.endsWith('.service'));
      const toStop = up.filter((unit) => !isDeactivating(unit) && (isLast || unit.job === null));
      await Promise.all(toStop.map(({ name }) => systemd.stop(name, isLast)));
    } catch (err) {
      log.debug({ err }, 'cannot list the units that are up');
    }
    const now = clock.monotonic();
    if (now - answeredAt > silentMs || now - changedAt > stuckMs) {
      log.warn(
        { units: before },
        'the machine shuts down, but its units do not end, or systemd does not answer',
      );
      return 'unknown';
    }
    await clock.sleep(pollMs, never);
  }
}

function isDeactivating({ activeState }: LoadedUnit): boolean {
  return activeState === 'deactivating';
}
