import { isRevoked } from '@muster/core/model/access';
import type { Identity } from '@muster/core/model/access';
import { isSameRestore } from '@muster/core/recovery/notice';
import type { RestoreNotice, RestoreNoticeOutcome } from '@muster/core/recovery/notice';
import type { UnrestoredMachine } from '@muster/core/recovery/server-health';
import type { Clock } from '@muster/core/runtime/clock';
import { forEachLimited } from '@muster/core/runtime/concurrency';
import { maxConcurrentCalls } from './ask-machines.ts';
import type { VerifiedEtcdReport } from './ask-machines.ts';
import { isEquivalentNotice } from './follow-notices.ts';
import type { VerifiedNotice } from './notice-files.ts';

/** The input of one round, in which a server polls other machines and sends them the notice. */
interface Round {
  readonly notice: VerifiedNotice;
  /** The addresses of absent machines. Null on a follower, which polls but sends no notices. */
  readonly absent: readonly string[] | null;
  /** The addresses that need no poll: this machine's, and those of machines that have returned. */
  readonly back: ReadonlySet<string>;
  readonly holders: ReadonlyMap<string, Identity>;
}

interface NoticeCalls {
  readonly ask: (address: string) => Promise<VerifiedEtcdReport | null>;
  readonly send: (address: string, notice: VerifiedNotice) => Promise<RestoreNoticeOutcome | null>;
}

interface Target {
  askedAt: number;
  isSilent: boolean;
  /** The machine uses this store although it has no presence, as one without an agent does. */
  isSettled: boolean;
  unrestored: (UnrestoredMachine & { readonly seenAt: number }) | null;
}

const settledMs = 300_000;
/**
 * How long an unrestored machine is remembered. It outlasts a failed poll, so that `accept` stays
 * blocked.
 */
const unrestoredTtlMs = 25_000;
/** How long an address that other machines have reported is polled after its last sign of life. */
const hintTtlMs = 3_600_000;
const maxHints = 4096;
const maxUnrestoredMachines = 20;

/**
 * Sends the restore notice to absent machines, and finds those that cannot follow it. An unrestored
 * machine is always detected from the machine's own response, so a replayed notice creates none.
 */
