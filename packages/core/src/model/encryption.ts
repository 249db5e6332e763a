import type { Origin, Revision } from './unit.ts';

/**
 * Machines in neighbouring stages can talk to each other, so the cluster moves one stage at a time.
 * - `accept`: a machine accepts packets from the tunnel, and still sends in clear text.
 * - `send`: it sends through the tunnel, and still accepts clear text.
 * - `require`: it drops clear text to and from its peers.
 */
export const tunnelStages = ['off', 'accept', 'send', 'require'] as const;
export type TunnelStage = (typeof tunnelStages)[number];

/** WireGuard listens on this UDP port, and probes come from the TCP port with the same number. */
export const tunnelPort = 7453;
/** These Debian packages have the programs that the tunnel needs. */
export const tunnelPackages = ['iproute2', 'nftables', 'wireguard-tools'];

export interface TunnelPeer {
  readonly machine: string;
  readonly address: string;
  readonly publicKey: string;
  /** The revision at which the machine has reported this address and key. */
  readonly since: Revision;
}

/** Stored under `encryption`. The API writes the choice, and the leader the stage and the peers. */
export interface EncryptionSettings {
  readonly isOn: boolean;
  /** etcd's revision when `isOn` was chosen. A restore raises the revision, so this orders choices. */
  readonly chosenAt: Revision;
  readonly stage: TunnelStage;
  /** Absent machines stay in this list, because they may still run units. */
  readonly peers: readonly TunnelPeer[];
  /** The reasons for which the leader has taken back the last `encryption=on`. */
  readonly refusal?: readonly string[] | undefined;
  readonly origin: Origin;
  readonly modRevision: Revision;
}

/** The part of a machine's record that describes its tunnel. */
export interface TunnelReport {
  /** The mod revision of the settings that the machine has applied, or has failed to apply. */
  readonly revision: Revision;
  readonly publicKey?: string | undefined;
  readonly problem?: string | undefined;
  /** The `chosenAt` of these settings, if they make the machine encrypt. */
  readonly encryptsSince?: Revision | undefined;
  /** The machine has probed all peers of these settings. */
  readonly hasProbed?: true | undefined;
  /** The machine has to encrypt, but its tunnel fails or reaches none of its peers. */
  readonly isCutOff?: true | undefined;
  /** The ids of the first few peers that do not answer through the tunnel. */
  readonly unreachable: readonly string[];
}

type Choice = Pick<EncryptionSettings, 'isOn' | 'stage' | 'chosenAt'>;

/** Whether the probes have passed. From then on, only `encryption=off` brings clear text back. */
export function isEncrypting({ isOn, stage }: Choice): boolean {
  return isOn && (stage === 'send' || stage === 'require');
}

/** Whether the settings are from before a machine began to encrypt, like those of an old backup. */
export function predatesEncryption(settings: Choice | null, encryptsSince: Revision): boolean {
  if (settings === null || settings.chosenAt < encryptsSince) return true;
  return settings.chosenAt === encryptsSince && !isEncrypting(settings);
}
