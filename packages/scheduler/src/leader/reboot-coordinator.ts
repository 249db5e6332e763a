import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { RebootTaskWrite } from '@muster/core/interfaces/leadership';
import type { MaintenanceTask } from '@muster/core/model/maintenance';
import { osUpdatesRequester } from '@muster/core/model/package-updates';
import type { StopGuard } from '@muster/core/model/stop-guard';
import type { EtcdMember } from '@muster/core/model/update';
import { rebootWindowState } from '@muster/core/updates/window';
import type { Model } from '../model/model.ts';
import type { Reboot, RebootDecision } from '../reboots/context.ts';
import { decideReboots } from '../reboots/decide-reboots.ts';
import { etcdMembersUnknownReason } from '../reboots/etcd-rule.ts';
import { waitUntilVisible } from './read-your-writes.ts';
import { earliestDeadline } from '../placement/up-timer.ts';
import { budgetGroupOf, stopGuard } from './stop-guards.ts';
import type { TermContext } from './scheduler-options.ts';

type Decided = Reboot & RebootDecision;

/**
 * Carries out the steps of reboots, for one term of a leader. Its in-memory state only shortens
 * waits and orders the queue, so a new leader is safe without it.
 */
export class RebootCoordinator {
  readonly #context: TermContext;
  readonly #members: EtcdMemberProbe;
  /** Since when each condition of `hasLasted` has held, in boot-clock ms. */
  #since: ReadonlyMap<string, number> = new Map();
  /** Machines whose reboot has begun but has not passed its health check, the latest last. */
  readonly #begun = new Set<string>();
  /** Machines whose OS update another machine has already tested. See `RebootContext.tried`. */
  readonly #tried = new Set<string>();

  constructor(context: TermContext) {
    this.#context = context;
    this.#members = new EtcdMemberProbe(context);
  }

