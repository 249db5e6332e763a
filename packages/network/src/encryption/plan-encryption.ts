import { isDeepStrictEqual } from 'node:util';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { predatesEncryption } from '@muster/core/model/encryption';
import type { EncryptionSettings, TunnelPeer } from '@muster/core/model/encryption';
import {
  machinesBehindEncryption,
  tunnelFailures,
  whyNoTunnelPeer,
} from '@muster/core/status/tunnel-status';
import { isWellFormedPeer } from './tunnel-host.ts';

type Settings = Omit<EncryptionSettings, 'modRevision'>;

export interface EncryptionFacts {
  readonly encryption: EncryptionSettings;
  readonly machines: ClusterSnapshot['machines'];
  /** The claims whose machines have shown their certificate at the claimed address. */
  readonly verified: readonly TunnelPeer[];
  readonly hasLeft: (machine: string) => boolean;
  /** The current stage has lasted so long that the leader waits for no machine any more. */
  readonly isOverdue: boolean;
}

const maxReasons = 10;

/** Returns the keys and addresses that machines report, and that the list of peers lacks. */
export function newPeerClaims({
  encryption,
  machines,
}: Pick<EncryptionFacts, 'encryption' | 'machines'>): TunnelPeer[] {
  const listed = new Map(encryption.peers.map((peer) => [peer.machine, peer]));
  return [...machines.values()]
    .map(({ id, address, tunnel, modRevision }) => ({
      machine: id,
      address: address ?? '',
      publicKey: tunnel?.publicKey ?? '',
      since: modRevision,
    }))
    .filter(({ machine, address, publicKey }) => {
      const peer = listed.get(machine);
      return peer?.address !== address || peer.publicKey !== publicKey;
    })
    .filter(isWellFormedPeer);
}

/** Returns the next settings, or null if they stay. A stage ends only with an unchanged list of peers. */
export function planEncryption(facts: EncryptionFacts): Settings | null {
  const { encryption, isOverdue } = facts;
  const { isOn, stage } = encryption;
  if (stage === 'off') return null;
  const haveAllFollowed = isOverdue || machinesBehindEncryption(facts).length === 0;
  if (!isOn && stage === 'require') return { ...encryption, stage: 'send' };
  if (!isOn && haveAllFollowed)
    return stage === 'send' ? { ...encryption, stage: 'accept' } : turnedOff(encryption);
  const peers = planPeers(facts);
  if (!isDeepStrictEqual(peers, encryption.peers)) return { ...encryption, peers };
  if (!haveAllFollowed || stage === 'require') return null;
  if (stage === 'accept') return judgeProbes(facts);
  const hasFailed = facts.machines.values().some(({ tunnel }) => tunnel?.problem);
  return hasFailed && !isOverdue ? null : { ...encryption, stage: 'require' };
}

function turnedOff(encryption: Settings): Settings {
  return { ...encryption, isOn: false, stage: 'off', peers: [] };
}

/** WireGuard needs each key and each address to be unique. An address goes to whoever answers there. */
function planPeers({ encryption, verified, hasLeft }: EncryptionFacts): TunnelPeer[] {
  let peers = encryption.peers.filter(({ machine }) => !hasLeft(machine));
  for (const claim of verified.filter(({ machine }) => !hasLeft(machine))) {
    const others = peers.filter(
      ({ machine, address }) => machine !== claim.machine && address !== claim.address,
    );
    if (others.every(({ publicKey }) => publicKey !== claim.publicKey)) peers = [...others, claim];
  }
  return peers;
}

/** Traffic enters the tunnel only after each machine has reached each other one through it. */
function judgeProbes(facts: EncryptionFacts): Settings | null {
  const { encryption, machines, isOverdue } = facts;
  const refuse = (reasons: readonly string[]): Settings => ({
    ...turnedOff(encryption),
    refusal: reasons.slice(0, maxReasons),
  });
  const unfinished = [...machines.values()].flatMap((machine) => {
    const { hostname, tunnel } = machine;
    if (tunnel?.revision !== encryption.modRevision)
      return `${hostname}: its musterd does not react`;
    const hasPassed = tunnel.hasProbed && tunnel.unreachable.length === 0;
    const reason = hasPassed ? [] : `${hostname} has not reached all other machines`;
    return whyNoTunnelPeer(facts, machine) ?? reason;
  });
  const absent = encryption.peers
    .filter(({ machine }) => !machines.has(machine))
    .map(({ address }) => `the machine at ${address} is down`);
  const reasons = [...absent, ...unfinished];
  if (reasons.length === 0) return { ...encryption, stage: 'send' };
  // A machine that is no peer yet fails its probes for that reason alone.
  const unadmitted = [...machines.values()].flatMap((each) => whyNoTunnelPeer(facts, each) ?? []);
  if (unadmitted.length > 0) return isOverdue ? refuse(unadmitted) : null;
  const failures = tunnelFailures(facts);
  if (failures.length > 0) return refuse(failures);
  return isOverdue ? refuse(reasons) : null;
}

/**
 * Returns settings that turn encryption on again, if a restore has brought back older ones than a
 * machine follows. A choice from after the restore always stands.
 */
export function resumeAfterRestore(
  cluster: Pick<ClusterSnapshot, 'encryption' | 'machines'> & {
    readonly restore: { readonly firstRevision: number; readonly at: number } | null;
  },
): Settings | null {
  const { encryption, machines, restore } = cluster;
  if (restore === null) return null;
  for (const { hostname, tunnel } of machines.values()) {
    const chosenAt = tunnel?.encryptsSince ?? Infinity;
    if (chosenAt >= restore.firstRevision || !predatesEncryption(encryption, chosenAt)) continue;
    const origin = { by: `musterd@${hostname}`, at: restore.at };
    return { isOn: true, chosenAt, stage: 'require', peers: encryption?.peers ?? [], origin };
  }
  return null;
}
