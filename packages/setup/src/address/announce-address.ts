import { setTimeout as sleep } from 'node:timers/promises';
import { forEachLimited } from '@muster/core';
import { readApiTls, tlsPaths } from '@muster/host';
import {
  createRestoreNotice,
  fetchEtcdReport,
  lastKnownAddresses,
  MachineAddressFile,
  maxConcurrentCalls,
  sendRestoreNotice,
} from '@muster/servers';
import type { EtcdConnection } from '../setup/connection.ts';
import type { Setup } from '../setup/setup.ts';

/** How long to retry. A machine switches servers only after its own were silent for a while. */
const timeoutMs = 15_000;

/**
 * Tells the other machines the new address of their only server. The leader would do that too, but
 * only after their leases have expired, and it would then soon move their units.
 * @returns the addresses of the machines that have not switched (`untold`), and the host names of
 * those whose address is unknown
 */
export async function announceNewAddress(
  { config: { state }, facts, clock, step }: Setup,
  connection: EtcdConnection,
  address: string,
): Promise<{ readonly untold: readonly string[]; readonly unknown: readonly string[] }> {
  step('telling the other machines');
  const { registry, notices } = connection;
  const holders = await registry.access.holders();
  const present = await notices.machines();
  const known = lastKnownAddresses(holders, present, await new MachineAddressFile(state).load());
  const untold = new Set(known.filter(({ id }) => id !== facts.id).map((each) => each.address));
  const options = { tls: await readApiTls(tlsPaths(state, 'api')), limitMs: 4000 };
  const began = clock.monotonic();
  for (let due = [...untold]; due.length > 0 && clock.monotonic() - began < timeoutMs;) {
    // This write raises the revision, so that each notice is newer than the one before.
    await notices.announce();
    const grounds = await notices.grounds();
    const { signed } = await createRestoreNotice({ registry, admin: connection, clock }, grounds);
    const again: string[] = [];
    await forEachLimited(due, maxConcurrentCalls, async (machine) => {
      if ((await sendRestoreNotice(machine, signed, options)) === null) return;
      const answer = await fetchEtcdReport(machine, options);
      if (answer !== 'older' && answer?.servers.includes(address) === true) untold.delete(machine);
      else again.push(machine);
    });
    due = again;
    if (due.length > 0) await sleep(1000);
  }
  // A server records the address of a new worker only some seconds after it has joined.
  const unknown = holders.filter(
    ({ name, role, revoked }) =>
      role === 'worker' && revoked === undefined && !known.some(({ id }) => id === name),
  );
  return { untold: [...untold], unknown: unknown.map(({ name, hostname }) => hostname ?? name) };
}
