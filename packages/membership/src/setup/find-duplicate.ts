import type { Membership } from '@muster/host/config/membership';
import { isOwnAddress } from '@muster/host/config/own-address';
import { DuplicateIdMarkerFile } from '@muster/host/state-files/duplicate-machine-file';
import { findEtcdMember } from '@muster/servers/members/plan-members';
import type { EtcdConnection } from './connection.ts';
import type { Setup } from './setup.ts';

/** Whether musterd has found in this boot that another machine with this machine-id is alive. */
export async function hasDuplicateIdMarker({ config, facts, log }: Setup): Promise<boolean> {
  return (await new DuplicateIdMarkerFile(config.runtime, log).load(facts.bootId)) === facts.bootId;
}

/**
 * Looks for another machine that is in the cluster under the machine-id of this one. musterd has
 * not noticed such a machine if it has not run in this boot, or only for a few seconds.
 * @returns a description of that machine for messages, or null if there is none
 * @throws {StoreUnavailableError}
 */
export async function findDuplicateMachine(
  { facts }: Setup,
  { registry, members }: EtcdConnection,
  membership: Membership,
): Promise<string | null> {
  const present = await registry.units.machine(facts.id);
  if (present !== null && present.bootId !== facts.bootId) {
    const { hostname, address } = present;
    if (address === null) return hostname;
    // If the address is local, the presence record is only left over from this machine's last boot.
    if (!(await isOwnAddress(address))) return `${hostname} (${address})`;
  }
  // A server's etcd keeps running while its musterd is stopped.
  const address = ownEtcdAddress(membership);
  if (address === null || (await isOwnAddress(address))) return null;
  const member = findEtcdMember({ address }, await members.list());
  if (member === undefined || member.clientUrl === null) return null;
  return (await members.answers(member)) ? `The server at ${address}` : null;
}

/** Returns the address of this machine's etcd member, or null if it runs no etcd. */
export function ownEtcdAddress({ role, etcd, address }: Membership): string | null {
  return role === 'server' && etcd === null ? address : null;
}
