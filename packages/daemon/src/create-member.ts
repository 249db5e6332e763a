import { isDeepStrictEqual } from 'node:util';
import type { OfflineStart } from '@muster/agent';
import type { ClusterAccess } from '@muster/api';
import { ReconcileLoop, untilAborted } from '@muster/core';
import type { Config } from '@muster/host';
import { memberAddress, urlOf, writeMembership } from '@muster/host';
import type { EtcdAdmin, Registry } from '@muster/registry';
import type { Admission, MachineNotices } from '@muster/servers';
import { machineHooks, readEtcdOptions, renewIfDue, RosterLoop } from '@muster/servers';
import { backupLoops } from './create-backups.ts';
import type { HealthPart } from './create-health.ts';
import type { DaemonApi } from './daemon-api.ts';
import type { DaemonParts } from './daemon-parts.ts';
import type { RunningConfig } from './reload/reload.ts';

const addressEveryMs = 10_000;
const renewalEveryMs = 3_600_000;
/** A machine whose certificates are not valid yet is locked out until the next attempt. */
const maxRetryMs = 60_000;

/** The part of musterd that runs only on a machine that `musterctl init` or `join` has set up. */
export interface MemberPart {
  readonly run: (offlineStart: OfflineStart, signal: AbortSignal) => Promise<void>;
  readonly leads: (isLeading: boolean) => void;
  /** See `SchedulerOptions.servers`. */
  readonly servers: (() => readonly string[] | null) | undefined;
  /** Renews the certificates now if they are due, as they may be after the clock was set. */
  readonly checkCertificates: () => void;
}

interface MemberOptions {
  readonly registry: Registry;
  readonly admin: EtcdAdmin;
  readonly running: RunningConfig;
  readonly api: DaemonApi;
  readonly admission: Admission;
  readonly health: HealthPart;
  readonly notices: MachineNotices | null;
}

/** Returns the option by which the API knows roles and lets machines join. */
export function memberAccess(
  { membership }: Config,
  registry: Registry,
  admin: EtcdAdmin,
): { access?: ClusterAccess } {
  if (membership === undefined) return {};
  const hooks = machineHooks(membership, admin, registry.units);
  // The loop that follows the list of servers keeps the last read up to date.
  const listedServers = (): readonly string[] | null => {
    const roster = membership.etcd === null ? admin.roster.lastRead : null;
    return roster?.servers.map(({ machine }) => machine) ?? null;
  };
  return { access: { role: membership.role, registry: registry.access, hooks, listedServers } };
}

/** Keeps the machine's servers, certificates and address up to date. null: it is no member. */
export function createMember(
  parts: DaemonParts,
  { registry, admin, running, api, admission, health, notices }: MemberOptions,
): MemberPart | null {
  const { clock, reloads } = parts;
  const { state, membership: initial } = parts.config;
  if (initial === undefined) return null;
  const log = parts.log.child({ component: 'member' });
  let membership = initial;
  let saved = initial;
  let isLeading = false;
  const reconnect = async (): Promise<void> =>
    admin.store.reconfigure(await readEtcdOptions(membership, state));
  const onServers = async (servers: readonly string[]): Promise<void> => {
    if (isDeepStrictEqual(servers, membership.servers)) return;
    const changed = { ...membership, servers };
    admin.store.reconfigure(await readEtcdOptions(changed, state));
    membership = changed;
    log.info({ servers }, 'the servers have changed');
    // A full disk must not hold up the roster, so another loop writes the file.
    saving.kick();
  };
  const save = async (): Promise<void> => {
    const current = membership;
    if (current !== saved) await writeMembership(state, current);
    saved = current;
  };
  let hasUnusedCertificates = false;
  const renew = async (): Promise<void> => {
    const servers = membership.servers.map((address) => urlOf(address, 'api'));
    const { access } = registry;
    hasUnusedCertificates ||= await renewIfDue({
      state,
      membership,
      servers,
      access,
      now: clock.now(),
    });
    if (!hasUnusedCertificates) return;
    await reconnect();
    await api.listen(running.config.api, running.machine.address);
    hasUnusedCertificates = false;
    log.info({}, 'the certificates of this machine were renewed');
  };
  const followAddress = async (): Promise<void> => {
    const address = await memberAddress(membership);
    const listener = running.config.api.listen.find((each) => each.type === 'tcp');
    if (address !== null && address !== listener?.host) reloads.request();
  };
  const repeat = (pass: () => Promise<void>, resyncMs: number, failure: string): ReconcileLoop => {
    const onFailure = (err: unknown, failures: number): void =>
      log[failures % 60 === 1 ? 'warn' : 'debug']({ err }, failure);
    const maxBackoffMs = Math.min(resyncMs, maxRetryMs);
    return new ReconcileLoop({ clock, pass, resyncMs, maxBackoffMs, onFailure });
  };
  const saving = repeat(save, renewalEveryMs, 'cannot save the list of servers');
  const renewal = repeat(renew, renewalEveryMs, 'cannot renew the certificates of this machine');
  let offlineStart: OfflineStart | null = null;
  const onDenied = (): void => {
    const reason =
      'the cluster has revoked or forgotten this machine, or was restored from a backup that lacks it; run musterctl join again with a new token, or leave --force';
    if (admission.refusal === reason || membership.etcd !== null || notices?.refusal != null)
      return;
    // This also makes it give up the lead.
    admission.refuse(reason);
    // Its units have gone to other machines.
    offlineStart?.forbid(reason);
    log.error({}, reason);
  };
  const roster = new RosterLoop({
    membership,
    state,
    admin,
    registry,
    clock,
    log,
    onServers,
    onDenied,
    isLeading: () => isLeading,
  });
  const loops = [
    ...health.loops,
    ...backupLoops(parts, { health: health.own, registry, admin, admission, running }),
    roster,
    saving,
    renewal,
    repeat(followAddress, addressEveryMs, 'cannot determine the address of this machine'),
  ];
  return {
    // Each pass can be cut short, so a stop does not wait for one.
    run: (start, signal) => {
      offlineStart = start;
      const forbidOfflineStart = (reason: string): void => start.forbid(reason);
      const hooks = { useServers: onServers, isLeading: () => isLeading, forbidOfflineStart };
      const all = [...loops, ...(notices?.loops(hooks) ?? [])];
      return Promise.race([...all.map((loop) => loop.run(signal)), untilAborted(signal)]);
    },
    servers: membership.etcd === null ? () => roster.servers : undefined,
    checkCertificates: () => renewal.kick(),
    leads: (now) => {
      isLeading = now;
      health.maintainer?.leads(now);
      roster.kick();
      notices?.kick();
    },
  };
}
