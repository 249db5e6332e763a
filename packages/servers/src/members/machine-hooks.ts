import type { EtcdAccessHooks } from '@muster/control/common/cluster-access';
import { RequestError } from '@muster/control/common/errors';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { ConflictError } from '@muster/core/runtime/errors';
import type { Membership } from '@muster/host/config/membership';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import { addServerToRoster, alreadyServerError } from './add-server.ts';
import { etcdEndpointAddresses } from './plan-members.ts';

/** Returns the hooks that update etcd when a machine joins or its certificates are revoked. */
export function createJoinAndRevokeHooks(
  { prefix, etcd, machine: self }: Membership,
  { roster, users }: EtcdAdmin,
  units: UnitRegistry,
): EtcdAccessHooks {
  return {
    admit: async ({ id, hostname, address, role, etcdUser, details }) => {
      if (id === self && etcd === null) {
        throw new ConflictError(
          'the server has the same machine-id; give this machine a new /etc/machine-id',
        );
      }
      const { clusterId, machines } = (await units.cluster()).snapshot();
      const { memberOf, boundTo, serverProblem, actedOn } = details;
      if (typeof memberOf === 'string' && memberOf !== clusterId) {
        throw new ConflictError(
          'this machine belongs to another cluster; run "musterctl leave" first',
        );
      }
      if (typeof boundTo === 'string' && boundTo !== clusterId) throw foreignUnitsError();
      const before = await roster.read();
      if (typeof actedOn === 'number' && actedOn > before.revision)
        throw new ConflictError(staleServerDataMessage('the server of this token'));
      if (before.departures.get(id) === 'remove') {
        throw new RequestError('busy', 'this machine is still being taken out of the cluster');
      }
      if (before.departures.has(id)) await roster.endDeparture(id);
      if (etcd !== null) {
        if (role === 'server') return { clusterId, prefix, etcd, servers: [address] };
        throw new ConflictError(
          'this cluster was made with --etcd, so all its machines are servers: join with a token for servers',
        );
      }
      let { servers } = before;
      if (role === 'server' && address !== null) {
        if (typeof serverProblem === 'string') throw new ConflictError(serverProblem);
        const isPresent = (machine: string): boolean => machines.get(machine)?.awaySince === null;
        const joining = { machine: id, hostname, address };
        servers = await roster.changeServers((now) =>
          addServerToRoster(now.servers, joining, isPresent),
        );
        await users.addServer(etcdUser);
      } else {
        const server = servers.find(({ machine }) => machine === id);
        if (server !== undefined) throw alreadyServerError(server);
        // An interrupted join as a server may have left an etcd user of this name with full rights.
        await users.remove(etcdUser);
        await users.addWorker(etcdUser, id);
      }
      return { clusterId, prefix, etcd, servers: etcdEndpointAddresses(servers) };
    },
    revoke: async ({ id, role, etcdUser }, why) => {
      if (etcd !== null) return;
      // The leader removes a server's etcd member first, and then its etcd user.
      if (role === 'server' && why !== 'replaced') return roster.beginDeparture(id, 'remove');
      await users.remove(etcdUser);
      if (why === 'revoked') await roster.endPresence(id);
    },
  };
}

export function foreignUnitsError(): ConflictError {
  return new ConflictError(
    'units of another cluster run on this machine; "musterctl leave --force" stops them',
  );
}

/** The error text for a join to a server with older data, which would lower `MUSTER_EPOCH`. */
export function staleServerDataMessage(server: string): string {
  return `this machine has worked with newer data than ${server} has; run "musterctl join" on that server instead, or "musterctl recover --force" there if its data is to win`;
}
