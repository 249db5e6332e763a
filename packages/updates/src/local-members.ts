import { lookup } from 'node:dns/promises';
import { hostname, networkInterfaces } from 'node:os';
import type { Machine } from '@muster/core';
import { errorCode } from '@muster/host';
import type { MemberLocation } from '@muster/registry';

/**
 * Returns the ids of the members of etcd that run on this machine, sorted.
 * @param published - the address of this machine for others, which no interface has behind a NAT
 * @throws if the name service does not answer
 */
export async function localMembers(
  members: readonly MemberLocation[],
  published: string | null,
): Promise<string[]> {
  const interfaces = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const own = new Set([published, ...interfaces.map(({ address }) => address)]);
  const found = members.map(async ({ id, hosts }) => {
    if (hosts.includes(hostname())) return [id];
    const addresses = (await Promise.all(hosts.map(addressesOf))).flat();
    // Debian resolves the name of the machine itself to 127.0.1.1.
    return addresses.some((address) => own.has(address) || address.startsWith('127.')) ? [id] : [];
  });
  return (await Promise.all(found)).flat().sort();
}

/**
 * Like `localMembers` for any machine. Of another one, only the name and one address are known.
 * @param self - the id of this machine
 * @throws if the name service does not answer
 */
export async function membersOn(
  members: readonly MemberLocation[],
  machine: Pick<Machine, 'id' | 'hostname' | 'address'>,
  self: string,
): Promise<string[]> {
  if (machine.id === self) return localMembers(members, machine.address);
  const found = members.map(async ({ id, hosts }) => {
    if (hosts.includes(machine.hostname)) return [id];
    const addresses = (await Promise.all(hosts.map(addressesOf))).flat();
    return addresses.some((address) => address === machine.address) ? [id] : [];
  });
  return (await Promise.all(found)).flat().sort();
}

async function addressesOf(host: string): Promise<string[]> {
  try {
    return (await lookup(host, { all: true })).map(({ address }) => address);
  } catch (error) {
    // The members of a separate etcd may have names that only they know.
    if (errorCode(error) === 'ENOTFOUND') return [];
    throw error;
  }
}
