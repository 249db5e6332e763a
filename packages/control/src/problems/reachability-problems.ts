import type { ProblemFinding } from '@muster/core/status/finding';
import { packetSizeHint } from '@muster/core/text/packet-size';
import type { ProblemFinder } from './finder.ts';

/** Finds the machines that keep their lease, although the leader no longer reaches their API. */
export const findUnreachableApis: ProblemFinder = ({ snapshot }) => {
  const { reachability, leader, machines } = snapshot;
  if (reachability === null) return [];
  const silent = reachability.machines.flatMap(({ machine: id, silentSince }) => {
    const { apiUrl = null, awaySince } = machines.get(id) ?? {};
    if (silentSince === undefined || apiUrl === null || awaySince !== null) return [];
    return silentMachine(id, apiUrl, silentSince);
  });
  const { cutOff } = reachability;
  if (cutOff === undefined || cutOff.leader !== leader?.machine) return silent;
  return [cutOffLeader(cutOff.leader, cutOff.since), ...silent];
};

function silentMachine(id: string, apiUrl: string, since: number): ProblemFinding {
  return {
    subject: id,
    title: `The API of ${id} does not answer`,
    impact: 'Its units run on and keep their names, but clients may be unable to reach them.',
    why: `It still reports to etcd, but the leader can no longer connect to ${apiUrl}.`,
    remedy: [
      'Check its firewall and its network, and whether an update has changed them.',
      packetSizeHint,
      `To move its units away meanwhile: musterctl drain ${id}`,
    ].join('\n'),
    machines: [id],
    since,
  };
}

function cutOffLeader(id: string, since: number): ProblemFinding {
  return {
    subject: id,
    title: `The leader, ${id}, cannot connect to the other machines`,
    impact: 'Units run on, but a canary of OS updates cannot pass.',
    why: 'They still report to etcd, but it no longer reaches the API of any other machine.',
    remedy: `Check the network of ${id}, and any firewall rule that all machines share.\n${packetSizeHint}`,
    machines: [id],
    since,
  };
}
