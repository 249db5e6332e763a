import { tunnelPackages, tunnelPort } from '@muster/core/model/encryption';
import { isPublicAddress } from '@muster/core/model/firewall';
import { messageOf } from '@muster/core/runtime/errors';
import { readSettings, turnOnEncryption } from './host-steps.ts';
import { installEverywhere } from './install-packages.ts';
import type { Installation } from './install-packages.ts';
import { machinesAt } from './network.ts';
import type { Network } from './network.ts';
import { refuse } from './plan.ts';
import { probeHost } from './probe.ts';
import type { WantedSettings } from './settings-options.ts';

type Plan = Network & {
  readonly options: { readonly settings: WantedSettings; readonly restore?: string | undefined };
};

/**
 * Whether setup encrypts unasked, if the first server gets this address. A single host is left out,
 * because its test of the tunnel would prove nothing about the hosts that join later.
 */
export function encryptsByDefault(plan: Plan, address: string): boolean {
  const { first, cluster, options } = plan;
  const isNewCluster = first.step === 'init' && options.restore === undefined;
  const hasChosen = options.settings.encrypts !== undefined || cluster.isEncryptionTurnedOff;
  return (
    isNewCluster && !hasChosen && isPublicAddress(address) && machinesAt(plan, address).length > 1
  );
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
 * Installs WireGuard and turns encryption on. The user has not asked for that, so a failure that
 * leaves the traffic as it was is no error.
 * @returns a warning with the reason, or null if the traffic is encrypted
 */
export async function tryEncryption(
  setup: Installation & Pick<Network, 'first'>,
): Promise<string | null> {
  const { first, step } = setup;
  try {
    await installTunnelPackages(setup);
    await turnOnEncryption(first.host, step(first.host, 'turning on encryption'));
    return null;
  } catch (error) {
    if ((await readSettings(first.host)).isEncrypted)
      refuse(
        [messageOf(error)],
        `encryption is on, but does not work: correct this, or run "musterctl cluster set encryption=off" on ${first.shown}, and then run setup again`,
      );
    return `encryption could not be turned on: ${messageOf(error)}`;
  }
}

async function installTunnelPackages(installation: Installation): Promise<void> {
  const wanted = { version: installation.source.version, packages: tunnelPackages };
  const hosts = await Promise.all(
    installation.hosts.map(async (plan) => {
      const { missing } = await probeHost(plan.host, wanted);
      return { ...plan, installsMuster: false, packages: missing, optionalPackages: [] };
    }),
  );
  await installEverywhere({ ...installation, hosts });
}
