import { lookup } from 'node:dns/promises';
import { isDeepStrictEqual } from 'node:util';
import { ApiError } from '@muster/client/api-error';
import { UnreachableError } from '@muster/client/endpoint';
import { findServerAcceptingCertificate, WrongClusterError } from '@muster/client/join-cluster';
import type { JoinRequest } from '@muster/core/interfaces/setup';
import { messageOf } from '@muster/core/runtime/errors';
import { ports, tlsPaths } from '@muster/host/config/membership';
import type { Membership } from '@muster/host/config/membership';
import {
  sourceAddressFor,
  isOwnAddress,
  lostAddressMessage,
} from '@muster/host/config/own-address';
import { readApiTls } from '@muster/host/config/tls-files';
import { certificateHostOfUrl } from '@muster/host/machine/advertised-url';
import { writeMembership } from '@muster/host/state-files/membership-file';
import type { Roster, Server } from '@muster/registry/members/roster';
import { isPermissionDenied } from '@muster/registry/store/store';
import { addServerToRoster } from '@muster/servers/members/add-server';
import { etcdEndpointAddresses, findEtcdMember } from '@muster/servers/members/plan-members';
import { stepDownMarkerFile } from '@muster/servers/notices/notice-files';
import {
  changeMemberAddress,
  readOwnCertRecord,
  reissueCertificates,
  rosterWithAddress,
} from '../address/record-address.ts';
import { configuredAddress } from '../setup/checks.ts';
import { connectToEtcd } from '../setup/connection.ts';
import type { EtcdConnection } from '../setup/connection.ts';
import { findDuplicateMachine, hasDuplicateIdMarker } from '../setup/find-duplicate.ts';
import { withMusterdStopped } from '../setup/services.ts';
import { SetupError } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
import { evaluateRejoin } from './evaluate-rejoin.ts';
import { repairOwnEtcd } from './repair-etcd.ts';
import { inspectOwnStore, isStoreTrusted, switchToStore } from './switch-store.ts';

/** The cluster does not accept the certificates of this machine, so it needs a token. */
export class NeedsTokenError extends SetupError {
  constructor(why: string) {
    super(
      `${why}; run "musterctl token create server" or "… worker" on a server, and "musterctl join ADDRESS TOKEN" here`,
    );
  }
}

/** The store of the server that the operator has named. */
interface Found {
  readonly server: string;
  readonly connection: EtcdConnection;
  readonly roster: Roster;
  /** The addresses of the voting etcd members of that store. */
  readonly servers: readonly string[];
}

/**
 * Rejoins a cluster that accepts this machine's certificates. The caller starts musterd afterwards.
 * The identity of the cluster's etcd is saved in the last step, so that the command starts over
 * if it was interrupted.
 * @returns null if the machine was already up to date
 */
export async function rejoin(
  setup: Setup,
  former: Membership,
  request: JoinRequest,
): Promise<Membership | null> {
  const found = await findStore(setup, former, request.servers);
  const { connection, roster, servers } = found;
  const isSameStore = await isStoreTrusted(setup, { ...former, servers });
  const isSeated =
    former.role === 'worker' || roster.servers.some(({ machine }) => machine === former.machine);
  const lost =
    former.address === null || (await isOwnAddress(former.address)) ? null : former.address;
  if (isSameStore && isSeated) {
    if (lost !== null) throw new SetupError(lostAddressMessage(lost));
    const isRepaired = await repairOwnEtcd(setup, former, connection);
    return (await takeServers(setup, former, servers)) ?? (isRepaired ? former : null);
  }
  const chosen =
    (await configuredAddress(setup, request.address)) ?? (lost === null ? former.address : null);
  const address =
    former.role === 'server' ? (chosen ?? (await sourceAddressFor(found.server))) : chosen;
  const seat = former.role === 'server' && address !== null ? seating(setup, address) : null;
  // A dry run, which throws if the list of servers has no place for this one.
  seat?.(roster);
  if (!isSameStore) await confirm(setup, former, found);

  const membership = { ...former, address, servers };
  await withMusterdStopped(setup, async () => {
    if (seat !== null && address !== null) {
      await changeMemberAddress(setup, connection, address);
      await connection.roster.changeServers(seat);
      await reissueCertificates(setup, connection, address);
    }
    await switchToStore(setup, membership, connection);
  });
  return membership;
}