export class RestoreNoticeSender {
  readonly #clock: Clock;
  readonly #targets = new Map<string, Target>();
  /** Maps addresses learned from other machines to when they last responded or were reported. */
  readonly #hints = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Adds addresses to poll, of a second cluster or of new machines. True if any was unknown. */
  hint(addresses: readonly string[]): boolean {
    const before = this.#hints.size;
    for (const address of addresses) {
      if (this.#hints.size >= maxHints && !this.#hints.has(address)) break;
      this.#hints.set(address, this.#clock.monotonic());
    }
    return this.#hints.size > before;
  }

  get hasHints(): boolean {
    return this.#hints.size > 0;
  }

  /** Returns the machines recently found unable to follow the restore, `two-clusters` first. */
  unrestoredMachines(): UnrestoredMachine[] {
    const since = this.#clock.monotonic() - unrestoredTtlMs;
    const rank = ({ reason }: UnrestoredMachine): number => (reason === 'two-clusters' ? 0 : 1);
    return [...this.#targets.values()]
      .flatMap(({ unrestored }) =>
        unrestored !== null && unrestored.seenAt > since ? [unrestored] : [],
      )
      .map(({ reason, address }) => ({ reason, address }))
      .sort((a, b) => rank(a) - rank(b) || a.address.localeCompare(b.address))
      .slice(0, maxUnrestoredMachines);
  }

  /** @returns whether the next round should come soon */
  async run(round: Round, calls: NoticeCalls): Promise<boolean> {
    let isUrgent = false;
    await forEachLimited(this.#due(round), maxConcurrentCalls, async (address) => {
      const answer = await calls.ask(address);
      const now = this.#clock.monotonic();
      const before = this.#targets.get(address)?.unrestored ?? null;
      const target = {
        askedAt: now,
        isSilent: answer === null,
        isSettled: false,
        unrestored: before,
      };
      this.#targets.set(address, target);
      if (answer === null) return;
      const reason = unrestoredReason(answer, round);
      target.unrestored = reason && { reason, address, seenAt: now };
      target.isSettled =
        answer.isStoreWorking && isSameRestore(answer.restore, round.notice.restore);
      if (target.isSettled) return void this.#hints.delete(address);
      if (this.#hints.has(address)) this.hint([address]);
      if (this.hint(hintsIn(answer, round))) isUrgent = true;
      if (round.absent === null || hasNotice(answer, round.notice)) return;
      if ((await calls.send(address, round.notice)) === 'unsure') isUrgent = true;
    });
    return isUrgent;
  }

  /** Picks the addresses to poll. Unresponsive ones go round-robin, which bounds a round's cost. */
  #due({ absent, back }: Round): string[] {
    const now = this.#clock.monotonic();
    for (const [address, at] of this.#hints) {
      if (now - at > hintTtlMs || back.has(address)) this.#hints.delete(address);
    }
    const all = new Set([...(absent ?? []), ...this.#hints.keys()].filter((a) => !back.has(a)));
    for (const address of this.#targets.keys())
      if (!all.has(address)) this.#targets.delete(address);
    const responsive: string[] = [];
    const silent: [string, number][] = [];
    for (const address of all) {
      const target = this.#targets.get(address);
      if (target?.isSilent === true) silent.push([address, target.askedAt]);
      else if (target?.isSettled !== true || now - target.askedAt > settledMs)
        responsive.push(address);
    }
    silent.sort(([, a], [, b]) => a - b);
    return [...responsive, ...silent.slice(0, maxConcurrentCalls).map(([address]) => address)];
  }
}

/** Returns why a responding machine does not use this store and cannot follow it, or null. */
function unrestoredReason(
  answer: VerifiedEtcdReport,
  { notice, holders }: { readonly notice: RestoreNotice; readonly holders: Round['holders'] },
): UnrestoredMachine['reason'] | null {
  const holder = holders.get(answer.machine) ?? null;
  const isOut = isRevoked(holder, answer.generation);
  // Ignore a revoked worker. A revoked server still matters, because it may run units.
  if (isOut && answer.role === 'worker') return null;
  // An empty report means that the machine considers us revoked, so it must use another store.
  if (answer.cluster === null && answer.servers.length === 0) return 'two-clusters';
  if (answer.cluster !== notice.cluster) return null;
  if (!isSameRestore(answer.restore, notice.restore)) {
    if (answer.isStoreWorking) return 'two-clusters';
    if (isOut || notice.restore === null) return null;
    if (answer.revision >= notice.restore.firstRevision) return 'ahead';
  }
  const isNewer = holder === null || answer.generation > holder.generation;
  return isNewer && notice.restore !== null ? 'unknown' : null;
}

function hintsIn(answer: VerifiedEtcdReport, { holders, back }: Round): string[] {
  if (isRevoked(holders.get(answer.machine) ?? null, answer.generation)) return [];
  // A machine that was revoked or unknown at the time of the backup may have joined since.
  const isOut = (id: string): boolean => !holders.has(id) || holders.get(id)?.revoked !== undefined;
  const newer = answer.machines.filter(({ id }) => isOut(id)).map(({ address }) => address);
  const servers = [...answer.servers, ...(answer.notice?.servers ?? [])];
  return [...servers, ...newer].filter((address) => !back.has(address));
}

/** Whether the machine has applied the notice. If it has other servers, it needs it once more. */
function hasNotice(answer: VerifiedEtcdReport, notice: VerifiedNotice): boolean {
  const { notice: own, role, restore, servers } = answer;
  if (own === null || !isEquivalentNotice(own, notice)) return false;
  const hasSteppedDown = role === 'server' && !isSameRestore(restore, notice.restore);
  return hasSteppedDown || servers.some((address) => notice.servers.includes(address));
}
