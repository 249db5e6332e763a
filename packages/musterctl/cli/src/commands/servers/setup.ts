import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { policySettings } from '@muster/core/model/cluster-settings';
import { tunnelPackages } from '@muster/core/model/encryption';
import { messageOf } from '@muster/core/runtime/errors';
import { exitStatus, ExitStatusError, UsageError } from '@muster/cli-base/args/errors';
import { addTrialOptions, trialRequestOf } from '@muster/cli-base/args/trial-options';
import type { TrialOptions } from '@muster/cli-base/args/trial-options';
import { readResticEnv } from '@muster/setup/read-restic-env';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { parseSshDestination } from '@muster/cli-base/connection/ssh-arguments';
import type { SshDestination } from '@muster/cli-base/connection/ssh-arguments';
import { yesOption } from '@muster/cli-base/output/confirm';
import { givenPackage, ownPackage } from '@muster/setup/installation-files';
import { restoreCluster } from '@muster/setup/restore-cluster';
import { setUpHosts } from '@muster/setup/set-up-hosts';
import type { SetupOptions } from '@muster/setup/set-up-hosts';
import { readWantedSettings, setupSettingFlags } from '@muster/setup/settings-options';
import type { SetupSettingFlags } from '@muster/setup/settings-options';
import { HostError, SshHost } from '@muster/setup/ssh-host';
import { parseClusterName } from '../access/login.ts';

type Options = Omit<SetupOptions, 'install' | 'settings'> &
  SetupSettingFlags &
  TrialOptions & {
    readonly install?: string[];
    readonly package?: string;
  };

export function defineSetupVerb(verb: Command, context: CommandContext): void {
  verb
    .description('make a cluster of hosts over ssh, add hosts to it, or upgrade them')
    .argument('<host...>', '[USER@]HOST[:PORT], as root or with sudo', addHost)
    .option(
      '--install <packages>',
      'Debian packages for all hosts, separated by commas',
      addPackages,
    )
    .addOption(
      new Option(
        '--role <role>',
        'the role of hosts that join (default: servers until there are three)',
      ).choices(['server', 'worker']),
    )
    .option('--name <name>', 'the name of the cluster on this computer', parseClusterName)
    .option('--address <ip>', "the first host's address in a new cluster")
    .option('--package <file>', "install this .deb of muster, not this musterctl's version")
    .option('--debian-etcd', 'on Debian 13, take its older etcd if no mirror has the pinned one')
    .option('--ufw', 'add the rules that hosts with ufw need, without asking')
    .option('--force', 'also take a host whose HAProxy is too old, or that soaks an OS update');
  const settings = setupSettingFlags();
  const restore = new Option(
    '--restore <file>',
    'bring back the cluster and its data from the storage that this restic.env names',
  ).conflicts(settings.map((option) => option.attributeName()));
  for (const option of [...settings, restore]) verb.addOption(option);
  addTrialOptions(verb);
  verb.addOption(yesOption());
  verb.action((destinations: SshDestination[]) => runSetup(verb, context, destinations));
}

async function runSetup(
  verb: Command,
  context: CommandContext,
  destinations: readonly SshDestination[],
): Promise<void> {
  for (const option of ['endpoint', 'tunnel', 'cluster']) {
    if (verb.getOptionValueSourceWithGlobals(option) !== 'cli') continue;
    throw new UsageError(
      `setup reaches its hosts with ssh and your ssh_config, so it takes no --${option}`,
    );
  }
  const { tunnel: _tunnel, ...options } = verb.optsWithGlobals<Options>();
  const settings = await readWantedSettings(options);
  const trial = trialRequestOf(options);
  const storage = options.restore === undefined ? null : await readResticEnv(options.restore);
  if (trial !== null && storage === null) throw new UsageError('--trial needs --restore');
  const needed = [
    ...((storage ?? settings.backup)?.packages ?? []),
    ...(settings.encrypts ? tunnelPackages : []),
  ];
  const install = [...new Set([...(options.install ?? []), ...needed])];
  const scratch = mkdtempSync(join(tmpdir(), 'muster-'));
  const socket = (i: number) => (process.platform === 'win32' ? null : join(scratch, `${i}`));
  const hosts = destinations.map((each, i) => new SshHost(each, options, socket(i)));
  if (process.platform === 'win32')
    context.terminal.printError(
      'On Windows, ssh logs in again for each step, so use a key in ssh-agent.',
    );
  try {
    const own =
      options.package === undefined && ownPackage(scratch, (line) => context.terminal.print(line));
    const first = await connectAll(context, hosts);
    const source = own || (await givenPackage(options.package ?? '', first));
    const wishes = { ...options, install, settings };
    if (storage === null) await setUpHosts(context, hosts, source, wishes);
    else await restoreCluster(context, hosts, source, { ...wishes, storage, trial });
  } finally {
    context.terminal.progress(null);
    for (const host of hosts) host.close();
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Connects to one host after the other, because ssh may ask questions. Returns the first. */
async function connectAll(
  { terminal }: CommandContext,
  hosts: readonly SshHost[],
): Promise<SshHost> {
  const failures: HostError[] = [];
  for (const host of hosts) {
    terminal.printError(`Connecting to ${host.destination.shown}`);
    try {
      await host.connect();
      await host.read('check-root');
    } catch (error) {
      if (!(error instanceof HostError)) throw error;
      failures.push(error);
    }
  }
  if (failures.length === 0 && hosts[0] !== undefined) return hosts[0];
  const isUnreachable = failures.some(({ status }) => status === 255);
  const message = ['nothing was changed', ...failures.map(messageOf)].join('\n  ');
  throw new ExitStatusError(isUnreachable ? exitStatus.unreachable : exitStatus.failed, message);
}

/** ssh puts the names into the shell commands of a user's ssh_config, such as `ProxyCommand`. */
function addHost(text: string, before: readonly SshDestination[] = []): SshDestination[] {
  if (before.some(({ shown }) => shown === text)) return [...before];
  const destination = parseSshDestination(text);
  if ([destination.host, destination.user ?? 'root'].every((name) => /^[\w:][\w.:-]*$/.test(name)))
    return [...before, destination];
  throw new InvalidArgumentError('It must be [user@]host[:port].');
}

function addPackages(text: string, before: readonly string[] = []): string[] {
  const names = text.split(/[, ]+/);
  const { pattern } = policySettings.packages.itemSyntax;
  if (names.every((name) => name.match(pattern))) return [...before, ...names];
  throw new InvalidArgumentError('It must be names of Debian packages, such as nodejs,podman.');
}
