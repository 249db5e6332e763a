import type { IdentityView } from '@muster/core/interfaces/access';
import type { Machine } from '@muster/core/model/machine';
import type { RestoreNotice } from '@muster/core/recovery/notice';
import { isRestorePending } from '@muster/core/recovery/restore';
import type { Restore } from '@muster/core/recovery/restore';
import { tlsPaths } from '@muster/host/config/membership';
import { readApiTls } from '@muster/host/config/tls-files';
import type { LocalServerHealth } from '../health/local-server-health.ts';
import type { MemberContext } from '../members/member-context.ts';
import { etcdEndpointAddresses } from '../members/plan-members.ts';
import { fetchEtcdReport, sendRestoreNotice } from './ask-machines.ts';
import { lastKnownAddresses } from './known-machines.ts';
import type { MachineAddress, MachineAddressFile } from './known-machines.ts';
import type { VerifiedNotice } from './notice-files.ts';
import type { RestoreNoticeSender } from './notice-sender.ts';
import { OldCaNoticeSender } from './old-ca-notices.ts';
import { signRestoreNotice } from './signed-notice.ts';

interface RoundOptions extends MemberContext {
  readonly machines: MachineAddressFile;
  readonly sender: RestoreNoticeSender;
  readonly isLeading: () => boolean;
  /** Stores the notice on this server, so that it can pass it on to other machines. */
  readonly keep: (notice: VerifiedNotice) => Promise<unknown>;
  readonly health: Pick<LocalServerHealth, 'report'>;
}

const callTimeoutMs = 4000;
/** How often a follower reads the presence records to learn the workers' current addresses. */
const readMachinesEveryMs = 300_000;
const joinLastsMs = 60_000;

/** Every 10 s while etcd works, a server saves the machines' addresses and sends its notice. */
export class RestoreNoticeLoop {
  readonly #options: RoundOptions;
  readonly #oldCaSender: OldCaNoticeSender;
  #readAt = Number.NEGATIVE_INFINITY;

  constructor(options: RoundOptions) {
    this.#options = options;
    this.#oldCaSender = new OldCaNoticeSender(options.state);
  }

  /** @returns whether the next round should come soon */
  async run(signal: AbortSignal): Promise<boolean> {
    const { state, membership, registry, admin, sender, machines, keep, health } = this.#options;
    const isLeading = this.#options.isLeading();
    const view = await registry.access.follow();
    const { restore, isAnnounced, revision } = await admin.notices.grounds();
    const old = oldMachines(restore, view);
    await this.#oldCaSender.send(old, view.holders(), { limitMs: callTimeoutMs, signal });
    const before = [...old, ...(await machines.load())];
    const present = await this.#present(isLeading, this.#awaitsAddress(view, before));
    const known = lastKnownAddresses(view.holders().values(), present, before);
    const isJoining = this.#awaitsAddress(view, known);
    // A full disk must not block the notices. The next round tries to save the addresses again.
    await machines.save(known).catch(() => undefined);
    const hasNews = restore !== null || isAnnounced;
    if (!hasNews && !sender.hasHints) {
      health.report({ strays: undefined });
      return isJoining;
    }
    const notice = await createRestoreNotice(this.#options, { restore, revision });
    if (hasNews) await keep(notice).catch(() => undefined);
    const backIds = new Set(present.filter((m) => m.awaySince === null).map(({ id }) => id));
    backIds.add(membership.machine);
    const isBack = ({ id }: { readonly id: string }): boolean => backIds.has(id);
    const all = [...old, ...known];
    const absent = hasNews ? all.filter((each) => !isBack(each)).map((each) => each.address) : [];
    const back = new Set([...notice.servers.filter(() => !isLeading), membership.address ?? '']);
    if (isLeading) for (const { address } of known.filter(isBack)) back.add(address);
    const tls = await readApiTls(tlsPaths(state, 'api'));
    const options = { tls, limitMs: callTimeoutMs, signal };
    const isUrgent = await sender.run(
      { notice, absent: isLeading ? absent : null, back, holders: view.holders() },
      {
        ask: (address) => fetchEtcdReport(address, options),
        send: (address, { signed }) => sendRestoreNotice(address, signed, options),
      },
    );
    const strays = sender.unrestoredMachines();
    health.report({ strays: strays.length === 0 ? undefined : strays });
    return isUrgent || isJoining;
  }

  /** Whether a worker has just joined and has not yet published its address. */
  #awaitsAddress(view: IdentityView, known: readonly MachineAddress[]): boolean {
    const ids = new Set(known.map(({ id }) => id));
    const now = this.#options.clock.now();
    return [...view.holders().values()].some(
      ({ name, role, revoked, origin }) =>
        role === 'worker' &&
        revoked === undefined &&
        !ids.has(name) &&
        Math.abs(now - (origin.at ?? 0)) < joinLastsMs,
    );
  }

  /** Returns the present machines. A follower reads them rarely, and otherwise returns none. */
  async #present(isLeading: boolean, isDue: boolean): Promise<readonly Machine[]> {
    const { registry, admin, clock } = this.#options;
    if (isLeading) return [...(await registry.units.cluster()).snapshot().machines.values()];
    if (!isDue && clock.monotonic() - this.#readAt < readMachinesEveryMs) return [];
    const machines = await admin.notices.machines();
    this.#readAt = clock.monotonic();
    return machines;
  }
}

/** Signs a notice that lists the current servers. The caller must have read `revision` before. */
export async function createRestoreNotice(
  { registry, admin, clock }: Pick<RoundOptions, 'registry' | 'admin' | 'clock'>,
  { restore, revision }: { readonly restore: Restore | null; readonly revision: number },
): Promise<VerifiedNotice> {
  const servers = etcdEndpointAddresses((await admin.roster.read()).servers).toSorted();
  // This read also checks that the store is still the trusted one.
  const authorities = await registry.access.authorities();
  const known = await registry.identity.known();
  if (authorities === null || known === null) throw new Error('etcd has no authorities');
  const notice: RestoreNotice = {
    cluster: known.clusterId,
    restore: restore && {
      id: restore.id,
      firstRevision: restore.firstRevision,
      server: restore.server,
      isForced: restore.isForced,
    },
    isHeld: isRestorePending(restore),
    servers,
    revision,
    at: clock.now(),
  };
  return { ...notice, signed: signRestoreNotice(notice, authorities.api.key) };
}

/**
 * Lists the machines from before the restore. Forgotten servers count, as they may still boot. So
 * do workers that the restore itself has revoked, as they may have become servers since the backup.
 */
export function oldMachines(restore: Restore | null, view: IdentityView): MachineAddress[] {
  return (restore?.machines ?? []).flatMap(({ id, role, address }) => {
    const isCarried = restore?.revocations?.carried.includes(id) === true;
    const isForgotten = !isCarried && view.holders().get(id)?.revoked !== undefined;
    return address === null || (isForgotten && role === 'worker') ? [] : [{ id, address }];
  });
}
