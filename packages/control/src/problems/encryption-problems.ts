import { isEncrypting } from '@muster/core/model/encryption';
import { whyNoTunnelPeer, tunnelFailureOf } from '@muster/core/status/tunnel-status';
import { shortList } from '@muster/core/text/first-few';
import type { ProblemFinder } from './finder.ts';

export const findFailingTunnels: ProblemFinder = ({ snapshot }) => {
  const { encryption, machines } = snapshot;
  // A failed probe before the switch harms no traffic, and ends in a refusal.
  if (encryption?.stage === 'accept') return [];
  const needsPeers = encryption !== null && isEncrypting(encryption);
  const failures = [...machines.values()].flatMap((machine) => {
    const isSettled = needsPeers && machine.tunnel?.hasProbed;
    const why =
      (isSettled && whyNoTunnelPeer(snapshot, machine)) || tunnelFailureOf(snapshot, machine);
    return why === null ? [] : { id: machine.id, why };
  });
  if (failures.length === 0) return [];
  const ids = failures.map(({ id }) => id);
  const reasons = failures.slice(0, 10).map(({ why }) => why);
  return {
    title: `Units on ${shortList(ids)} may be cut off from other machines`,
    why: ['The encrypted tunnel does not work.', ...reasons].join('\n'),
    remedy: [
      'Correct this, and the tunnel recovers by itself. A machine behind NAT cannot use it.',
      'Otherwise, turn it off, which sends all traffic between machines in clear text: musterctl cluster set encryption=off',
    ].join('\n'),
    machines: ids,
  };
};
