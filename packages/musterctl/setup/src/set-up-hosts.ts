import { messageOf, tryOrNull } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { caFingerprintOf } from '@muster/trust/keys';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { readLogin, savedClusterNames } from '@muster/cli-base/connection/logins';
import type { SshOptions } from '@muster/cli-base/connection/ssh-arguments';
import { checklistLines } from '@muster/cli-base/output/checklist-lines';
import type { MissingItems } from '@muster/cli-base/output/checklist-lines';
import { askYesOrNo, confirm } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import { formatTable } from '@muster/cli-base/output/table';
import { assertStorageHasNoCluster } from './check-new-storage.ts';
import {
  declineEncryption,
  defaultEncryptionLines,
  encryptsByDefault,
  joinEncrypted,
} from './default-encryption.ts';
import {
  askServer,
  closePorts,
  deployProxy,
  initOn,
  joinOn,
  readCluster,
  rememberPackages,
  runUfw,
} from './host-steps.ts';
import type { StepReporter } from './host-steps.ts';
import { installEverywhere, leftOutWarnings } from './install-packages.ts';
import type { InstallationFiles } from './installation-files.ts';
import { checkNetwork, machinesAt, readNetwork } from './network.ts';
import type { Network, PlannedHost } from './network.ts';
import { upgradeWarnings } from './newly-stateful.ts';
import { basePackages, chooseFirstServer, dataMovePackage, planHosts, refuse } from './plan.ts';
import type { ClusterFacts, HostPlan, SetupWishes } from './plan.ts';
import { probeHost } from './probe.ts';
import type { HostFacts } from './probe.ts';
import { saveDestinations, saveLogin } from './save-login.ts';
import type { WantedSettings } from './settings-options.ts';
import { applySettings, planSettings } from './settings.ts';
import type { SettingChange } from './settings.ts';
import type { Host } from './ssh-host.ts';
import { missingUfwCommands, proxyPortsWithoutRule, surplusUfwDeletions } from './ufw.ts';
import { visitorWarnings } from './visitors.ts';
import { planWarnings } from './warnings.ts';

export interface SetupOptions
  extends
    SshOptions,
    ConfirmOptions,
    Pick<SetupWishes, 'install' | 'role' | 'name' | 'restore' | 'force'> {
  readonly address?: string;
  readonly debianEtcd?: boolean;
  readonly ufw?: boolean;
  readonly settings: WantedSettings;
}

export interface Setup extends Network {
  readonly context: CommandContext;
  readonly options: SetupOptions;
  readonly source: InstallationFiles;
  /** The packages of `--install` that the cluster does not remember yet. */
  readonly newPackages: readonly string[];
  readonly logins: SetupWishes['logins'];
  readonly step: StepReporter;
  readonly settingChanges: readonly SettingChange[];
  /** These warnings name the units whose behaviour the upgrade changes. */
  readonly unitWarnings: readonly string[];
}

interface CheckedNetwork {
  /** The address of the first server in the cluster. */
  readonly address: string;
  /** False if the hosts can join, but a port that units or visitors need is closed. */
  readonly isNetworkOpen: boolean;
}

/** A host, and the commands that add the rules which its ufw lacks. */
type MissingUfwRules = PlannedHost & { readonly commands: readonly string[] };

/** Probes all hosts, shows the plan, and carries it out. An interrupted run can safely be repeated. */
export async function setUpHosts(
  context: CommandContext,
  connected: readonly Host[],
  source: InstallationFiles,
  options: SetupOptions,
): Promise<void> {
  const setup = await prepareSetup(context, connected, source, options);
  const network = await confirmPlanAndOpenNetwork(setup);
  const leftOut = await installEverywhere(setup, machinesAt(setup, network.address));

  const isReachable = await formCluster(setup, network).finally(() =>
    warn(context, leftOutWarnings(leftOut, setup.hosts)),
  );
  context.terminal.print(closingLines(setup, isReachable).join('\n'));
}

