import { ApiError, urlOfAddress } from '@muster/client';
import { escapeControls, forEachLimited, manualPage, messageOf, tryOrNull } from '@muster/core';
import { apiPort, caFingerprintOf } from '@muster/trust';
import { CommandFailedError, UsageError } from '../args/errors.ts';
import type { CommandContext } from '../connection/context.ts';
import { userName } from '../connection/create-context.ts';
import { logIn, readdressLogin } from '../connection/log-in.ts';
import { readLogin, savedClusterNames } from '../connection/logins.ts';
import type { SshOptions } from '../connection/ssh-arguments.ts';
import { confirm } from '../output/confirm.ts';
import type { ConfirmOptions } from '../output/confirm.ts';
import { formatTable } from '../output/table.ts';
import {
  askServer,
  closePorts,
  deployProxy,
  initOn,
  installOn,
  joinOn,
  withToken,
} from './host-steps.ts';
import type { StepReporter } from './host-steps.ts';
import type { PackageSource } from './package-source.ts';
import {
  addressCandidates,
  basePackages,
  chooseFirstServer,
  memberOf,
  planHosts,
  refuse,
  takenPortProblems,
} from './plan.ts';
import type { ClusterFacts, HostPlan, SetupWishes } from './plan.ts';
import { probeHost, reachableAddresses } from './probe.ts';
import type { HostFacts } from './probe.ts';
import type { Host } from './ssh-host.ts';

export interface SetupOptions
  extends SshOptions, ConfirmOptions, Pick<SetupWishes, 'install' | 'role' | 'name'> {
  readonly address?: string;
  readonly debianEtcd?: boolean;
}

type PlannedHost = HostPlan & { readonly host: Host };

interface Setup {
  readonly context: CommandContext;
  readonly options: SetupOptions;
  readonly source: PackageSource;
  readonly hosts: readonly PlannedHost[];
  /** The server on which commands of the cluster run. */
  readonly first: HostFacts & { readonly host: Host };
  /** The address of `first`. */
  readonly address: string;
  readonly logins: SetupWishes['logins'];
  readonly step: StepReporter;
}

/** Probes all hosts, shows the plan, and carries it out. An interrupted run can safely be repeated. */
export async function setUpHosts(
  context: CommandContext,
  connected: readonly Host[],
  source: PackageSource,
  options: SetupOptions,
): Promise<void> {
  const { terminal } = context;
  const setup = await prepare(context, connected, source, options);
  const { hosts, first, address, step } = setup;
  const founds = hosts.some((host) => host.step === 'init');
  terminal.print(planLines(setup).join('\n'));
  const joining = hosts.filter((each) => each.step === 'join');
  for (const problem of joining.flatMap(takenPortProblems))
    terminal.printError(`warning: ${problem}`);
  if (hosts.some((host) => changesOf(host, source).length > 0))
    await confirm(terminal, options, 'Make these changes?');
  await installEverywhere(setup);
  if (founds) {
    await initOn(first.host, address, step);
    await closePorts(first.host, step);
  }
  try {
    for (const { host, role } of joining)
      await joinOn(host, { role, address, server: first.host }, step);
    if (founds) await deployProxy(first.host, step);
  } catch (error) {
    // The login keeps a later run with other hosts from starting a second cluster.
    const founder = hosts.filter(({ host }) => host === first.host);
    if (founds) await saveLogin({ ...setup, hosts: founder }).catch(() => {});
    throw error;
  }
  await assertMembersPresent(setup);
  await saveLogin(setup);
  for (const { shown, replaces } of hosts.filter((each) => each.replaces !== null))
    terminal.print(
      `${shown} replaces a lost server. Restore the data of its sticky units, and run: musterctl machine forget ${replaces}`,
    );
  if (!founds) return terminal.print('All hosts are set up.');
  terminal.print('The cluster is ready. Next: "musterctl new STACK" and "musterctl apply units".');
  terminal.print(
    `Traffic between units is not encrypted: see ${manualPage('docs/guides/firewall.md')}`,
  );
}

async function prepare(
  context: CommandContext,
  connected: readonly Host[],
  source: PackageSource,
  options: SetupOptions,
): Promise<Setup> {
  const { terminal, environment } = context;
  const wanted = {
    version: source.version,
    packages: [...new Set([...basePackages, ...options.install])],
  };
  const probed = await Promise.all(
    connected.map(async (host) => {
      const onLine = (line: string) => terminal.printError(`${host.destination.shown}: ${line}`);
      return { ...(await probeHost(host, wanted, onLine)), host };
    }),
  );
  const logins = new Map(
    savedClusterNames(environment).map((name) => {
      const fingerprint = tryOrNull(() => caFingerprintOf(readLogin(name, environment).tls.ca));
      return [name, fingerprint ?? ''];
    }),
  );
  const wishes = { ...options, architectures: source.architectures, logins };
  const server = chooseFirstServer(probed, wishes);
  const isAsked = server.member !== null && probed.some(({ member }) => member === null);
  const cluster =
    isAsked && (server.isMusterdActive || server.pending === null)
      ? await readCluster(server.host)
      : { servers: [], present: [] };
  const hosts = planHosts(probed, server, cluster, wishes);
  const step: StepReporter = ({ destination: { shown } }, text) => {
    terminal.print(`${shown}: ${text}`);
    return (line) => line.trim() === '' || terminal.progress(`${shown}: ${line}`);
  };
  const address = await chooseAddress(hosts, server, options);
  return { context, options, source, hosts, first: server, address, logins, step };
}

