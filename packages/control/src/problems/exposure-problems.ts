import { isPublicAddress } from '@muster/core/model/firewall';
import { shortList } from '@muster/core/text/first-few';
import type { ProblemFinder } from './finder.ts';

// Only a machine that `init` or `join` has set up reports `addresses`, and can have either feature.

export const findUndecidedFirewall: ProblemFinder = ({ snapshot: { firewall, machines } }) => {
  if (firewall?.isOn !== undefined) return [];
  const exposed = [...machines.values()].filter(({ addresses }) =>
    addresses?.some(isPublicAddress),
  );
  if (exposed.length === 0) return [];
  const addresses = exposed.flatMap((machine) => machine.addresses ?? []).filter(isPublicAddress);
  return {
    title: 'The ports of units may be open to anyone',
    why: `The firewall was never turned on or off, and machines have public addresses: ${shortList(addresses)}`,
    remedy: [
      'Turn it on, which first lists the ports that it closes: musterctl cluster set firewall=on',
      'If they are closed otherwise, say so: musterctl cluster set firewall=off',
    ].join('\n'),
    machines: exposed.map(({ id }) => id),
  };
};

export const findUndecidedEncryption: ProblemFinder = ({ snapshot: { encryption, machines } }) => {
  // A refused `encryption=on` is stored as off, and is no choice of clear text.
  const refusal = encryption?.refusal ?? [];
  if (encryption !== null && refusal.length === 0) return [];
  const exposed = [...machines.values()].filter(
    ({ address, addresses }) =>
      addresses !== undefined && address !== null && isPublicAddress(address),
  );
  if (exposed.length < 2) return [];
  return {
    title: 'Units talk in clear text between public addresses',
    why: refusal.join('\n') || 'Encryption was never turned on or off.',
    remedy: [
      'Install wireguard-tools on each machine, and turn it on: musterctl cluster set encryption=on',
      'If you trust the network between them, or have an external etcd, choose: musterctl cluster set encryption=off',
    ].join('\n'),
    machines: exposed.map(({ id }) => id),
  };
};
