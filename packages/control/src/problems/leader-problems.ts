import { lostTermKeptMs } from '@muster/core/model/cluster';
import { shortList } from '@muster/core/text/first-few';
import type { ProblemFinder } from './finder.ts';

/** An outage of etcd or of the network explains one or two lost terms. */
const frequentLosses = 3;

export const slowMachineRemedy =
  'Unless etcd or the network was down, the likely cause is too little CPU, and otherwise a slow disk. Add CPU, or limit busy units with CPUQuota=. To tolerate longer pauses, raise machine.ttl on all machines.';

export const findUnstableLeader: ProblemFinder = ({ snapshot: { lostTerms } }) => {
  if (lostTerms.size < frequentLosses) return [];
  const machines = [...new Set(lostTerms.values().map(({ machine }) => machine))].sort();
  return {
    title: 'The leader keeps changing',
    why: `${lostTerms.size} times in ${lostTermKeptMs / 60_000} minutes, the leader could not renew its lease in time, on ${shortList(machines)}. Each change delays deploys and failovers.`,
    remedy: slowMachineRemedy,
    machines,
  };
};