/** Creates or extends the cluster. Returns whether visitors can reach it. */
async function formCluster(
  setup: Setup,
  { address, isNetworkOpen }: CheckedNetwork,
): Promise<boolean> {
  const { context, options, hosts, first, newPackages, step } = setup;
  const founds = first.step === 'init';

  if (founds) {
    const { backup } = options.settings;
    if (backup !== undefined && first.member === null)
      await assertStorageHasNoCluster(first.host, backup);
    await initOn(first.host, address, step);
    await closePorts(first.host, step);
  }

  if (newPackages.length > 0) await rememberPackages(first.host, newPackages);
  if (options.settings.encrypts === false) await declineEncryption(first.host);

  const joinAll = async (): Promise<void> => {
    for (const { host, role } of hosts.filter((each) => each.step === 'join'))
      await joinOn(host, { role, address, server: first.host }, step);
  };
  try {
    await (encryptsByDefault(setup, address) ? joinEncrypted(setup, joinAll) : joinAll());
    // The proxy ends the creation, after which a second run would not apply the default.
    if (founds) await deployProxy(first.host, step);
  } catch (error) {
    // The login keeps a later run with other hosts from starting a second cluster.
    if (founds) await saveLogin({ ...setup, hosts: [first] }).catch(() => {});
    throw error;
  }

  const present = await askServer<ClusterFacts['present']>(first.host, 'list-machines');
  await assertMembersPresent(hosts, present);
  await saveLogin(setup);
  saveDestinations(setup, present);

  const closed = await visitorWarnings(hosts);
  warn(context, closed);
  await changeSettings(setup);

  const isPortTaken = hosts.some((host) => host.step === 'join' && host.takenPorts.length > 0);
  return isNetworkOpen && !isPortTaken && closed.length === 0;
}

/** Makes the planned changes, and lists what is still not set up. */
async function changeSettings({ context, first, settingChanges }: Setup): Promise<void> {
  const { terminal } = context;
  const failures = await applySettings(settingChanges, (line) => terminal.print(line));
  const missing = await askServer<MissingItems>(first.host, 'cluster', 'checklist').catch(
    (error: unknown) => {
      warn(context, [`cannot tell what is not set up: ${messageOf(error)}`]);
      return [];
    },
  );
  for (const line of checklistLines(missing.filter(({ isDismissed }) => !isDismissed)))
    terminal.print(line);
  if (failures.length > 0)
    refuse(
      failures,
      'the cluster runs, but these settings have failed: correct them, and run setup again',
    );
}

export async function prepareSetup(
  context: CommandContext,
  connected: readonly Host[],
  source: InstallationFiles,
  options: SetupOptions,
): Promise<Setup> {
  const { terminal, environment } = context;
  const probeAll = (install: readonly string[]) =>
    Promise.all(
      connected.map(async (host) => {
        const onLine = (line: string) => terminal.printError(`${host.destination.shown}: ${line}`);
        await host.read('wait-for-lock', { onLine });
        const packages = [...new Set([...basePackages, dataMovePackage, ...install])];
        return { ...(await probeHost(host, { version: source.version, packages })), host };
      }),
    );
  const logins = new Map(
    savedClusterNames(environment).map((name) => {
      const fingerprint = tryOrNull(() => caFingerprintOf(readLogin(name, environment).tls.ca));
      return [name, fingerprint ?? ''];
    }),
  );
  const wishes = { ...options, architectures: source.architectures, logins };
  let probed = await probeAll(options.install);
  const cluster = await clusterFacts(context, chooseFirstServer(probed, wishes), probed);
  const install = [...cluster.packages, ...options.install];
  if (install.some((name) => !options.install.includes(name))) probed = await probeAll(install);
  const server = chooseFirstServer(probed, wishes);
  const hosts = planHosts(probed, server, cluster, wishes);
  const first = hosts[probed.indexOf(server)];
  if (first === undefined) throw new Error('the plan lacks the first server');
  const step: StepReporter = ({ destination: { shown } }, text) => {
    terminal.print(`${shown}: ${text}`);
    return (line) => line.trim() === '' || terminal.progress(`${shown}: ${line}`);
  };
  const network = await readNetwork({ hosts, first, cluster }, options.address);
  const newPackages = options.install.filter((name) => !cluster.packages.includes(name));
  // Setting it again waits for the probes of the new hosts, and names a blocked port.
  const testsTunnel = cluster.isEncrypted && hosts.some((host) => host.step === 'join');
  const settingChanges = await planSettings(network, {
    ...options.settings,
    ...(testsTunnel && { encrypts: true, extendsEncryption: true }),
  });
  const planned = {
    newPackages,
    settingChanges,
    unitWarnings: await upgradeWarnings(first.host, hosts),
  };
  return { ...network, ...planned, context, options, source, logins, step };
}

