import type { Clock, Log } from '@muster/core';
import type { Membership } from '@muster/host';
import { isOwnAddress, lostAddressProblem, memberAddress, readAddress } from '@muster/host';

interface AddressWatch {
  /** The address with which the machine has joined. */
  readonly address: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly onChange: (isLost: boolean) => Promise<void>;
  readonly hasAddress?: (address: string) => Promise<boolean>;
}

const checkEveryMs = 3000;
/** DHCP may be late at boot, and a restart of the network takes the address away for a moment. */
const missesUntilLost = 5;

/** Reports when the machine has lost its address, and when it is back. Ends with the signal. */
export async function watchAddress(watch: AddressWatch, signal: AbortSignal): Promise<void> {
  const { address, clock, log, onChange, hasAddress = isOwnAddress } = watch;
  for (let misses = 0; !signal.aborted; await clock.sleep(checkEveryMs, signal)) {
    const wasLost = misses >= missesUntilLost;
    misses = (await hasAddress(address)) ? 0 : misses + 1;
    const isLost = misses >= missesUntilLost;
    if (isLost === wasLost) continue;
    if (isLost) log.error({ address }, lostAddressProblem(address));
    else log.info({ address }, 'this machine has its address again');
    await onChange(isLost);
  }
}

/** Returns an address at which the units of a machine can be reached that has lost its own. */
export async function spareAddress(membership: Membership): Promise<string | null> {
  const byDefault = await readAddress(null).catch(() => null);
  return byDefault ?? memberAddress({ ...membership, address: null });
}
