import { createCertificateController } from '@muster/ingress';
import { leadEncryption } from '@muster/network';
import { Scheduler } from '@muster/scheduler';
import type { ApiComponents } from './create-api.ts';
import type { DaemonApi } from './daemon-api.ts';
import type { DaemonContext } from './daemon-context.ts';

/**
 * Returns the TTL of the leader's lease, after which a dead leader is replaced. It grows with the
 * machines' TTL, which says how long a pause the cluster tolerates. It stays shorter than that, so
 * that the next leader is in place when the units of the dead one have to move.
 */
function leaderTtlSeconds(machineTtlSeconds: number): number {
  return Math.min(Math.max(3, Math.floor(machineTtlSeconds / 3)), 10);
}

/** Creates the scheduler. While it leads, it also handles certificates, encryption, alerts and undos. */
export function createScheduler(
  context: DaemonContext,
  { member, alerts, api }: Pick<ApiComponents, 'member' | 'alerts'> & { readonly api: DaemonApi },
  stopSignal: AbortSignal,
): Scheduler {
  const { config, running, registry, metrics, status, clock, log } = context;
  const certificates = createCertificateController(context, stopSignal);
  const ttlSeconds = leaderTtlSeconds(config.machine.ttlSeconds);
  let placesAll = false;
  return new Scheduler({
    campaign: registry.campaign({
      machine: running.machine.id,
      // A reload may change the URL, and the leader publishes the current one.
      get apiUrl() {
        return running.machine.apiUrl;
      },
      ttlSeconds,
      // A machine's lease ends at the earliest 2 s before its TTL after a power cut.
      extendedTtlSeconds: Math.min(2 * ttlSeconds, config.machine.ttlSeconds - 2),
    }),
    openView: () => registry.units.cluster(),
    contact: registry.contact,
    leases: registry.leases,
    members: registry.members,
    copyTraffic: api.copyTraffic,
    servers: member?.servers,
    clock,
    log: log.child({ component: 'scheduler' }),
    machineTtlMs: config.machine.ttlSeconds * 1000,
    compactMs: config.etcd.compactMs,
    whileLeading: async (access, signal) => {
      const leading = { ...access, placesAll: () => placesAll };
      await Promise.all([
        certificates.run(access, signal),
        leadEncryption(context, access.view, signal),
        alerts.whileLeading(leading, signal),
        api.server.whileLeading(access.view, signal),
      ]);
    },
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
        member?.setLeading(isLeading);
        status.isLeading = isLeading;
        status.changed();
      },
    },
  });
}
