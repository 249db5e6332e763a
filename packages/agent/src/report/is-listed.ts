import { MusterError } from '@muster/core';
import type { Address, WatchedRecords } from '@muster/core';

/** Returns `AgentOptions.isListed` for a machine. While the addresses are unknown, it says no. */
export function listedOn(
  machine: string,
  addresses: WatchedRecords<Address>,
): (unit: string) => boolean {
  return (unit) => {
    try {
      return addresses.snapshot().records.get(`${unit}/${machine}`)?.isUp === true;
    } catch (error) {
      if (error instanceof MusterError) return false;
      throw error;
    }
  };
}
