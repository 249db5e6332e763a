import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import type { Membership } from '@muster/host/config/membership';
import {
  isOwnAddress,
  lostAddressMessage,
  currentListenAddress,
} from '@muster/host/config/own-address';
import { readMachineAddress } from '@muster/host/machine/facts';

interface AddressWatch extends ClockAndLog {
  /** The address with which the machine has joined. */
  readonly address: string;
  readonly onChange: (isLost: boolean) => Promise<void>;
  readonly hasAddress?: (address: string) => Promise<boolean>;
}

const checkEveryMs = 3000;
/** The address counts as lost only after this many failed checks, as DHCP may be late at boot. */
const missesUntilLost = 5;

/** Reports when the machine loses its address and when it gets it back, until the signal aborts. */
export async function watchForAddressLoss(watch: AddressWatch, signal: AbortSignal): Promise<void> {
  const { address, clock, log, onChange, hasAddress = isOwnAddress } = watch;
  let misses = 0;
  await runPeriodically({ clock, everyMs: checkEveryMs, signal }, async () => {
    const wasLost = misses >= missesUntilLost;
    misses = (await hasAddress(address)) ? 0 : misses + 1;
    const isLost = misses >= missesUntilLost;
    if (isLost === wasLost) return;
    if (isLost) log.error({ address }, lostAddressMessage(address));
    else log.info({ address }, 'this machine has its address again');
    await onChange(isLost);
  });
}

/** Returns another address at which this machine's units can be reached after it lost its own. */
export async function fallbackAddress(membership: Membership): Promise<string | null> {
  const byDefault = await readMachineAddress(null).catch(() => null);
  return byDefault ?? currentListenAddress({ ...membership, address: null });
}
