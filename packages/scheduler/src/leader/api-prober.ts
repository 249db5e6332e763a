// A machine's lease proves only that it can connect to etcd. Whether others can connect to it is
// another matter, which a firewall or an update can change. So the leader probes the API of each
// other machine, and keeps the results in the record `reachability`. The problem `api-unreachable`
// and the verdict on the canary of a package update follow from that record.
//
// A machine is in one of four states:
//
// - Never reached: it has no entry. It may be behind NAT, so its failed probes mean nothing. Its
//   first answer makes it reachable.
// - Reachable: it has an entry without `silentSince`, and is expected to answer. It is probed at
//   the routine interval.
// - Doubted: it is reachable, but its last probe has failed. It is due in each round, until it
//   answers or the failures amount to a `confirmation`. Only the leader's memory has this state,
//   except that a canary's entry gets `isSuspect`, so that its soak cannot end meanwhile.
// - Silent: its entry has `silentSince`. It is probed at the routine interval again, and one answer
//   makes it reachable.
//
// The leader itself is cut off in a round in which it asks several reachable machines, and no
// machine at all answers. It then doubts all of them, and stores `cutOff` after a `confirmation`.
//
// These must always hold:
//
// - A fault of the leader is not blamed on the others, or it would fail a healthy canary. A round
//   in which the leader is cut off therefore clears the failures of the machines that it has asked.
//   To tell the two cases apart, a round without an answer also asks witnesses that are not due.
//   With only one reachable machine there is no witness, and its failures count against it.
// - A probe counts only for the boot in which it began. A reboot clears the failures, and a machine
//   that is absent or away is not probed, so that a restart does not look like a closed port.
// - A silence outlasts a reboot and a change of the leader, because neither opens a port. Without
//   an answer it ends only if the machine leads, has no API, or is absent for `forgetMs`. A new
//   leader counts failures from zero, which can delay a verdict but never hastens one.
// - The record is written only when it changes, and holds no time of the last probe, so that a
//   healthy cluster causes no writes. During the hold after a restore, nothing is probed or written.
import { isDeepStrictEqual } from 'node:util';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Machine } from '@muster/core/model/machine';
import type { Reachability, ReachedMachine } from '@muster/core/model/reachability';
import { isRestorePending } from '@muster/core/recovery/restore';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { isProbedCanary } from '../reboots/canary-api.ts';
import type { TermContext } from './scheduler-options.ts';

/** The pause between two rounds. A canary and a machine that has just failed are in each one. */
const roundMs = 5_000;
/** The routine interval, at which a machine is probed while nothing is in doubt, is at least this. */
const minRoutineIntervalMs = 30_000;
/** In a large cluster, this keeps the leader at two probes a second. */
const routineIntervalMsPerMachine = 500;
const maxPerRound = 64;
/** A silence is confirmed by this many failed probes in a row, over at least this time. */
const confirmation = { probes: 3, ms: 30_000 };
/** If no probe of a round succeeds, this many further machines show whose fault that is. */
const maxWitnesses = 3;
/** A machine that has been absent for this long is removed from the record. */
const forgetMs = 24 * 3_600_000;

/** Failed probes in a row. `since` is in boot-clock ms. */
interface Misses {
  readonly count: number;
  readonly since: number;
}

/** The state of this leader's probes of one machine, until that machine reboots. */
interface Watch {
  readonly bootId: string;
  /** When the last probe began, in boot-clock ms. Null before the first. */
  probedAt: number | null;
  misses: Misses | null;
}

/** If more machines are due than a round takes, the lowest number goes first. */
const priorities = { canary: 0, neverProbed: 1, other: 2 };

interface QueuedProbe {
  readonly id: string;
  readonly watch: Watch;
  readonly priority: number;
  /** In boot-clock ms. It orders the probes of the same priority. */
  readonly dueAt: number;
}

