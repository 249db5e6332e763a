import { Scheduler } from '@muster/scheduler/leader/scheduler';
import type { DaemonContext } from './daemon-context.ts';
import { createLeaderLoops } from './leader-loops.ts';
import type { LeaderServices } from './leader-loops.ts';

/**
 * Returns the TTL of the leader's lease, after which a dead leader is replaced. It grows with the
 * machines' TTL, which says how long a pause the cluster tolerates. It stays shorter than that, so
 * that the next leader is in place when the units of the dead one have to move.
 */
function leaderTtlSeconds(machineTtlSeconds: number): number {
  return Math.min(Math.max(3, Math.floor(machineTtlSeconds / 3)), 10);
}

/** Creates the scheduler. While it leads, it also runs the loops of `createLeaderLoops`. */
export function createScheduler(
  context: DaemonContext,
  services: LeaderServices,
  stopSignal: AbortSignal,
): Scheduler {
  const { config, running, registry, metrics, status, clock, log } = context;
  const ttlSeconds = leaderTtlSeconds(config.machine.ttlSeconds);
  let placesAll = false;
  const loops = createLeaderLoops(context, { ...services, placesAll: () => placesAll }, stopSignal);

  return new Scheduler({
    campaign: registry.campaign({
      machine: running.machine.id,
      // A reload may change the URL, and the leader publishes the current one.
      get apiUrl() {
        return running.machine.apiUrl;
      },
      ttlSeconds,
      // A machine's lease ends at the earliest 2 s before its TTL after a power cut, so the
      // extended lease delays no failover.
      extendedTtlSeconds: Math.min(2 * ttlSeconds, config.machine.ttlSeconds - 2),
    }),
    openView: () => registry.units.cluster(),
    contact: registry.contact,
    leases: registry.leases,
    members: registry.members,
    copyTraffic: services.api.copyTraffic,
    probeApi: services.api.probeApi,
    servers: services.member?.servers,
    clock,
    log: log.child({ component: 'scheduler' }),
    machineTtlMs: config.machine.ttlSeconds * 1000,
    compactMs: config.etcd.compactMs,
    whileLeading: loops.run,
    observer: {
      ...metrics.scheduler,
      planned: (counts) => {
        metrics.scheduler.planned(counts);
        placesAll = counts.unplaced + counts.absent === 0;
      },
      passed: (pass) => {
        metrics.scheduler.passed(pass);
        if (pass.isFailed) placesAll = false;
      },
      leads: (isLeading) => {
        placesAll = false;
        metrics.scheduler.leads(isLeading);
        loops.setLeading(isLeading);
        status.isLeading = isLeading;
        status.changed();
      },
    },
  });
}
