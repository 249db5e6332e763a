import { urlToHttpOptions } from 'node:url';
import { ApiError } from '@muster/client/api-error';
import { urlOfAddress } from '@muster/client/join-cluster';
import type { IdentityBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { userName } from '@muster/cli-base/connection/create-context';
import { logIn, readdressLogin } from '@muster/cli-base/connection/log-in';
import type { LoginOptions } from '@muster/cli-base/connection/log-in';
import { loginDirectory, readLogin, selectedCluster } from '@muster/cli-base/connection/logins';
import { saveSshDestinations } from '@muster/cli-base/connection/ssh-destinations';
import { askServer, withToken } from './host-steps.ts';
import type { InstallationFiles } from './installation-files.ts';
import type { Network } from './network.ts';
import { intactMembershipOf } from './plan.ts';
import type { ClusterFacts, SetupWishes } from './plan.ts';
import { probeHost } from './probe.ts';
import { isOpen } from './visitors.ts';

interface LoginSetup extends Pick<Network, 'hosts' | 'first'> {
  readonly context: CommandContext;
  readonly options: LoginOptions;
  readonly source: InstallationFiles;
  readonly logins: SetupWishes['logins'];
  /** After a restore, the servers that an existing login knows are gone. */
  readonly dropsOtherServers?: boolean;
}

/** A login that this computer has for the cluster keeps its name and role. */
export async function saveLogin({
  context,
  options,
  source,
  hosts,
  first,
  logins,
  dropsOtherServers = false,
}: LoginSetup): Promise<void> {
  const members = await Promise.all(
    hosts
      .filter(({ role }) => role === 'server')
      .map(async ({ host }) => {
        const member = intactMembershipOf(await probeHost(host, { ...source, packages: [] }));
        return {
          host: host.destination,
          url: urlOfAddress(member?.address ?? ''),
          cluster: member?.cluster,
        };
      }),
  );
  const addresses = members.map(({ url }) => url);
  // Without tunnels, the login would depend on the one server that happens to have no firewall.
  const ways = {
    addresses,
    tunnels: members,
    needsTunnels: !(await reachesAllDirectly(addresses)),
  };
  const [name] =
    [...logins].find(
      ([each, cluster]) => cluster === members[0]?.cluster && each === (options.name ?? each),
    ) ?? [];
  if (name !== undefined) {
    const before = readLogin(name, context.environment);
    const others = before.tunnels.filter(({ url }) => !ways.addresses.includes(url));
    const all = {
      addresses: [...before.addresses, ...ways.addresses],
      tunnels: [...members, ...others],
      needsTunnels: before.tunnels.length > 0 && ways.needsTunnels,
    };
    try {
      return await readdressLogin(context, dropsOtherServers ? ways : all, { ...options, name });
    } catch (error) {
      // The certificate has expired or was revoked, so a new one replaces it.
      if (!(error instanceof CommandFailedError || error instanceof ApiError)) throw error;
    }
  }
  const holders = await askServer<IdentityBody[]>(first.host, 'certificate', 'list');
  const user = unusedLoginName(userName(context.environment), holders);
  await withToken(first.host, ['admin', user], (token) =>
    logIn(context, { ...ways, token }, { ...options, name: name ?? options.name }),
  );
}

export async function reachesAllDirectly(urls: readonly string[]): Promise<boolean> {
  const answers = await Promise.all(
    urls.map((url) => {
      const { hostname, port } = urlToHttpOptions(new URL(url));
      return isOpen(hostname ?? '', Number(port ?? 443), false);
    }),
  );
  return answers.every(Boolean);
}

/** Certificates are revoked by name, so each computer needs a name of its own. */
function unusedLoginName(user: string, holders: readonly IdentityBody[]): string {
  const base = user.replace(/[^\w.@-]/g, '-').replace(/^[\W_]+/, '') || 'admin';
  const taken = new Set(holders.filter(({ state }) => state === 'valid').map(({ name }) => name));
  let name = base.slice(0, 31);
  for (let number = 2; taken.has(name); number++) name = `${base.slice(0, 26)}-${number}`;
  return name;
}

/** Stores for `musterctl ssh` how the hosts were reached, in the login that `saveLogin` selected. */
export function saveDestinations(
  { context: { environment }, options: { sshUsername }, hosts }: LoginSetup,
  present: ClusterFacts['present'],
): void {
  const login = selectedCluster(environment);
  if (login === null) return;
  const destinations = hosts.map(({ id, shown, host }) => ({
    id,
    address: present.find((machine) => machine.id === id)?.address ?? '-',
    destination:
      host.destination.user === null && sshUsername !== undefined
        ? `${sshUsername}@${shown}`
        : shown,
  }));
  saveSshDestinations(loginDirectory(login, environment), destinations);
}