type Context = Pick<TermContext, 'leadership' | 'probeApi' | 'signal' | 'clock' | 'log'> & {
  readonly view: Pick<TermContext['view'], 'snapshot'>;
};

/**
 * Connects to the API of the other machines, and keeps the `reachability` record, for one term of a
 * leader. A new leader takes over the record, and only counts failed probes from zero.
 */
export class ApiProber {
  readonly #context: Context;
  #watches: ReadonlyMap<string, Watch> = new Map();
  #absentSince: ReadonlyMap<string, number> = new Map();
  /** The rounds in which several machines were asked, and none has answered. */
  #ownMisses: Misses | null = null;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Runs until the term ends. Never rejects. */
  async run(): Promise<void> {
    const { probeApi, signal, clock, log } = this.#context;
    if (probeApi === undefined) return;
    await runPeriodically({ clock, everyMs: roundMs, signal }, async () => {
      await this.#round().catch((err: unknown) => log.debug({ err }, 'cannot probe the machines'));
    });
  }

  async #round(): Promise<void> {
    const { view, leadership, signal } = this.#context;
    const before = view.snapshot();
    if (isRestorePending(before.restore)) return;
    const answers = await this.#probeDue(before);
    if (signal.aborted) return;
    const snapshot = view.snapshot();
    // A machine may have been stopped or rebooted during its probe.
    this.#updateWatches(snapshot);
    for (const id of answers.keys())
      if (this.#watches.get(id)?.bootId !== before.machines.get(id)?.bootId) answers.delete(id);
    this.#count(snapshot, answers);
    const { machines = [], cutOff, modRevision = 0 } = snapshot.reachability ?? {};
    const next = { machines: this.#entries(snapshot, answers), cutOff: this.#cutOff(snapshot) };
    const isSame = isDeepStrictEqual(next, { machines, cutOff });
    if (!isSame) await leadership.writeReachability({ ...next, modRevision });
  }

  #updateWatches({ machines, leader }: ClusterSnapshot): void {
    const isProbed = ({ id, apiUrl, awaySince }: Machine): boolean =>
      id !== leader?.machine && apiUrl !== null && awaySince === null;
    const watches = [...machines.values()].filter(isProbed).map(({ id, bootId }) => {
      const known = this.#watches.get(id);
      const fresh = { bootId, probedAt: null, misses: null };
      return [id, known?.bootId === bootId ? known : fresh] as const;
    });
    this.#watches = new Map(watches);
  }