async function clusterFacts(
  context: CommandContext,
  server: HostFacts & { readonly host: Host },
  hosts: readonly HostFacts[],
): Promise<ClusterFacts> {
  const none = { servers: [], present: [], packages: [] };
  if (server.member === null || (!server.isMusterdActive && server.pending !== null)) return none;
  try {
    return await readCluster(server.host);
  } catch (error) {
    if (hosts.some(({ member }) => member === null)) throw error;
    // An upgrade may be what repairs the cluster, and members keep their roles anyway.
    warn(context, [
      `the plan ignores the cluster's packages and other machines: ${messageOf(error)}`,
    ]);
    return none;
  }
}

/**
 * Shows the plan, has the user confirm it, and makes sure that the hosts reach each other.
 *
 * The network is checked once, and as early as possible, so that a failure leaves the hosts
 * unchanged. When that is depends on ufw, whose missing rules would make the check fail:
 *
 * - No rule is missing: check, show the plan, confirm.
 * - The user declines the rules: show the plan, check, confirm.
 * - The user accepts the rules: show the plan, confirm, add the rules, check.
 */
export async function confirmPlanAndOpenNetwork(setup: Setup): Promise<CheckedNetwork> {
  const rules = missingUfwRules(setup);

  if (rules.length === 0) {
    const network = await checkNetworkWithPresentRules(setup);
    printPlan(setup, [network.address], rules);
    await confirmChanges(setup);
    return network;
  }

  // The check chooses the address, so the plan can only name the candidates.
  printPlan(setup, setup.candidates, rules);

  if (!(await wantsUfwRules(setup))) {
    warn(setup.context, ['ufw stays as it is: add these rules yourself, or run setup with --ufw']);
    const network = await checkNetworkWithPresentRules(setup);
    await confirmChanges(setup);
    return network;
  }

  await confirmChanges(setup);
  return addUfwRulesAndCheckNetwork(setup, rules);
}

/** The rules admit the machines at every candidate address, because none has been chosen yet. */
function missingUfwRules(setup: Setup): MissingUfwRules[] {
  const machines = setup.candidates.flatMap((candidate) => machinesAt(setup, candidate));
  return setup.hosts
    .map((plan) => ({ ...plan, commands: missingUfwCommands(plan, machines) }))
    .filter(({ commands }) => commands.length > 0);
}

function printPlan(
  setup: Setup,
  addresses: readonly string[],
  rules: readonly MissingUfwRules[],
): void {
  const { context, options, hosts, cluster, newPackages } = setup;
  const lines = planLines(setup, addresses.join(' or '));
  context.terminal.print([...lines, ...defaultEncryptionLines(setup, addresses)].join('\n'));
  for (const { shown, commands } of rules)
    context.terminal.print([`ufw on ${shown} needs these rules:`, ...commands].join('\n  '));
  warn(context, [...planWarnings(hosts, cluster, newPackages), ...setup.unitWarnings]);
  if (cluster.isEncrypted && options.settings.encrypts === false)
    warn(context, [
      'the cluster encrypts already, which --no-encryption does not change: for clear text, run "musterctl cluster set encryption=off"',
    ]);
}

async function confirmChanges(setup: Setup): Promise<void> {
  const { context, options, source, hosts, settingChanges } = setup;
  const encrypts = setup.candidates.some((address) => encryptsByDefault(setup, address));
  const changesHosts = hosts.some((host) => changesOf(host, source).length > 0);
  if (settingChanges.length > 0 || encrypts || changesHosts)
    await confirm(context.terminal, options, 'Make these changes?');
}

async function checkNetworkWithPresentRules(setup: Setup): Promise<CheckedNetwork> {
  const { address, isNetworkOpen } = await checkNetworkOrRefuse(setup);
  const lacksProxyRule = setup.hosts.some((host) => proxyPortsWithoutRule(host).length > 0);
  return { address, isNetworkOpen: isNetworkOpen && !lacksProxyRule };
}

async function addUfwRulesAndCheckNetwork(
  setup: Setup,
  rules: readonly MissingUfwRules[],
): Promise<CheckedNetwork> {
  for (const { host } of rules) setup.step(host, 'adding the rules to ufw');
  await Promise.all(rules.map(({ host, commands }) => runUfw(host, commands)));

  const network = await checkNetworkOrRefuse(setup, 'nothing was changed but the rules of ufw');

  // Only now is it known which of the admitted addresses the cluster uses.
  const chosen = machinesAt(setup, network.address);
  await Promise.all(
    rules.map((plan) => runUfw(plan.host, surplusUfwDeletions(plan, plan.commands, chosen))),
  );
  return network;
}

