import { isIP } from 'node:net';
import { isPublicAddress } from '@muster/core/model/firewall';
import { autoPortRange, secretPortRange } from '@muster/core/model/route';
import { apiPort } from '@muster/trust/names';
import { UsageError } from '@muster/cli-base/args/errors';
import { addressCandidates, intactMembershipOf, isNewHost, refuse } from './plan.ts';
import type { ClusterFacts, HostPlan } from './plan.ts';
import type { Role } from './probe.ts';
import type { Host } from './ssh-host.ts';
import type { MachineAddress } from './ufw.ts';

export type PlannedHost = HostPlan & { readonly host: Host };

export interface Network {
  readonly hosts: readonly PlannedHost[];
  /** The server on which commands of the cluster run. */
  readonly first: PlannedHost;
  readonly cluster: ClusterFacts;
  /** The addresses that `first` could have in the cluster, the best one first. */
  readonly candidates: readonly string[];
  /** For each joining host and candidate, the address from which it would connect and listen. */
  readonly routes: readonly (MachineAddress & { readonly candidate: string })[];
}

interface Machine extends MachineAddress {
  readonly shown: string;
  readonly role: Role;
  /** Null for a member that the user has not named. */
  readonly named: PlannedHost | null;
}

export interface NetworkCheck {
  /** The address of the first server, unless there are problems. */
  readonly address: string;
  /** A join would fail because of these. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}

const etcdPorts = { client: apiPort + 1, peer: apiPort + 2 };
/** These stand for the ports of units behind the proxy, and for those of generated databases. */
const unitPorts: readonly number[] = [autoPortRange.first, secretPortRange.first];
const remedy =
  "let the hosts reach each other on all ports, in your provider's security group or firewall and in their own rules, such as /etc/iptables/rules.v4";
export const natEncryptionAdvice =
  'A host behind NAT cannot use the encrypted tunnel. To take one, and send all traffic between machines in clear text, run "musterctl cluster set encryption=off"';

/** Reads the routes of the joining hosts. No packet is sent, so firewalls do not matter yet. */
export async function readNetwork(
  { hosts, first, cluster }: Pick<Network, 'hosts' | 'first' | 'cluster'>,
  wantedAddress: string | undefined,
): Promise<Network> {
  const fixed = fixedAddress(first, wantedAddress);
  const candidates = fixed === undefined ? addressCandidates(first, hosts) : [fixed];
  if (candidates.length === 0) refuse([`${first.shown} has no IP address of its own`]);
  const routes = await Promise.all(
    hosts.filter(isJoining).map(async ({ id, host }) => {
      const output = await host.read('source-addresses', { args: candidates });
      const lines = output.matchAll(/^(\S+) (\S+)$/gm);
      return Array.from(lines, ([, candidate = '', address = '']) => ({ id, candidate, address }));
    }),
  );
  const routed = candidates.filter((each) =>
    routes.every((own) => own.some(({ candidate }) => candidate === each)),
  );
  const usable = routed.length > 0 ? routed : candidates;
  return {
    hosts,
    first,
    cluster,
    candidates: routes.length === 0 ? usable.slice(0, 1) : usable,
    routes: routes.flat(),
  };
}

function fixedAddress(first: HostPlan, wanted: string | undefined): string | undefined {
  const begun = first.pending?.step === 'init' ? first.pending.address : undefined;
  const fixed = intactMembershipOf(first)?.address ?? begun ?? wanted;
  if (wanted !== undefined && wanted !== fixed)
    refuse([
      `${first.shown} has a cluster at ${fixed}: leave out --address, or run "musterctl leave --force" there to start over`,
    ]);
  if (wanted !== undefined && !first.addresses.includes(wanted))
    throw new UsageError(
      `--address ${wanted} is no address of ${first.shown}, which has ${first.addresses.join(', ')}`,
    );
  return fixed;
}

/** Lists the machines that the cluster will have if the first server is at `candidate`. */
export function machinesAt(
  { hosts, first, cluster, routes }: Network,
  candidate: string,
): Machine[] {
  const addressOf = (host: PlannedHost) =>
    host === first
      ? candidate
      : (intactMembershipOf(host)?.address ??
        routes.find((route) => route.id === host.id && route.candidate === candidate)?.address ??
        cluster.present.find(({ id }) => id === host.id)?.address);
  const named = hosts.map((host): Machine => {
    const { id, shown, role } = host;
    return { id, shown, role, address: addressOf(host) ?? '', named: host };
  });
  const others = cluster.present
    .filter(({ id }) => !hosts.some((host) => host.id === id))
    .filter(({ id }) => !cluster.servers.some(({ machine, isDown }) => machine === id && isDown))
    .map(({ id, hostname, address }): Machine => {
      const server = cluster.servers.find(({ machine }) => machine === id);
      const role = server === undefined ? 'worker' : 'server';
      return { id, shown: hostname, role, address: server?.address ?? address ?? '', named: null };
    });
  return [...named, ...others].filter(({ address }) => isIP(address) !== 0);
}

/** Chooses the address of the first server, and tries the connections of the joining hosts. */
export async function checkNetwork(network: Network): Promise<NetworkCheck> {
  const { hosts, first, cluster, candidates } = network;
  const joining = hosts.filter(isJoining);
  const reached = await reachCandidates(joining, first, candidates);
  const address = candidates.find((each) => reached.every((own) => own.has(`${each}/${apiPort}`)));
  if (address === undefined) {
    const cutOff = joining.filter((_, i) => reached[i]?.size === 0);
    const who = (cutOff.length > 0 ? cutOff : joining).map(({ shown }) => shown).join(' and ');
    const nat = candidates.some(isPublicAddress)
      ? ''
      : '. If no firewall is the cause, the hosts may lack a common network, such as WireGuard, because a server cannot be behind NAT';
    const problem = `${who} cannot reach ${first.shown} on port ${apiPort} at ${candidates.join(' or ')}: ${remedy}${nat}`;
    return { address: '', problems: [problem], warnings: [] };
  }
  const machines = machinesAt(network, address);
  const hasEtcd = !intactMembershipOf(first)?.etcd;
  const blocked = await Promise.all(hosts.map((host) => blockedFrom(host, machines, hasEtcd)));
  const texts = (isFatal: boolean): string[] =>
    blocked.flat().flatMap((each) => (each.isFatal === isFatal ? each.text : []));
  const mayHaveNat = cluster.isEncrypted && blocked.flat().some((each) => each.isNewHostHidden);
  const advice = mayHaveNat ? [natEncryptionAdvice] : [];
  return { address, problems: texts(true), warnings: [...texts(false), ...advice] };
}

async function blockedFrom(caller: PlannedHost, machines: readonly Machine[], hasEtcd: boolean) {
  const attempts = machines
    .filter(({ id, named }) => id !== caller.id && (isJoining(caller) || named?.step === 'join'))
    .flatMap((machine) =>
      portsToTry(caller, machine, hasEtcd).map((port) => ({
        machine,
        port,
        target: `${machine.address}/${port}`,
      })),
    );
  const reached = await reach(
    caller,
    attempts.map(({ target }) => target),
  );
  const failed = attempts.filter(({ target }) => !reached.has(target));
  return Array.from(
    Map.groupBy(failed, ({ machine }) => machine),
    ([machine, own]) => {
      const { shown, address, role, named } = machine;
      const ports = own.map(({ port }) => port);
      const hint = named === null ? `. If ${shown} has ufw, name it too` : '';
      return {
        text: `${caller.shown} cannot reach ${shown} on port ${ports.join(', ')} at ${address}: ${remedy}${hint}`,
        isNewHostHidden: named?.step === 'join' && ports.includes(apiPort),
        // Servers replicate to each other, while a worker needs only one server to join.
        isFatal:
          hasEtcd &&
          caller.role === 'server' &&
          role === 'server' &&
          ports.some((port) => !unitPorts.includes(port)),
      };
    },
  );
}

/** On a member, muster's own firewall closes the other ports until the caller has joined. */
function portsToTry(caller: HostPlan, { role, named }: Machine, hasEtcd: boolean): number[] {
  const isNew = named !== null && isNewHost(named);
  const runsEtcd = hasEtcd && role === 'server';
  return [
    apiPort,
    ...(runsEtcd && isNew ? [etcdPorts.client] : []),
    ...(runsEtcd && isNew && caller.role === 'server' ? [etcdPorts.peer] : []),
    ...(isNew ? unitPorts : []),
  ];
}

/** If there is a choice, the server proves its identity, because private addresses are not unique. */
async function reachCandidates(
  callers: readonly PlannedHost[],
  server: PlannedHost,
  addresses: readonly string[],
): Promise<Set<string>[]> {
  const targets = addresses.map((address) => `${address}/${apiPort}`);
  const tryAll = (id?: string) => Promise.all(callers.map((each) => reach(each, targets, id)));
  if (addresses.length < 2) return tryAll();
  const listening = new Promise<{ ended: Promise<string> }>((resolve, reject) => {
    const onLine = (line: string): void => {
      if (line === 'listening') resolve({ ended });
    };
    const ended = server.host.read('announce-id', { args: [`${apiPort}`, server.id], onLine });
    ended.then(() => resolve({ ended }), reject);
  });
  const { ended } = await listening;
  return (await Promise.all([tryAll(server.id), ended]))[0];
}

/** Returns those of the targets, written `ADDRESS/PORT`, that a host reaches. */
async function reach(
  { host }: PlannedHost,
  targets: readonly string[],
  id = '',
): Promise<Set<string>> {
  if (targets.length === 0) return new Set();
  return new Set((await host.read('reach', { args: [id, ...targets] })).match(/\S+/g));
}

function isJoining({ step }: HostPlan): boolean {
  return step === 'join';
}