  /**
   * Writes at most one step. Returns when to call again, in boot-clock ms, or null for no deadline.
   */
  async step(readModel: () => Model, disrupted: ReadonlySet<string>): Promise<number | null> {
    const { view, leadership, clock, log } = this.#context;
    const { maintenance, updateGroups } = view.snapshot();
    if (maintenance.size === 0 && updateGroups.size === 0 && this.#since.size === 0) return null;
    const model = readModel();
    const { decided, wakeAt } = this.#decide(model, disrupted);
    const step = firstStep(decided);
    if (step === undefined) return wakeAt;
    const change = rebootTaskWrite(model.snapshot, step.id, step.task.group, step);
    const permits = step.next?.state === 'rebooting' && step.task.state !== 'rebooting';
    const guard = permits && { guard: rebootGuard(model, step.id) };
    if ((await leadership.writeTask({ ...change, ...guard })) !== 'committed')
      return clock.monotonic() + probeEveryMs;
    const { id: machine, next, why } = step;
    const fields = { machine, state: next?.state ?? 'ended', why, problem: next?.problem };
    log[fields.problem === undefined ? 'info' : 'warn'](fields, 'rebooting a machine');
    this.#remember(step, decided);
    // The next plan has to know that the units of this machine count as down.
    await waitUntilVisible(this.#context, () => view.snapshot().lastCordon !== change.lastCordon);
    return clock.monotonic();
  }

  #decide(
    model: Model,
    disrupted: ReadonlySet<string>,
  ): { readonly decided: readonly Decided[]; readonly wakeAt: number | null } {
    const { clock } = this.#context;
    const [now, at] = [clock.monotonic(), clock.now()];
    const since = new Map<string, number>();
    const deadlines = new Set<number>();
    const decided = decideReboots({
      model,
      disrupted,
      at,
      members: () => {
        deadlines.add(now + probeEveryMs);
        return this.#members.latest();
      },
      hasLasted: (condition, ms) => {
        const first = this.#since.get(condition) ?? now;
        since.set(condition, first);
        if (now < first + ms) deadlines.add(first + ms);
        return now >= first + ms;
      },
      givenUp: [...this.#begun],
      tried: this.#tried,
    });
    this.#since = since;
    const ids = new Set(decided.map(({ id }) => id));
    for (const id of this.#tried) if (!ids.has(id)) this.#tried.delete(id);
    for (const { id, task } of decided) {
      if (task.state === 'waiting') continue;
      this.#begun.delete(id);
      this.#begun.add(id);
    }
    for (const group of decided.length === 0 ? [] : model.snapshot.updateGroups.values()) {
      const { isOpen, period } = rebootWindowState(group, at);
      if (period !== null) deadlines.add(now + (isOpen ? period.end : period.start) - at);
    }
    return { decided, wakeAt: earliestDeadline([...deadlines]) };
  }

  #remember({ id, task, next }: Decided, all: readonly Decided[]): void {
    if (task.state !== 'checking' || next !== null) return;
    this.#begun.delete(id);
    if (task.wasNeeded !== true) return;
    for (const other of all) if (other.task.group === task.group) this.#tried.add(other.id);
    this.#tried.delete(id);
  }
}

function rebootGuard(model: Model, id: string): StopGuard {
  const units = [...(model.assigned.get(id) ?? [])].flatMap((unit) => [
    ...budgetGroupOf(model, unit),
  ]);
  return stopGuard(model.snapshot, new Set(units), ({ machine }) => machine === id);
}

/** Picks the first step to write. A machine keeps its place in the queue while etcd is probed. */
function firstStep(decided: readonly Decided[]): Decided | undefined {
  const first = decided.find(({ next, task, why }) => {
    return next !== undefined || (task.state === 'waiting' && why === etcdMembersUnknownReason);
  });
  return first?.next === undefined ? undefined : first;
}

/** Returns the write that gives a machine of an update group its next task. */
export function rebootTaskWrite(
  snapshot: ClusterSnapshot,
  id: string,
  group: string,
  step: Omit<RebootDecision, 'next' | 'why'> & { readonly next?: MaintenanceTask | null },
): RebootTaskWrite {
  const { next, packages } = step;
  const stored = snapshot.maintenance.get(id);
  const { modRevision = 0 } = stored ?? {};
  // A machine whose update has failed stays cordoned from its drain until its repair has begun.
  const { origin } = stored?.task?.type === 'drain' && next?.type === 'reboot' ? stored.task : {};
  const kept = stored?.cordon ?? (origin && { origin });
  const cordon =
    packages !== undefined && kept?.origin.by === osUpdatesRequester ? undefined : kept;
  // A cordoned machine does not get back the units that its reboot has moved away.
  const isDrained = next?.state === 'rebooting' || next?.state === 'checking';
  const futileReboots = step.futileReboots ?? stored?.futileReboots;
  return {
    record: {
      machine: id,
      ...(cordon && { cordon: { ...cordon, ...(isDrained && { isDrained }) } }),
      ...(next == null ? {} : { task: next }),
      ...(futileReboots === undefined ? {} : { futileReboots }),
      modRevision,
    },
    machineRevision: snapshot.machines.get(id)?.modRevision ?? 0,
    group: { name: group, modRevision: snapshot.updateGroups.get(group)?.modRevision ?? 0 },
    lastCordon: snapshot.lastCordon,
    ...(packages && { packages }),
  };
}

/** How often the members of etcd are probed while a reboot depends on them. */
const probeEveryMs = 1_000;
/** How long a probe's result is valid. It exceeds the probe's own timeout of two seconds. */
const maxAgeMs = 5_000;

/** Probes the members of etcd in the background, so that a dead one does not block a pass. */
class EtcdMemberProbe {
  readonly #context: TermContext;
  #members: readonly EtcdMember[] | null = null;
  #askedAt = -Infinity;
  #isAsking = false;

  constructor(context: TermContext) {
    this.#context = context;
  }

  /** Returns the latest result, or null if it is stale, and starts a new probe if one is due. */
  latest(): readonly EtcdMember[] | null {
    const now = this.#context.clock.monotonic();
    const ageMs = now - this.#askedAt;
    if (!this.#isAsking && ageMs >= probeEveryMs) void this.#ask(now);
    return ageMs <= maxAgeMs ? this.#members : null;
  }

  async #ask(askedAt: number): Promise<void> {
    this.#isAsking = true;
    const members = await this.#context.members?.probe().catch((err: unknown) => {
      this.#context.log.debug({ err }, 'cannot list the members of etcd');
      return null;
    });
    this.#members = members ?? null;
    this.#askedAt = askedAt;
    this.#isAsking = false;
  }
}
