import type { Clock } from '@muster/core/runtime/clock';
import type { ManagerCalls } from '../dbus/manager-calls.ts';
import { unitInterface } from '../dbus/unit-run.ts';
import { leaseGuardUnitName } from '../files/lease-binding.ts';

const timeoutMs = 5_000;
const checkIntervalMs = 10;
/** The poll interval for an ending guard. It is longer, because each starting unit polls. */
const endingIntervalMs = 100;

/**
 * Starts the lease guard. Resolves when it is active or has failed because there is no lease, but
 * after some seconds at the latest.
 */
export async function startLeaseGuard(calls: ManagerCalls, clock: Clock): Promise<void> {
  await calls.job('StartUnit', leaseGuardUnitName);
  const end = clock.monotonic() + timeoutMs;
  while (clock.monotonic() < end) {
    const state = await calls.property(leaseGuardUnitName, unitInterface, 'ActiveState');
    if (state === 'active' || state === 'failed') return;
    await clock.sleep(checkIntervalMs, new AbortController().signal);
  }
}

/**
 * Waits a few seconds at most while a guard that has decided to end is still active. If the lease
 * came back at once, a unit could otherwise start under that guard, and be stopped with it for
 * good.
 * @param isEnding - returns false as soon as a new guard has started
 */
export async function waitForOldGuardToEnd(
  calls: Pick<ManagerCalls, 'property'>,
  clock: Clock,
  isEnding: () => boolean,
): Promise<void> {
  const end = clock.monotonic() + timeoutMs;
  while (isEnding() && clock.monotonic() < end) {
    if ((await calls.property(leaseGuardUnitName, unitInterface, 'ActiveState')) !== 'active')
      return;
    await clock.sleep(endingIntervalMs, new AbortController().signal);
  }
}
