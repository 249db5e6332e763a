import { tunnelPackages, tunnelPort } from '@muster/core/model/encryption';
import { isPublicAddress } from '@muster/core/model/firewall';
import { messageOf } from '@muster/core/runtime/errors';
import { askServer, readSettings, turnOnEncryption } from './host-steps.ts';
import { installEverywhere } from './install-packages.ts';
import type { Installation } from './install-packages.ts';
import { machinesAt } from './network.ts';
import type { Network } from './network.ts';
import { assertNoneSoaks, intactMembershipOf, refuse } from './plan.ts';
import type { SetupWishes } from './plan.ts';
import { probeHost } from './probe.ts';
import type { WantedSettings } from './settings-options.ts';
import type { Host } from './ssh-host.ts';

type Plan = Network & {
  readonly options: { readonly settings: WantedSettings; readonly restore?: string | undefined };
};

type TunnelInstallation = Installation &
  Pick<Network, 'cluster'> & { readonly options: Pick<SetupWishes, 'force'> };

/**
 * Whether setup encrypts unasked, if the first server gets this address. A single host waits until
 * it grows, because its test of the tunnel would prove nothing about the hosts that join later.
 */
export function encryptsByDefault(plan: Plan, address: string): boolean {
  const { first, cluster, options } = plan;
  if (options.settings.encrypts !== undefined || cluster.isEncryptionTurnedOff) return false;
  if (options.restore !== undefined || intactMembershipOf(first)?.etcd) return false;
  const isExposed = isPublicAddress(address) && machinesAt(plan, address).length > 1;
  return isExposed && (first.step === 'init' || growsInClearText(plan));
}

/**
 * Whether hosts join a single one, or the tunnel failed when they did. A larger cluster has traffic
 * that a tunnel could break, so its operator decides, and `status` asks for that.
 */
function growsInClearText({ hosts, cluster }: Plan): boolean {
  // setup can install WireGuard only on the hosts that are named.
  const namesAll = cluster.present.every(({ id }) => hosts.some((host) => host.id === id));
  const retries =
    cluster.isEncryptionRefused === true && !hosts.some((host) => host.installsMuster);
  const joins = cluster.present.length <= 1 && hosts.some(({ step }) => step === 'join');
  // `isEncrypted` is absent if the cluster could not be read.
  return cluster.isEncrypted === false && namesAll && (joins || retries);
}

/** Describes the default in the plan, for the addresses that the first server may get. */
export function defaultEncryptionLines(plan: Plan, addresses: readonly string[]): string[] {
  const exposed = addresses.filter((address) => encryptsByDefault(plan, address));
  if (exposed.length === 0) return [];
  const reason =
    exposed.length === addresses.length
      ? 'because the addresses are public'
      : `if the cluster is at ${exposed.join(' or ')}`;
  return [
    `Set up encryption, ${reason}: install WireGuard, and use UDP port ${tunnelPort}. --no-encryption leaves this out.`,
  ];
}

/**
 * Installs WireGuard, lets `join` add the hosts, and turns encryption on. The packages come first,
 * so that a failure to install them leaves the hosts to a second run.
 * @throws {CommandFailedError} with the way to do without encryption
 */
export async function joinEncrypted(
  setup: TunnelInstallation & Pick<Network, 'first'>,
  join: () => Promise<void>,
): Promise<void> {
  const { first, step } = setup;
  const fail = async (error: unknown): Promise<never> =>
    refuse(
      [messageOf(error)],
      (await readSettings(first.host)).isEncrypted
        ? `encryption is on, but does not work: correct this, or run "musterctl cluster set encryption=off" on ${first.shown}, and then run setup again`
        : 'encryption could not be turned on: correct this and run setup again, or add --no-encryption for clear text between the machines',
    );
  await installTunnelPackages(setup).catch(fail);
  await join();
  await turnOnEncryption(first.host, step(first.host, 'turning on encryption')).catch(fail);
}

/** Stores `--no-encryption` as the cluster's choice. A cluster that encrypts goes on doing so. */
export async function declineEncryption(server: Host): Promise<void> {
  const { isEncrypted, isEncryptionTurnedOff } = await readSettings(server);
  if (!isEncrypted && !isEncryptionTurnedOff)
    await askServer(server, 'cluster', 'set', 'encryption=off');
}

async function installTunnelPackages(installation: TunnelInstallation): Promise<void> {
  const wanted = { version: installation.source.version, packages: tunnelPackages };
  const hosts = await Promise.all(
    installation.hosts.map(async (plan) => {
      const { missing } = await probeHost(plan.host, wanted);
      return { ...plan, installsMuster: false, packages: missing, optionalPackages: [] };
    }),
  );
  if (installation.options.force !== true) assertNoneSoaks(hosts, installation.cluster);
  await installEverywhere({ ...installation, hosts });
}