  async #probeDue(snapshot: ClusterSnapshot): Promise<Map<string, boolean>> {
    const { probeApi, clock, signal } = this.#context;
    this.#updateWatches(snapshot);
    const expected = expectedToAnswer(snapshot);
    const queue = this.#queue(snapshot, expected);
    const answers = new Map<string, boolean>();
    const probe = async ({ id, watch }: QueuedProbe): Promise<void> => {
      watch.probedAt = clock.monotonic();
      const url = snapshot.machines.get(id)?.apiUrl ?? '';
      answers.set(id, (await probeApi?.(url, signal)) === true);
    };
    const due = queue.filter(({ dueAt }) => dueAt <= clock.monotonic());
    await Promise.all(due.slice(0, maxPerRound).map(probe));
    if ([...answers.values()].includes(true) || !due.some(({ id }) => expected.has(id)))
      return answers;
    const witnesses = queue.filter(({ id }) => expected.has(id) && !answers.has(id));
    await Promise.all(witnesses.slice(0, maxWitnesses).map(probe));
    return answers;
  }

  /** Returns the next probe of each watched machine, the most urgent first. */
  #queue(snapshot: ClusterSnapshot, expected: ReadonlySet<string>): QueuedProbe[] {
    const now = this.#context.clock.monotonic();
    const routineMs = Math.max(
      minRoutineIntervalMs,
      this.#watches.size * routineIntervalMsPerMachine,
    );
    const probes = [...this.#watches].map(([id, watch]): QueuedProbe => {
      const { probedAt, misses } = watch;
      if (isProbedCanary(snapshot, id))
        return { id, watch, priority: priorities.canary, dueAt: now };
      if (probedAt === null) return { id, watch, priority: priorities.neverProbed, dueAt: now };
      const isDoubted = expected.has(id) && (misses !== null || this.#ownMisses !== null);
      const dueAt = isDoubted ? probedAt : probedAt + routineMs;
      return { id, watch, priority: priorities.other, dueAt };
    });
    return probes.sort((a, b) => a.priority - b.priority || a.dueAt - b.dueAt);
  }

  /** Counts each failed probe against its machine, or against the leader if all have failed. */
  #count(snapshot: ClusterSnapshot, answers: ReadonlyMap<string, boolean>): void {
    const now = this.#context.clock.monotonic();
    const oneMore = (misses: Misses | null): Misses => ({
      count: (misses?.count ?? 0) + 1,
      since: misses?.since ?? now,
    });
    const asked = [...expectedToAnswer(snapshot)].filter((id) => answers.has(id));
    const isCutOff = asked.length > 1 && ![...answers.values()].includes(true);
    this.#ownMisses = isCutOff ? oneMore(this.#ownMisses) : null;
    for (const [id, hasAnswered] of answers) {
      const watch = this.#watches.get(id);
      if (watch) watch.misses = hasAnswered || isCutOff ? null : oneMore(watch.misses);
    }
  }

  #entries(snapshot: ClusterSnapshot, answers: ReadonlyMap<string, boolean>): ReachedMachine[] {
    const { machines, leader, reachability } = snapshot;
    const now = this.#context.clock.monotonic();
    const absentSince = new Map<string, number>();
    const entries = new Map<string, ReachedMachine>();
    for (const stored of reachability?.machines ?? []) {
      const { machine } = stored;
      const since = this.#absentSince.get(machine) ?? now;
      if (!machines.has(machine)) absentSince.set(machine, since);
      if (now - since >= forgetMs || machines.get(machine)?.apiUrl === null) continue;
      const silentSince =
        stored.silentSince ?? this.#confirmedSince(this.#watches.get(machine)?.misses ?? null);
      // The leader cannot tell whether others could connect to it.
      if (machine === leader?.machine) entries.set(machine, { machine });
      else if (silentSince !== undefined) entries.set(machine, { machine, silentSince });
      else if (answers.has(machine) && isProbedCanary(snapshot, machine))
        entries.set(machine, { machine, isSuspect: true });
      else entries.set(machine, stored);
    }
    this.#absentSince = absentSince;
    for (const [machine, { bootId }] of this.#watches)
      if (answers.get(machine) === true)
        entries.set(machine, isProbedCanary(snapshot, machine) ? { machine, bootId } : { machine });
    return [...entries.values()];
  }

  #cutOff({ leader, reachability }: ClusterSnapshot): Reachability['cutOff'] {
    const since = this.#confirmedSince(this.#ownMisses);
    if (since === undefined || leader === null) return undefined;
    const stored = reachability?.cutOff;
    return stored?.leader === leader.machine ? stored : { leader: leader.machine, since };
  }

  /** Returns when these failures began, in ms since the epoch, if they confirm a silence. */
  #confirmedSince(misses: Misses | null): number | undefined {
    const { clock } = this.#context;
    if (misses === null || misses.count < confirmation.probes) return undefined;
    const lastedMs = clock.monotonic() - misses.since;
    return lastedMs < confirmation.ms ? undefined : Math.round(clock.now() - lastedMs);
  }
}

/** Returns the machines that have answered before, and are not known to be silent. */
function expectedToAnswer({ reachability }: ClusterSnapshot): ReadonlySet<string> {
  const entries = reachability?.machines.filter(({ silentSince }) => silentSince === undefined);
  return new Set(entries?.map(({ machine }) => machine));
}
