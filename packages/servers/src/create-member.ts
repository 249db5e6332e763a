import { isDeepStrictEqual } from 'node:util';
import type { ClusterAuthServices } from '@muster/control/common/cluster-access';
import type { ControlContext } from '@muster/control/common/context';
import { isClockTrusted } from '@muster/core/runtime/clock';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { untilAborted } from '@muster/core/runtime/signals';
import { serviceUrl } from '@muster/host/config/membership';
import type { Membership } from '@muster/host/config/membership';
import { currentListenAddress } from '@muster/host/config/own-address';
import type { ComponentContext } from '@muster/host/config/running-config';
import { writeMembership } from '@muster/host/state-files/membership-file';
import { createAutomaticBackups, createFullBackups } from './create-backups.ts';
import type { BackupApiDependencies } from './create-backups.ts';
import type { ServerHealthComponent } from './create-server-health.ts';
import {
  admissionCheckMs,
  EtcdAdmissionKeeper,
  requestEtcdAdmission,
} from './members/etcd-admission.ts';
import type { EtcdAdmissionOptions } from './members/etcd-admission.ts';
import { readEtcdOptions } from './members/etcd-options.ts';
import { createJoinAndRevokeHooks } from './members/machine-hooks.ts';
import type { MemberContext } from './members/member-context.ts';
import { renewCertificatesIfDue } from './members/renew-certificates.ts';
import { RosterWatcher } from './members/server-list-controller.ts';
import { machinesInOutage } from './notices/known-machines.ts';
import { RestoreNoticeService } from './notices/restore-notice-service.ts';
import type { RestoreNoticeOptions } from './notices/restore-notice-service.ts';

const addressEveryMs = 10_000;
const renewalEveryMs = 3_600_000;
/** Caps the retry backoff, because a machine stays locked out until it has new certificates. */
const maxRetryMs = 60_000;

const deniedReason =
  'the cluster has revoked or removed this machine, or was restored from a backup that lacks it; run musterctl join again with a new token, or leave --force';

/** The background loops and API hooks of a machine that `musterctl init` or `join` has set up. */
export interface MembershipComponent {
  readonly apiOptions: Pick<
    ControlContext,
    'access' | 'backups' | 'claimBackupStorage' | 'localStore' | 'machinesInOutage'
  >;
  readonly notices: Pick<RestoreNoticeService, 'begin' | 'objection'>;
  /** Returns the servers' machine ids, as `SchedulerOptions.servers`. Absent with external etcd. */
  readonly servers: (() => readonly string[] | null) | undefined;
  /** Resolves as soon as the signal aborts, because each pass can be interrupted safely. */
  readonly run: (offlineStart: OfflineStart, signal: AbortSignal) => Promise<void>;
  readonly setLeading: (isLeading: boolean) => void;
  /** Does nothing unless this machine has automatic backups. */
  readonly saveBackupBeforeUpgrade: (signal: AbortSignal) => Promise<void>;
  /** Renews the certificates now if they are due, as they may be after the clock was set. */
  readonly checkCertificates: () => void;
}

interface OfflineStart {
  forbid(reason: string): void;
}

type Context = ComponentContext &
  Pick<RestoreNoticeOptions, 'registry' | 'admin' | 'acceptance' | 'knownStore' | 'restart'>;

interface MemberOptions extends Pick<BackupApiDependencies, 'files'> {
  readonly health: ServerHealthComponent;
  /** Makes the API listen with the certificates that are now on disk. */
  readonly reloadApi: () => Promise<unknown>;
  readonly requestReload: () => void;
  readonly firewall: Pick<EtcdAdmissionOptions, 'ownAddresses' | 'isPortClosed' | 'onLockout'>;
}

/**
 * Keeps this machine's list of servers, certificates and address up to date, and runs health
 * checks, backups and restore notices. Returns null if the machine was configured by hand.
 */
