import { forEachLimited } from '@muster/core/runtime/concurrency';
import { messageOf } from '@muster/core/runtime/errors';
import type { ClusterBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';
import { askServer } from './host-steps.ts';
import type { StepReporter } from './host-steps.ts';
import type { InstallationFiles } from './installation-files.ts';
import type { PlannedHost } from './network.ts';
import { dataMovePackage } from './plan.ts';
import type { HostPlan } from './plan.ts';
import { sendFiles } from './send-files.ts';
import { HostError } from './ssh-host.ts';
import type { Host } from './ssh-host.ts';
import type { MachineAddress } from './ufw.ts';

export interface Installation {
  readonly context: {
    readonly environment: Readonly<Record<string, string | undefined>>;
    readonly terminal: Pick<Terminal, 'isLive' | 'progress' | 'printError'>;
  };
  readonly options: { readonly debianEtcd?: boolean };
  readonly source: Pick<InstallationFiles, 'version' | 'filesFor'>;
  readonly hosts: readonly PlannedHost[];
  readonly step: StepReporter;
}

/** An optional package that could not be installed on a host. */
export interface LeftOutPackage {
  readonly shown: string;
  readonly name: string;
  readonly reason: string;
}

interface InstallOptions {
  readonly version: string;
  /** A Debian mirror to try before the host's own, or ''. */
  readonly mirror: string;
  readonly takesDebianEtcd: boolean;
}

const missingEtcdStatus = 3;
const progressIntervalMs = 5000;
const progressPrefix = 'setup: ';

/**
 * Members come first and one at a time, so that the cluster stays available. New hosts then
 * join a cluster that has their version.
 * @param addresses - where the hosts reach each other, to pass muster's package on
 */
export async function installEverywhere(
  installation: Installation,
  addresses: readonly MachineAddress[] = [],
): Promise<LeftOutPackage[]> {
  const { context, options, source, hosts, step } = installation;
  const mirror = context.environment['DEBIAN_MIRROR'] ?? '';
  const how = { version: source.version, mirror, takesDebianEtcd: options.debianEtcd === true };
  const leftOut: LeftOutPackage[] = [];

  const receivers = hosts.filter(({ installsMuster }) => installsMuster);
  const progress = new TransferProgress(context.terminal);
  await sendFiles(receivers, { source, addresses, step, progress });

  // An upgrade that has failed comes first, so that a second run does not take it to the next host.
  // The leader comes last. Then there is only one election, and the new release wins it.
  const leader = await readLeader(receivers);
  const due = hosts
    .toSorted((a, b) => Number(a.id === leader) - Number(b.id === leader))
    .toSorted((a, b) => Number(b.isUpgrading) - Number(a.isUpgrading))
    .map((plan) => {
      const install = async (): Promise<void> => {
        await installOn(plan.host, plan, how, step);
        leftOut.push(...(await installOptionalOn(plan, step)));
      };
      return { plan, install };
    });

  for (const { plan, install } of due) if (plan.member !== null) await install();

  const failures: string[] = [];
  await forEachLimited(
    due.filter(({ plan }) => plan.member === null),
    8,
    ({ install }) => install().catch((error: unknown) => void failures.push(messageOf(error))),
  );
  if (failures.length > 0) throw new CommandFailedError(failures.join('\n'));

  return leftOut;
}

/** Returns undefined if it is not known. An upgrade may be what repairs the cluster. */
async function readLeader(hosts: readonly PlannedHost[]): Promise<string | undefined> {
  const [first, second] = hosts.filter(({ member }) => member !== null);
  if (first === undefined || second === undefined) return undefined;
  const status = await askServer<ClusterBody>(first.host, 'status').catch(() => null);
  return status?.leader?.machine;
}

/** Names each package that was left out, and then the remedy. */
export function leftOutWarnings(
  leftOut: readonly LeftOutPackage[],
  hosts: readonly Pick<HostPlan, 'shown'>[],
): string[] {
  const lines = leftOut.map(
    ({ shown, name, reason }) => `${shown} lacks ${name}, which cannot be installed: ${reason}`,
  );
  if (lines.length === 0) return [];

  const install = `musterctl setup ${hosts.map(({ shown }) => shown).join(' ')} --install NAME`;
  return [
    ...new Set(lines),
    `whatever needs such a package fails there: install it or its successor with "${install}", and remove an obsolete name from the cluster's list with "musterctl cluster set packages=LIST"`,
  ];
}

async function installOn(
  host: Host,
  { member, installsMuster, packages, system }: HostPlan,
  { version, mirror, takesDebianEtcd }: InstallOptions,
  step: StepReporter,
): Promise<void> {
  const names = [...(installsMuster ? [`muster ${version}`] : []), ...packages];
  if (names.length === 0) return;

  const args = [
    installsMuster ? version : '',
    mirror,
    takesDebianEtcd ? 'debian-etcd' : '',
    ...packages,
  ];
  await withProgress(step(host, `installing ${names.join(', ')}`), (onLine) =>
    host.change(installsMuster && member !== null ? 'upgrade' : 'install', { args, onLine }),
  ).catch((error: unknown) => {
    if (!(error instanceof HostError) || error.status !== missingEtcdStatus) throw error;
    // Other systems have an etcd that muster cannot use.
    const fallback = system.startsWith('Debian 13')
      ? ' --debian-etcd takes that of Debian 13, which has more known security holes.'
      : '';
    throw new CommandFailedError(
      `${host.destination.shown}: no mirror gave the etcd that muster is tested with. Name a mirror of Debian in DEBIAN_MIRROR, or use --package.${fallback}`,
    );
  });
}

async function installOptionalOn(
  { host, shown, optionalPackages: names }: PlannedHost,
  step: StepReporter,
): Promise<LeftOutPackage[]> {
  if (names.length === 0) return [];

  const leftOut: LeftOutPackage[] = [];
  const install = (showProgress: (line: string) => void): Promise<void> => {
    const onLine = (line: string): void => {
      const [, name, reason = ''] = /^left-out=([^:]+):(.*)/.exec(line) ?? [];
      if (name === undefined) showProgress(line);
      else leftOut.push({ shown, name, reason });
    };
    return host.change('install-optional', { args: names, onLine });
  };

  try {
    await withProgress(step(host, `installing ${names.join(', ')}`), install);
    return leftOut;
  } catch (error) {
    // No unit needs rsync, so a host without a mirror can still join or be upgraded.
    if (!(error instanceof HostError) || names.join() !== dataMovePackage) throw error;
    return [{ shown, name: dataMovePackage, reason: 'apt has failed: check its sources' }];
  }
}

/**
 * Runs a step of apt.sh, and shows what it is doing and for how long. apt's own output appears only
 * in the error of a step that fails.
 */
async function withProgress(
  showLine: (line: string) => void,
  run: (onLine: (line: string) => void) => Promise<void>,
): Promise<void> {
  const startedAt = performance.now();
  let activity = 'installing';
  const show = (): void =>
    showLine(`${activity} (${Math.round((performance.now() - startedAt) / 1000)} s)`);
  const timer = setInterval(show, progressIntervalMs);
  try {
    await run((line) => {
      if (!line.startsWith(progressPrefix)) return;
      activity = line.slice(progressPrefix.length);
      show();
    });
  } finally {
    clearInterval(timer);
  }
}