/** A machine that the cluster has forgotten still has the files of a member. */
async function assertMembersPresent({ hosts, first }: Setup): Promise<void> {
  const present = await askServer<ClusterFacts['present']>(first.host, 'list-machines');
  const absent = hosts.find(({ id }) => !present.some((machine) => machine.id === id));
  if (absent === undefined) return;
  throw new CommandFailedError(
    `${absent.shown} is not present in the cluster: "musterctl status" there says why. If it was forgotten, run "musterctl leave --force" there, and setup again`,
  );
}

async function readCluster(server: Host): Promise<ClusterFacts> {
  return {
    servers: await askServer(server, 'servers'),
    present: await askServer(server, 'list-machines'),
  };
}

/** Returns an address of the first server that all joining hosts reach. */
async function chooseAddress(
  hosts: readonly PlannedHost[],
  facts: Setup['first'],
  { address }: SetupOptions,
): Promise<string> {
  const begun = facts.pending?.step === 'init' ? facts.pending.address : undefined;
  const fixed = memberOf(facts)?.address ?? begun ?? address;
  if (address !== undefined && address !== fixed)
    refuse([
      `${facts.shown} has a cluster at ${fixed}: leave out --address, or run "musterctl leave --force" there to start over`,
    ]);
  if (address !== undefined && !facts.addresses.includes(address))
    throw new UsageError(
      `--address ${address} is no address of ${facts.shown}, which has ${facts.addresses.join(', ')}`,
    );
  const candidates = fixed === undefined ? addressCandidates(facts, hosts) : [fixed];
  const joining = hosts.filter(({ step }) => step === 'join');
  const reached = await reachableAddresses(
    joining.map(({ host }) => host),
    facts,
    candidates,
  );
  const common = candidates.find((each) => reached.every((own) => own.includes(each)));
  if (common !== undefined) return common;
  const cutOff = joining.filter((_, i) => reached[i]?.length === 0);
  const who = (cutOff.length > 0 ? cutOff : joining).map((each) => each.shown).join(' and ');
  return refuse([
    candidates.length === 0
      ? `${facts.shown} has no IP address of its own`
      : `${who} cannot reach ${facts.shown} on port ${apiPort} at ${candidates.join(' or ')}: let the hosts reach each other on all ports`,
  ]);
}

function changesOf(
  { member, installsMuster, packages, step }: HostPlan,
  { version }: PackageSource,
): string[] {
  const isUpgrade = installsMuster && member !== null;
  const names = [...(installsMuster && !isUpgrade ? [`muster ${version}`] : []), ...packages];
  return [
    ...(isUpgrade ? [`upgrade to muster ${version}`] : []),
    ...(names.length > 0 ? [`install ${names.join(', ')}`] : []),
    ...(step === null ? [] : [step]),
  ];
}

function planLines({ hosts, first, address, source }: Setup): string[] {
  const rows = hosts.map((host) => {
    const changes = changesOf(host, source).join('; ') || 'none';
    return [host.shown, host.system, host.role, changes].map(escapeControls);
  });
  const verb = first.pending?.step === 'init' ? 'Finish the' : 'Create a';
  return [
    hosts.some(({ step }) => step === 'init')
      ? `${verb} cluster at ${address}, with the firewall and the proxy:`
      : `The cluster of ${first.shown}:`,
    ...formatTable(['HOST', 'SYSTEM', 'ROLE', 'CHANGES'], rows, false),
  ];
}

/** Members come first and one at a time, so that no new host joins an older cluster. */
async function installEverywhere({ context, options, source, hosts, step }: Setup): Promise<void> {
  const mirror = context.environment['DEBIAN_MIRROR'] ?? '';
  const how = { version: source.version, mirror, takesDebianEtcd: options.debianEtcd === true };
  // An upgrade that has failed comes first, so that a second run does not take it to the next host.
  const due = hosts
    .toSorted((a, b) => Number(b.isUpgrading) - Number(a.isUpgrading))
    .filter(({ installsMuster, packages }) => installsMuster || packages.length > 0)
    .map((plan) => {
      const files = plan.installsMuster ? source.filesFor(plan.architecture) : new Map();
      return { plan, install: () => installOn(plan.host, plan, { ...how, files }, step) };
    });
  for (const { plan, install } of due) if (plan.member !== null) await install();
  const failures: string[] = [];
  await forEachLimited(
    due.filter(({ plan }) => plan.member === null),
    8,
    ({ install }) => install().catch((error: unknown) => void failures.push(messageOf(error))),
  );
  if (failures.length > 0) throw new CommandFailedError(failures.join('\n'));
}

/** A login that this computer has for the cluster keeps its name and role. */
async function saveLogin({ context, options, source, hosts, first, logins }: Setup): Promise<void> {
  const members = await Promise.all(
    hosts
      .filter(({ role }) => role === 'server')
      .map(async ({ host }) => {
        const member = memberOf(await probeHost(host, { ...source, packages: [] }, () => {}));
        return {
          host: host.destination,
          url: urlOfAddress(member?.address ?? ''),
          cluster: member?.cluster,
        };
      }),
  );
  const ways = { addresses: members.map(({ url }) => url), tunnels: members };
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
    };
    try {
      return await readdressLogin(context, all, { ...options, name });
    } catch (error) {
      // The certificate has expired or was revoked, so a new one replaces it.
      if (!(error instanceof CommandFailedError || error instanceof ApiError)) throw error;
    }
  }
  const user = userName(context.environment)
    .replace(/[^\w.@-]/g, '-')
    .replace(/^[\W_]+/, '');
  await withToken(first.host, ['admin', user.slice(0, 31) || 'admin'], (token) =>
    logIn(context, { ...ways, token }, { ...options, name: name ?? options.name }),
  );
}