async function checkNetworkOrRefuse(setup: Setup, headline?: string): Promise<CheckedNetwork> {
  const { address, problems, warnings } = await checkNetwork(setup);
  if (problems.length > 0) refuse(problems.map(escapeControls), headline);

  warn(setup.context, warnings);
  return { address, isNetworkOpen: warnings.length === 0 };
}

/** `--yes` is not enough, because ports may be closed on purpose. */
async function wantsUfwRules({ context, options }: Setup): Promise<boolean> {
  if (options.ufw === true) return true;
  return (
    options.yes !== true && context.terminal.canPrompt && askYesOrNo('Add these rules to ufw?')
  );
}

/** A machine that the cluster has forgotten still has the files of a member. */
export async function assertMembersPresent(
  hosts: readonly PlannedHost[],
  present: ClusterFacts['present'],
): Promise<void> {
  for (const { id, shown, host } of hosts) {
    if (present.some((machine) => machine.id === id)) continue;
    await host.read('works-without-agent').catch(() => {
      throw new CommandFailedError(
        `${shown} is not present in the cluster: "musterctl status" there says why. If it was removed, run "musterctl leave --force" there, and setup again`,
      );
    });
  }
}

export function warn({ terminal }: CommandContext, warnings: readonly string[]): void {
  for (const warning of warnings) terminal.printError(`warning: ${escapeControls(warning)}`);
}

function closingLines({ hosts, first }: Setup, isReachable: boolean): string[] {
  const doubt = 'but visitors may not get through: see the warnings above.';
  if (first.step === 'init')
    return [
      `${isReachable ? 'The cluster is ready.' : `The cluster runs, ${doubt}`} Next: "musterctl new" and "musterctl apply units".`,
    ];
  const replacements = hosts
    .filter(({ replaces }) => replaces !== null)
    .map(
      ({ shown, replaces }) =>
        `${shown} replaces a lost server. Restore the data of its stateful units, and run: musterctl machine forget ${replaces}`,
    );
  return [
    ...replacements,
    isReachable ? 'All hosts are set up.' : `All hosts are members, ${doubt}`,
  ];
}

function changesOf(
  { member, installsMuster, packages, optionalPackages, step }: HostPlan,
  { version }: InstallationFiles,
): string[] {
  const isUpgrade = installsMuster && member !== null;
  const names = [
    ...(installsMuster && !isUpgrade ? [`muster ${version}`] : []),
    ...packages,
    ...optionalPackages,
  ];
  return [
    ...(isUpgrade ? [`upgrade to muster ${version}`] : []),
    ...(names.length > 0 ? [`install ${names.join(', ')}`] : []),
    ...(step === null ? [] : [step]),
  ];
}

function planLines(
  { hosts, first, source, cluster, newPackages, settingChanges, options }: Setup,
  address: string,
): string[] {
  const restores = options.restore !== undefined;
  const rows = hosts.map((host) => {
    const names = changesOf(host, source).map((name) =>
      restores && name === 'init' ? 'restore' : name,
    );
    const changes = names.join('; ') || 'none';
    return [host.shown, host.system, host.role, changes].map(escapeControls);
  });
  const verb = first.pending?.step === 'init' ? 'Finish the' : 'Create a';
  const founding = restores
    ? `Restore a cluster at ${address}. You confirm its backup after the installation:`
    : `${verb} cluster at ${address}, with the firewall and the proxy:`;
  return [
    hosts.some(({ step }) => step === 'init') ? founding : `The cluster of ${first.shown}:`,
    ...formatTable(['HOST', 'SYSTEM', 'ROLE', 'CHANGES'], rows, false),
    ...(cluster.packages.length > 0 && hosts.some(({ member }) => member === null)
      ? [
          `New hosts get ${cluster.packages.join(', ')}, which "musterctl cluster set packages=" changes.`,
        ]
      : []),
    ...(newPackages.length > 0 ? [`Later hosts will get ${newPackages.join(', ')} too.`] : []),
    ...settingChanges.map(({ name, text }) => escapeControls(`Set up ${name}: ${text}`)),
  ];
}
