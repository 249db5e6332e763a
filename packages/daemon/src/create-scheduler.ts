import type { Registry } from '@muster/registry';
import { Scheduler } from '@muster/scheduler';
import type { Metrics } from '@muster/telemetry';
import { createCertificates } from './create-certificates.ts';
import type { MemberPart } from './create-member.ts';
import type { NotifyPart } from './create-notify.ts';
import type { DaemonParts } from './daemon-parts.ts';
import type { RunningConfig } from './reload/reload.ts';

interface SchedulerParts {
  readonly running: RunningConfig;
  readonly registry: Registry;
  readonly member: MemberPart | null;
  readonly notify: NotifyPart;
  readonly metrics: Metrics;
  readonly daemonStatus: { isLeading: boolean; readonly changed: () => void };
}

/**
 * After a leader has died, another machine can lead when this time has passed. A cluster that allows
 * its machines longer pauses allows the leader longer ones too. The lease is shorter than that of the
 * machines, so that the next leader is in place when the units of the dead one have to move.
 */
function leaderTtlSeconds(machineTtlSeconds: number): number {
  return Math.min(Math.max(3, Math.floor(machineTtlSeconds / 3)), 10);
}

/** Creates the scheduler, with the other work that only the leader does. */
export function createScheduler(
  { config, clock, log }: DaemonParts,
  { running, registry, member, notify, metrics, daemonStatus }: SchedulerParts,
  stopSignal: AbortSignal,
): Scheduler {
  const keepCertificates = createCertificates({ clock, log }, stopSignal);
  let placesAll = false;
  return new Scheduler({
    campaign: registry.campaign({
      machine: running.machine.id,
      // A reload may change the URL, and the leader publishes the current one.
      get apiUrl() {
        return running.machine.apiUrl;
      },
      ttlSeconds: leaderTtlSeconds(config.machine.ttlSeconds),
    }),
    openView: () => registry.units.cluster(),
    contact: registry.contact,
    leases: registry.leases,
    members: registry.members,
    servers: member?.servers,
    clock,
    log: log.child({ component: 'scheduler' }),
    machineTtlMs: config.machine.ttlSeconds * 1000,
    compactMs: config.etcd.compactMs,
    whileLeading: async (access, signal) => {
      const leading = { ...access, placesAll: () => placesAll };
      await Promise.all([keepCertificates(access, signal), notify.whileLeading(leading, signal)]);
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
        member?.leads(isLeading);
        daemonStatus.isLeading = isLeading;
        daemonStatus.changed();
      },
    },
  });
}