export function createMembershipComponent(
  context: Context,
  options: MemberOptions,
): MembershipComponent | null {
  const { running, registry, admin, acceptance, knownStore, restart, clock } = context;
  const { state, runtime, membership } = context.config;
  const { health, files } = options;
  if (membership === undefined) return null;
  const log = context.log.child({ component: 'member' });
  const shared = { registry, admin, membership, state, clock, log };
  const local = { runtime, bootId: running.machine.bootId, knownStore, restart };
  const notices = new RestoreNoticeService({ ...shared, ...local, acceptance, health: health.own });
  let leads = false;
  const isLeading = (): boolean => leads;
  let offlineStart: OfflineStart | null = null;
  const forbidOfflineStart = (reason: string): void => offlineStart?.forbid(reason);
  const onDenied = (): void => {
    if (acceptance.refusal === deniedReason || membership.etcd !== null) return;
    if (notices.refusal !== null) return;
    // A refused machine also gives up leadership.
    acceptance.refuse(deniedReason);
    // Never start this machine's units without etcd, because they have moved to other machines.
    forbidOfflineStart(deniedReason);
    log.error({}, deniedReason);
  };
  const { onServers, renewal, loops } = createMembershipLoops(
    { ...shared, running, onDenied },
    options,
  );
  const roster = new RosterWatcher({ ...shared, onServers, onDenied, isLeading });
  const full = createFullBackups(context, { registry, admin, files }, health.own);
  const offsite = full.createOffsiteLoop?.(registry.units, isLeading);
  const automatic = createAutomaticBackups(context, health.own);
  return {
    apiOptions: {
      access: clusterAccess(context, membership),
      ...full.apiOptions,
      localStore: notices,
      machinesInOutage: () => machinesInOutage(health.watch.last, registry.access, state),
    },
    notices,
    servers: membership.etcd === null ? () => roster.servers : undefined,
    run: (start, signal) => {
      offlineStart = start;
      const noticeLoops = notices.loops({ useServers: onServers, isLeading, forbidOfflineStart });
      const all = [...health.loops, automatic?.loop, offsite, roster, ...loops, ...noticeLoops];
      const runs = all.flatMap((loop) => loop?.run(signal) ?? []);
      return Promise.race([...runs, untilAborted(signal)]);
    },
    setLeading: (isNowLeading) => {
      leads = isNowLeading;
      health.maintainer?.leads(leads);
      roster.kick();
      notices.kick();
    },
    saveBackupBeforeUpgrade: async (signal) => automatic?.backups.saveBeforeUpgrade(signal),
    checkCertificates: () => renewal.kick(),
  };
}

/** Returns what the API needs to check the roles of callers, and to admit and revoke machines. */
function clusterAccess({ registry, admin }: Context, membership: Membership): ClusterAuthServices {
  return {
    role: membership.role,
    registry: registry.access,
    hooks: createJoinAndRevokeHooks(membership, admin, registry.units),
    // `RosterWatcher` keeps `lastRead` up to date.
    listedServers: () => {
      const roster = membership.etcd === null ? admin.roster.lastRead : null;
      return roster?.servers.map(({ machine }) => machine) ?? null;
    },
  };
}

/** Creates the loops that save the list of servers, renew certificates and follow the address. */
function createMembershipLoops(
  context: MemberContext & Pick<Context, 'running'> & Pick<EtcdAdmissionOptions, 'onDenied'>,
  { reloadApi, requestReload, firewall }: MemberOptions,
) {
  const { running, registry, admin, state, onDenied, clock, log } = context;
  let { membership } = context;
  let saved = membership;
  const onServers = async (servers: readonly string[]): Promise<void> => {
    if (isDeepStrictEqual(servers, membership.servers)) return;
    const changed = { ...membership, servers };
    admin.store.reconfigure(await readEtcdOptions(changed, state));
    membership = changed;
    log.info({ servers }, 'the servers have changed');
    // A full disk must not block `RosterWatcher`, so another loop writes the file.
    saving.kick();
  };
  const save = async (): Promise<void> => {
    const current = membership;
    if (current !== saved) await writeMembership(state, current);
    saved = current;
  };
  let hasUnusedCertificates = false;
  const renew = async (): Promise<void> => {
    const servers = membership.servers.map((address) => serviceUrl(address, 'api'));
    const request = { state, membership, servers, access: registry.access, now: clock.now() };
    hasUnusedCertificates ||= await renewCertificatesIfDue({
      ...request,
      isClockTrusted: isClockTrusted(clock),
    });
    if (!hasUnusedCertificates) return;
    admin.store.reconfigure(await readEtcdOptions(membership, state));
    await reloadApi();
    hasUnusedCertificates = false;
    log.info({}, 'the certificates of this machine were renewed');
  };
  const followAddress = async (): Promise<void> => {
    const address = await currentListenAddress(membership);
    const listener = running.config.api.listen.find((each) => each.type === 'tcp');
    if (address !== null && address !== listener?.host) requestReload();
  };
  const repeat = loopFactory(context);
  const saving = repeat(save, renewalEveryMs, 'cannot save the list of servers');
  const renewal = repeat(renew, renewalEveryMs, 'cannot renew the certificates of this machine');
  const address = repeat(
    followAddress,
    addressEveryMs,
    'cannot determine the address of this machine',
  );
  const keeper = new EtcdAdmissionKeeper({
    ...firewall,
    request: (server) => requestEtcdAdmission(state, server),
    servers: () => membership.servers,
    isCutOff: () => registry.contact.unbrokenSince() === null,
    onDenied,
    clock,
    log,
  });
  const admission = repeat(() => keeper.check(), admissionCheckMs, 'cannot ask for access to etcd');
  const loops = [saving, renewal, address, ...(membership.etcd === null ? [admission] : [])];
  return { onServers, renewal, loops };
}

/** Returns a function that makes a loop, which warns of only every 60th failure in a row. */
function loopFactory({ clock, log }: ClockAndLog) {
  return (pass: () => Promise<void>, resyncMs: number, failure: string): ReconcileLoop => {
    const onFailure = (err: unknown, failures: number): void =>
      log[failures % 60 === 1 ? 'warn' : 'debug']({ err }, failure);
    const maxBackoffMs = Math.min(resyncMs, maxRetryMs);
    return new ReconcileLoop({ clock, pass, resyncMs, maxBackoffMs, onFailure });
  };
}
