import type { Evidence, Finding } from './finding.ts';
import { planTurn } from './plan-turn.ts';

const nouns = { restart: 'restart', defragment: 'defragmentation' } as const;

/** Finds etcd maintenance that is stuck until an operator intervenes. */
export function waitingMaintenance({ snapshot, survey }: Evidence): Finding[] {
  if (survey === undefined) return [];
  const { servers } = survey;
  const plan = planTurn({ snapshot, servers, leaving: new Map() }, false);
  return servers.flatMap(({ machine, name, health }): Finding[] => {
    if (machine === null) return [];
    const about = { subject: machine, machines: [machine] };
    if (plan.type === 'failed' && plan.machine === machine) {
      const title = `The ${nouns[plan.work]} of etcd on ${name} has failed, so no other server is maintained`;
      const remedy = `See "journalctl -u muster-etcd" there. Then "musterctl servers maintain" tries again.`;
      return [{ ...about, title, why: plan.why, remedy }];
    }
    if (plan.type === 'blocked' && snapshot.serverTurn?.machine === machine) {
      const title = `The ${nouns[plan.work]} of etcd on ${name} waits, so no other server is maintained or rebooted`;
      return [{ ...about, title, why: plan.why }];
    }
    if (health?.due === undefined) return [];
    const title = `The ${nouns[health.due.work]} of etcd on ${name} waits`;
    if (health.due.problem !== undefined) return [{ ...about, title, why: health.due.problem }];
    if (plan.type !== 'unconfirmed' || plan.machine !== machine) return [];
    const remedy = `Run "musterctl servers maintain" when that does no harm, or give the cluster three servers.`;
    return [{ ...about, title, why: plan.why, remedy }];
  });
}
