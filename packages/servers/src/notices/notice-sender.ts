import type { Clock, Holder } from '@muster/core';
import { isRevoked } from '@muster/core';
import { isSameStore } from '@muster/core/recovery';
import type { Notice, NoticeOutcome, Stray } from '@muster/core/recovery';
import { forEachAddress, maxCalls } from './ask-machines.ts';
import type { MachineAnswer } from './ask-machines.ts';
import { saysTheSame } from './follow-notices.ts';
import type { OpenNotice } from './notice-files.ts';

/** One round of calls. */
interface Round {
  readonly notice: OpenNotice;
  /** The machines that are not back. null: this server does not lead, so it only looks. */
  readonly absent: readonly string[] | null;
  /** The addresses of the machines that are back, and of this one. */
  readonly back: ReadonlySet<string>;
  readonly holders: ReadonlyMap<string, Holder>;
}

interface NoticeCalls {
  readonly ask: (address: string) => Promise<MachineAnswer | 'older' | null>;
  readonly send: (address: string, notice: OpenNotice) => Promise<NoticeOutcome | null>;
}

interface Target {
  askedAt: number;
  isSilent: boolean;
  /** It works with this store without being present, as a machine without an agent does. */
  isSettled: boolean;
  stray: (Stray & { readonly seenAt: number }) | null;
}

const settledMs = 300_000;
/** One lost call must not end a cause, because `accept` would get through meanwhile. */
const strayLastsMs = 25_000;
/** An address that others have named is asked for this long after the last sign of life. */
const hintLastsMs = 3_600_000;
const maxHints = 4096;
const maxStrays = 20;

/**
 * Sends the notice to the machines that are not back, and finds those that cannot follow it. A
 * finding is always a machine's own answer, so a notice that is sent again raises none.
 */
export class NoticeSender {
  readonly #clock: Clock;
  readonly #targets = new Map<string, Target>();
  /** When each address was last named by another machine, or has answered. */
  readonly #hints = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Adds addresses that may have another cluster, or a machine that is newer than the backup. */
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

  /** `two-clusters` comes first. */
  strays(): Stray[] {
    const since = this.#clock.monotonic() - strayLastsMs;
    const rank = ({ reason }: Stray): number => (reason === 'two-clusters' ? 0 : 1);
    return [...this.#targets.values()]
      .flatMap(({ stray }) => (stray !== null && stray.seenAt > since ? [stray] : []))
      .map(({ reason, address }) => ({ reason, address }))
      .sort((a, b) => rank(a) - rank(b) || a.address.localeCompare(b.address))
      .slice(0, maxStrays);
  }

  /** @returns whether the next round should come soon */
  async run(round: Round, calls: NoticeCalls): Promise<boolean> {
    let isUrgent = false;
    await forEachAddress(this.#due(round), async (address) => {
      const answer = await calls.ask(address);
      const now = this.#clock.monotonic();
      const before = this.#targets.get(address)?.stray ?? null;
      const target = { askedAt: now, isSilent: answer === null, isSettled: false, stray: before };
      this.#targets.set(address, target);
      if (answer === null) return;
      const reason = answer === 'older' ? answer : strayReason(answer, round);
      target.stray = reason && { reason, address, seenAt: now };
      if (answer === 'older') return;
      target.isSettled = answer.isStoreWorking && isSameStore(answer.restore, round.notice.restore);
      if (target.isSettled) return void this.#hints.delete(address);
      if (this.#hints.has(address)) this.hint([address]);
      if (this.hint(hintsIn(answer, round))) isUrgent = true;
      if (round.absent === null || hasNotice(answer, round.notice)) return;
      if ((await calls.send(address, round.notice)) === 'unsure') isUrgent = true;
    });
    return isUrgent;
  }

  /** Silent addresses take turns, so that a round costs the same however many there are. */
  #due({ absent, back }: Round): string[] {
    const now = this.#clock.monotonic();
    for (const [address, at] of this.#hints) {
      if (now - at > hintLastsMs || back.has(address)) this.#hints.delete(address);
    }
    const all = new Set([...(absent ?? []), ...this.#hints.keys()].filter((a) => !back.has(a)));
    for (const address of this.#targets.keys())
      if (!all.has(address)) this.#targets.delete(address);
    const lively: string[] = [];
    const silent: [string, number][] = [];
    for (const address of all) {
      const target = this.#targets.get(address);
      if (target?.isSilent === true) silent.push([address, target.askedAt]);
      else if (target?.isSettled !== true || now - target.askedAt > settledMs) lively.push(address);
    }
    silent.sort(([, a], [, b]) => a - b);
    return [...lively, ...silent.slice(0, maxCalls).map(([address]) => address)];
  }
}

/** Says why a machine that answers is no part of this store and will not become one. Pure. */
function strayReason(
  answer: MachineAnswer,
  { notice, holders }: { readonly notice: Notice; readonly holders: Round['holders'] },
): Stray['reason'] | null {
  const holder = holders.get(answer.machine) ?? null;
  const isOut = isRevoked(holder, answer.generation);
  // An old server that was forgotten may still run units. A revoked worker has no say.
  if (isOut && answer.role === 'worker') return null;
  // A machine names no servers only to a caller that its store has revoked, so that is another store.
  if (answer.cluster === null && answer.servers.length === 0) return 'two-clusters';
  if (answer.cluster !== notice.cluster) return null;
  if (!isSameStore(answer.restore, notice.restore)) {
    if (answer.isStoreWorking) return 'two-clusters';
    if (isOut || notice.restore === null) return null;
    if (answer.revision >= notice.restore.firstRevision) return 'ahead';
  }
  const isNewer = holder === null || answer.generation > holder.generation;
  return isNewer && notice.restore !== null ? 'unknown' : null;
}

function hintsIn(answer: MachineAnswer, { holders, back }: Round): string[] {
  if (isRevoked(holders.get(answer.machine) ?? null, answer.generation)) return [];
  // A machine that was out at the time of the backup may have joined again since.
  const isOut = (id: string): boolean => !holders.has(id) || holders.get(id)?.revoked !== undefined;
  const newer = answer.machines.filter(({ id }) => isOut(id)).map(({ address }) => address);
  const servers = [...answer.servers, ...(answer.notice?.servers ?? [])];
  return [...servers, ...newer].filter((address) => !back.has(address));
}

/** A machine that has the notice, but other servers, got it too early or was interrupted. */
function hasNotice(answer: MachineAnswer, notice: OpenNotice): boolean {
  const { notice: own, role, restore, servers } = answer;
  if (own === null || !saysTheSame(own, notice)) return false;
  const hasSteppedDown = role === 'server' && !isSameStore(restore, notice.restore);
  return hasSteppedDown || servers.some((address) => notice.servers.includes(address));
}
