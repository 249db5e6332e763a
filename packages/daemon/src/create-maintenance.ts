import { isOwnAddress, systemctl, urlOf } from '@muster/host';
import type { EtcdAdmin, Registry } from '@muster/registry';
import type { Admission, OwnHealth, ServerWatch } from '@muster/servers';
import { etcdService, installedEtcd, LocalEtcd, Maintainer } from '@muster/servers';
import type { DaemonParts } from './daemon-parts.ts';

interface MaintenanceOptions {
  readonly machine: string;
  readonly address: string;
  readonly own: OwnHealth;
  readonly watch: ServerWatch;
  readonly registry: Registry;
  readonly admin: EtcdAdmin;
  readonly admission: Admission;
}

/** Returns the loop by which a server maintains its member of etcd. */
export function createMaintainer(
  { config: { state }, clock, log }: DaemonParts,
  { machine, address, own, watch, registry, admin, admission }: MaintenanceOptions,
): Maintainer {
  return new Maintainer({
    machine,
    state,
    endpoint: urlOf(address, 'etcd'),
    admin,
    view: () => registry.units.cluster(),
    clock,
    log: log.child({ component: 'maintenance' }),
    report: (due) => own.report({ due }),
    survey: () => watch.look(),
    isOwnMember: async () => admission.refusal === null && (await isOwnAddress(address)),
    quotaBytes: () => new LocalEtcd(state).runningQuotaBytes(),
    installed: installedEtcd,
    // With this job mode, the restart does not replace a stop that is queued.
    tryRestart: () => systemctl('try-restart', '--job-mode=fail', etcdService),
    returnMs: 60_000,
    settleMs: 5000,
    patienceMs: 60_000,
    pauseMs: { busy: 2000, idle: 10_000 },
  });
}
