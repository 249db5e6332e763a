import { ConflictError } from '@muster/core/runtime/errors';
import type { Server } from '@muster/registry/members/roster';
import { maxVoters } from './plan-members.ts';

/**
 * Adds a joining server to the list. It replaces an absent server with the same address.
 * @throws {ConflictError} if the address is in use, the list is full, or the server has another one
 */
export function addServerToRoster(
  servers: readonly Server[],
  joining: Pick<Server, 'machine' | 'hostname' | 'address'>,
  isPresent: (machine: string) => boolean,
): readonly Server[] {
  const { machine, address } = joining;
  const own = servers.find((server) => server.machine === machine);
  if (own?.address === address) return servers;
  if (own !== undefined) throw alreadyServerError(own);
  const former = servers.find((server) => server.address === address);
  if (former !== undefined && isPresent(former.machine)) {
    throw new ConflictError(
      `${address} is the address of server ${former.hostname}, which is present`,
    );
  }
  const others = servers.filter((server) => server !== former);
  if (others.length > maxVoters) {
    const names = others.map(({ hostname }) => hostname).join(', ');
    throw new ConflictError(
      `the cluster has ${others.length} servers (${names}) and takes no more: join this machine with a token for workers`,
    );
  }
  return [...others, { ...joining, isReady: false, isEndpoint: false, lostMember: null }];
}

export function alreadyServerError({ machine, address }: Server): ConflictError {
  return new ConflictError(
    `the cluster knows this machine as the server at ${address}; run "musterctl machine forget ${machine}" on another server first`,
  );
}
