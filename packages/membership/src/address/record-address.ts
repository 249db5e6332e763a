import { readFile } from 'node:fs/promises';
import type { Identity } from '@muster/core/model/access';
import { tlsPaths, serviceUrl } from '@muster/host/config/membership';
import type { RaftMember } from '@muster/registry/members/raft-members';
import type { Roster, Server } from '@muster/registry/members/roster';
import { saveCertificates } from '@muster/servers/members/own-certificates';
import { findEtcdMember } from '@muster/servers/members/plan-members';
import { issueCertificates } from '@muster/trust/certificates';
import { publicKeyOf } from '@muster/trust/keys';
import { readAuthorities } from '@muster/trust/tokens';
import type { EtcdConnection } from '../setup/connection.ts';
import { SetupError } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';

type Seat = Pick<Server, 'machine' | 'hostname' | 'address'>;
type MoveSetup = Pick<Setup, 'step'> & { readonly facts: Pick<Setup['facts'], 'id' | 'hostname'> };

/** Finds a server's etcd member by name or by address, so it works during a change of address. */
export function etcdMemberOfMachine(
  machine: string,
  { servers }: Pick<Roster, 'servers'>,
  members: readonly RaftMember[],
): RaftMember | undefined {
  const own = servers.find((server) => server.machine === machine);
  return members.find(({ name }) => name === machine) ?? (own && findEtcdMember(own, members));
}

/**
 * Returns the list of servers with the new address of one of them.
 * @throws {SetupError} if another server has that address
 */
export function rosterWithAddress(servers: readonly Server[], seat: Seat): readonly Server[] {
  const { machine, address } = seat;
  const other = servers.find((each) => each.address === address && each.machine !== machine);
  if (other !== undefined) {
    throw new SetupError(
      `the cluster knows ${address} as the address of server ${other.hostname}; run "musterctl set-address" there first, or "musterctl machine forget ${other.machine}" if it is lost`,
    );
  }
  const isMoved = (each: Server): boolean => each.machine === machine && each.address !== address;
  if (!servers.some(isMoved)) return servers;
  return servers.map((each) => (isMoved(each) ? { ...each, ...seat } : each));
}

/**
 * Changes this server's address in etcd's members, and then in the list of servers. The list comes
 * last because its change wakes the leader, which adds a learner for a server without a member. If
 * the member is a learner, it is replaced in that way, and copies the data again.
 */
export async function changeMemberAddress(
  { facts: { id: machine, hostname }, step }: MoveSetup,
  { members, roster }: Pick<EtcdConnection, 'members' | 'roster'>,
  address: string,
): Promise<void> {
  step("changing the address of etcd's member");
  const member = etcdMemberOfMachine(machine, await roster.read(), await members.list());
  const peerUrl = serviceUrl(address, 'peers');
  if (member !== undefined && member.peerUrl !== peerUrl) {
    // Remove a learner instead, because after a URL update etcd would wrongly list it as a voter.
    if (member.isLearner) await members.remove(member.id);
    else await members.setPeerUrl(member.id, peerUrl);
  }
  step('changing the list of servers');
  await roster.changeServers(({ servers }) =>
    rosterWithAddress(servers, { machine, hostname, address }),
  );
}

/** Reads this machine's certificate record. @throws {SetupError} if it is missing or revoked */
export async function readOwnCertRecord(
  { facts }: Setup,
  { registry }: EtcdConnection,
): Promise<Identity> {
  const holder = await registry.access.holder(facts.id);
  if (holder !== null && holder.revoked === undefined) return holder;
  throw new SetupError(
    'the cluster has revoked or removed this machine; run "musterctl join ADDRESS TOKEN"',
  );
}

/** Reissues this server's certificates for an address, with the same key, etcd user and expiry. */
export async function reissueCertificates(
  setup: Setup,
  connection: EtcdConnection,
  address: string,
): Promise<void> {
  const { config, clock, step } = setup;
  const { access } = connection.registry;
  step('creating the certificates');
  const before = await readOwnCertRecord(setup, connection);
  const holder = { ...before, address };
  if (before.address !== address && !(await access.writeHolder(holder))) {
    throw new SetupError('the certificates of this machine have just changed; run this again');
  }
  const publicKey = publicKeyOf(await readFile(tlsPaths(config.state, 'api').key, 'utf8'));
  const authorities = await readAuthorities(access);
  const issued = await issueCertificates(authorities, holder, { publicKey, validAt: clock.now() });
  await saveCertificates(config.state, issued);
}