/** Updates the servers of a machine that already trusts their store. Null if nothing changes. */
async function takeServers(
  setup: Setup,
  former: Membership,
  servers: readonly string[],
): Promise<Membership | null> {
  const { state } = setup.config;
  // A server may have stepped down for a restore that the operators have since abandoned.
  const mark = stepDownMarkerFile(state);
  const isUpToDate = isDeepStrictEqual(servers, former.servers.toSorted());
  if (isUpToDate && (await mark.load()) === null) return null;
  const membership = { ...former, servers };
  await withMusterdStopped(setup, async () => {
    await writeMembership(state, membership);
    await mark.remove();
  });
  return membership;
}

async function findStore(
  setup: Setup,
  former: Membership,
  addresses: readonly string[],
): Promise<Found> {
  const { config, step } = setup;
  step('asking the cluster');
  const unknown = new NeedsTokenError(
    'the cluster does not know this machine, which is newer than its backup or was revoked',
  );
  const tls = await readApiTls(tlsPaths(config.state, 'api'));
  const search = findServerAcceptingCertificate(addresses, { tls, owner: 'this machine' });
  const { url } = await search.catch((error: unknown) => {
    if (error instanceof WrongClusterError)
      throw new SetupError(`${error.message}; after "--new-keys", join with a new token`);
    throw error instanceof ApiError && error.status === 403 ? unknown : error;
  });
  // Use only the named server: after a restore, the other listed servers may have stale data.
  const { address: server } = await lookup(certificateHostOfUrl(url));
  const cluster = { ...former, servers: [server] };
  const connection = await connectToEtcd(setup, cluster, { isByName: true });
  const roster = await connection.roster.read().catch((error: unknown) => {
    if (isPermissionDenied(error)) throw new NeedsTokenError('etcd does not let this machine in');
    throw new UnreachableError(
      `${messageOf(error)}; name a server that has a vote, and let this machine through to its port ${ports.etcd}`,
    );
  });
  const isLeaving = roster.departures.get(former.machine) === 'remove';
  if (isLeaving || (await readOwnCertRecord(setup, connection)).role !== former.role) throw unknown;
  const original = (await hasDuplicateIdMarker(setup))
    ? 'another machine'
    : await findDuplicateMachine(setup, connection, former);
  if (original !== null) {
    throw new SetupError(
      `the machine-id of this machine is in use by ${original}; if this one is a copy, run "musterctl leave --force" here`,
    );
  }
  const members = await connection.members.list();
  const voters = etcdEndpointAddresses(
    roster.servers.filter((each) => findEtcdMember(each, members)),
  );
  return { server, connection, roster, servers: voters.length > 0 ? voters.toSorted() : [server] };
}

/** Returns a function that puts this server, with this address, into the list of servers. */
function seating({ facts }: Setup, address: string): (roster: Roster) => readonly Server[] {
  const seat = { machine: facts.id, hostname: facts.hostname, address };
  return ({ servers }) => addServerToRoster(rosterWithAddress(servers, seat), seat, () => true);
}

async function confirm(setup: Setup, former: Membership, found: Found): Promise<void> {
  const { server, connection, roster } = found;
  const { restore } = (await connection.registry.units.cluster()).snapshot();
  const own = await inspectOwnStore(setup, former);
  const verdict = evaluateRejoin({ server, restore, revision: roster.revision, own });
  if (verdict.type === 'refused') throw new SetupError(verdict.reason);
  if (verdict.type === 'ask') await confirmJoin(setup, verdict.reason);
}

export async function confirmJoin({ membership, note, ask }: Setup, reason: string): Promise<void> {
  note(reason);
  const data = membership?.role === 'server' ? " This server's data is set aside." : '';
  await ask(`Units keep running.${data} Join?`);
}
