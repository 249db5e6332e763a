import { lookup } from 'node:dns/promises';
import { hostname, networkInterfaces } from 'node:os';
import type { Machine } from '@muster/core/model/machine';
import { fallbackOnErrorCodes } from '@muster/core/runtime/errors';
import type { MemberLocation } from '@muster/registry/store/store';

/**
 * Returns the ids of the members of etcd that run on this machine, sorted.
 * @param published - the address of this machine for others; behind NAT, no local interface has it
 * @throws if the name service does not answer
 */
export async function localEtcdMemberIds(
  members: readonly MemberLocation[],
  published: string | null,
): Promise<string[]> {
  const interfaces = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const own = new Set([published, ...interfaces.map(({ address }) => address)]);
  // Debian resolves the machine's own name to 127.0.1.1.
  return findMembers(members, hostname(), (at) => own.has(at) || at.startsWith('127.'));
}

/**
 * Returns the ids of the etcd members that run on the given machine. For a remote machine, only its
 * host name and published address can be compared.
 * @param self - the id of this machine
 * @throws if the name service does not answer
 */
export async function etcdMemberIdsOn(
  members: readonly MemberLocation[],
  machine: Pick<Machine, 'id' | 'hostname' | 'address'>,
  self: string,
): Promise<string[]> {
  if (machine.id === self) return localEtcdMemberIds(members, machine.address);
  return findMembers(members, machine.hostname, (address) => address === machine.address);
}

/**
 * Returns the endpoints of etcd on other machines, and how many of them a majority needs.
 * @throws if the name service does not answer
 */
export async function otherEtcdServers(endpoints: readonly string[], published: string | null) {
  const all = endpoints
    .filter((endpoint) => endpoint.startsWith('http'))
    .map((endpoint) => {
      const url = new URL(endpoint);
      const port = Number(url.port || (url.protocol === 'https:' ? 443 : 80));
      return { host: url.hostname.replaceAll(/[[\]]/g, ''), port };
    });
  const local = await localEtcdMemberIds(
    all.map(({ host }) => ({ id: host, hosts: [host] })),
    published,
  );
  const servers = all.filter(({ host }) => !local.includes(host));
  const majority = Math.floor(endpoints.length / 2) + 1;
  const quorum = Math.min(servers.length, Math.max(0, majority - local.length));
  return { servers, quorum };
}

async function findMembers(
  members: readonly MemberLocation[],
  name: string,
  isMatch: (address: string) => boolean,
): Promise<string[]> {
  const found = members.map(async ({ id, hosts }) => {
    if (hosts.includes(name)) return [id];
    const addresses = (await Promise.all(hosts.map(addressesOf))).flat();
    return addresses.some(isMatch) ? [id] : [];
  });
  return (await Promise.all(found)).flat().sort();
}

async function addressesOf(host: string): Promise<string[]> {
  // The members of an external etcd may have names that only they can resolve.
  const found = await lookup(host, { all: true }).catch(fallbackOnErrorCodes(['ENOTFOUND'], []));
  return found.map(({ address }) => address);
}
