import { finishesRunPhrase } from '@muster/core/projects/unit-progress';
import { isWatched } from '@muster/core/model/assignment';
import { takesTurns } from '@muster/core/model/rolling-update';
import { templateOf, templateOrName } from '@muster/core/unit-file/unit-name';
import { removalOf, workloadOf } from '../model/workload.ts';
import { addUnit, isSchedulable } from '../hosts/host.ts';
import type { Host } from '../hosts/host.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Model } from '../model/model.ts';
import { needsSurgeCopy, turnRestartsCopy } from '../model/rolling-units.ts';
import { isUpForMinReady, mayReplaceOldCopy } from '../placement/availability.ts';
import type { PlanState } from '../placement/plan-state.ts';
import {
  updateChangesResources,
  updateMayEvictUnits,
  updateNeedsMove,
  updateInterruptsUnit,
} from './content-change.ts';
import { updatedAffinityGroupOf } from '../moves/decide-move.ts';
import { DisruptionBudget, formatMaxUnavailable } from '../moves/disruption-budget.ts';
import { isDownOn, isUpOn } from '../model/is-up.ts';
import { routedCopyStopBlocker } from '../moves/ingress-machines.ts';
import { abandonedInstanceBlocker, blueGreenBlocker } from './blue-green-turns.ts';
import { decideGlobalUnitTurns } from './global-turns.ts';
import { letsNextInstanceGo } from './parallel-watch.ts';
import { successorFirstBlocker } from './only-instance.ts';
import type { CredentialRestartCache } from './credential-user-cache.ts';
import { decideUnhealthyUpdate } from './unhealthy-turns.ts';
import {
  changeFailureBlocker,
  failedMoveBlocker,
  holdersOf,
  isStartingOn,
  machineAwayBlocker,
} from './turn-context.ts';
import type { TurnBlocker, TurnDecisionInput } from './turn-context.ts';
import { decideCredentialTurns } from './credential-turns.ts';
import {
  conditionOn,
  hasFailedOn,
  healthStatusOn,
  servesWhileUnhealthy,
} from '../hosts/unit-status.ts';
import { copyKey, parseCopyKey } from '../hosts/copy-key.ts';
import { movingUnits } from '../model/stored-moves.ts';
import { rejectionReason } from '../constraints/filter.ts';

/** The instances of one template that were changed by one request. */
interface Group {
  readonly id: string;
  /** The instances that wait for their turn on a machine with a running agent. */
  readonly waiting: Waiting[];
  /** The instances that are moving, or have had their turn and are not available yet. */
  readonly busy: Set<string>;
  /** Instances that the request has created, until they are available. */
  readonly added: Set<string>;
  /** Set if an instance has failed with the new file. */
  failure: TurnBlocker | null;
}

interface Waiting {
  /** The spec of the unit's new file. */
  readonly next: UnitSpec;
  readonly host: Host;
  readonly group: Group;
}

/**
 * Decides which copies get their new file now in rolling updates. A group continues when its
 * updated copies are available, and halts when one has failed. A change that interrupts nothing
 * does not wait. Restarts for credentials get what is left of `MaxUnavailable=`.
 * @returns the units that have to get their update on another machine
 */
export function decideTurns(plan: PlanState, steady: CredentialRestartCache | null): string[] {
  const { model, activeMoves, disrupted, turns, canaries, changeRequests } = plan;
  if (model.pending.size + model.credentials.outdated.size === 0) return [];
  const context: TurnDecisionInput = {
    model,
    activeMoves,
    disrupted,
    turns,
    canaries,
    changeRequests,
    isAvailable: (name, machine) => isUpForMinReady(plan, name, machine),
  };
  const isAvailable = (name: string, machine: string): boolean =>
    mayReplaceOldCopy(plan, name, machine);
  const rolling = new Turns({ ...context, isAvailable }).decide();
  // The sample checks only `MinReadySec=`, which is not enough while a canary is pending.
  const sample = canaries.size === 0 ? steady?.sample(model, plan.upTimer) : undefined;
  const credentials = decideCredentialTurns(context, sample);
  for (const turn of credentials.turns) plan.credentialTurns.add(turn);
  for (const name of credentials.disrupted) disrupted.add(name);
  return [...rolling.toMove, ...credentials.toMove];
}

/** Decides like `decideTurns`, and returns why each waiting unit does not get its turn now. */
export function findTurnBlockers(context: TurnDecisionInput): ReadonlyMap<string, TurnBlocker> {
  const { blockers } = new Turns(context).decide();
  const credentials = decideCredentialTurns(context);
  for (const turn of credentials.turns) context.turns.add(turn);
  return new Map([...credentials.blockers, ...blockers]);
}

/**
 * Puts the new specs of units that have their turn on their hosts, so that placement respects them.
 * This has to run after all evictions: new conflicts are resolved by the next plan.
 */
export function applyTurns({ model, turns }: PlanState): void {
  const { pending, hosts, specs } = model;
  for (const turn of turns) {
    const { unit: name, machine } = parseCopyKey(turn);
    // A global unit keeps its old requirements until all its copies have the new file.
    if (specs.get(name)?.requirements.isGlobal === true) continue;
    const [unit, host] = [pending.get(name), hosts.get(machine)];
    if (unit !== undefined && host?.placed.has(name) === true) addUnit(host, unit);
  }
}

/** Holds the working state while the turns of one plan are decided. */
class Turns {
  readonly #context: TurnDecisionInput;
  readonly #model: Model;
  readonly #groups = new Map<string, Group>();
  /** The waiting units by name. A unit is removed when it gets its turn. */
  readonly #waiting = new Map<string, Waiting>();
  readonly #blockers = new Map<string, TurnBlocker>();
  readonly #toMove: string[] = [];
  /** Hosts on which a turn changes reservations. Further such turns wait for the next plan. */
  readonly #resized = new Set<Host>();

  constructor(context: TurnDecisionInput) {
    this.#context = context;
    this.#model = context.model;
  }

  decide(): { toMove: readonly string[]; blockers: ReadonlyMap<string, TurnBlocker> } {
    const { pending, specs, snapshot } = this.#model;
    const moved = movingUnits(snapshot);
    const superseded = new Set(
      [...snapshot.projects.values()].flatMap(({ unwritten }) => unwritten),
    );
    for (const next of [...pending.values()].sort((a, b) => (a.name < b.name ? -1 : 1))) {
      if (superseded.has(next.name)) {
        const reason = 'a newer revision is to change it';
        this.#blockers.set(next.name, { type: 'held', reason });
        continue;
      }
      const blocker =
        specs.get(next.name)?.requirements.isGlobal === true
          ? decideGlobalUnitTurns(this.#context, next)
          : this.#admit(next, moved);
      if (blocker !== null) this.#blockers.set(next.name, blocker);
    }
    const budget = new DisruptionBudget(this.#model, 'update', this.#context.disrupted);
    for (const template of new Set([...this.#waiting.keys()].flatMap((n) => templateOf(n) ?? [])))
      for (const name of spareInstances(this.#model, template)) budget.spare(name);
    for (const group of this.#groups.values()) this.#decideGroup(group, budget);
    return { toMove: this.#toMove, blockers: this.#blockers };
  }

  /**
   * Gives the unit its turn if that interrupts nothing, or else queues it in its group.
   * @returns a blocker if neither is possible now
   */
  #admit(next: UnitSpec, moved: ReadonlySet<string>): TurnBlocker | null {
    const { name } = next;
    const model = this.#model;
    const abandoned = abandonedInstanceBlocker(model, name);
    if (abandoned !== null) return abandoned;
    const group = this.#groupOf(name);
    const stored = changeFailureBlocker(model, name);
    // Prefer the reason of a failed move, which names the machine that was tried last.
    if (stored !== null) return group.failure?.type === 'held' ? group.failure : stored;
    const [holder] = holdersOf(model, name);
    if (holder === undefined) {
      if (moved.has(name)) return movingBlocker(name);
      if (group.failure === null) this.#context.turns.add(copyKey(name, null));
      return group.failure;
    }
    const host = model.hosts.get(holder.machine);
    if (!isSchedulable(host)) return machineAwayBlocker(model, holder.machine);
    const unit = { next, host, group };
    const interrupts =
      turnRestartsCopy(model, next, holder) ||
      updateMayEvictUnits(next, host) ||
      updateNeedsMove(model, next, host);
    const hasSurgeCopy = needsSurgeCopy(model, holder);
    if (interrupts && !hasSurgeCopy) {
      group.waiting.push(unit);
      this.#waiting.set(name, unit);
      return null;
    }
    const early = hasSurgeCopy ? (group.failure ?? blueGreenBlocker(this.#context, holder)) : null;
    if (early !== null) return early;
    // A moving unit waits, because changing its assignment would cancel the move.
    const blocker = moved.has(name) ? movingBlocker(name) : this.#resizeBlocker(unit);
    if (blocker === null) this.#giveTurn(unit);
    return blocker;
  }

  #groupOf(name: string): Group {
    const template = templateOrName(name);
    const id = this.#model.snapshot.units.get(name)?.rolling?.id ?? '';
    return this.#groups.getOrInsertComputed(`${template} ${id}`, () => {
      const { units } = workloadOf(this.#model, template);
      const members = units.flatMap((each) => (each.rolling?.id === id ? each.name : []));
      const failure = failedMoveBlocker(this.#model, members);
      const group: Group = { id, waiting: [], busy: new Set(), added: new Set(), failure };
      for (const member of members) if (group.failure === null) this.#review(group, member);
      return group;
    });
  }

  /** Records in the group whether an updated unit has failed, or is not available yet. */
  #review(group: Group, name: string): void {
    const { model, activeMoves } = this.#context;
    const unit = model.snapshot.units.get(name);
    if (activeMoves.has(name)) group.busy.add(name);
    if (unit === undefined || !takesTurns(unit) || model.pending.has(name)) return;
    const [holder] = holdersOf(model, name);
    if (holder !== undefined) {
      if (unit.desiredState === 'loaded' && !isWatched(holder)) return;
      if (hasFailedOn(model, name, holder.machine)) {
        group.failure = { type: 'failed', unit: name, reason: `${name} has failed` };
        return;
      }
      if (this.#context.isAvailable(name, holder.machine)) return;
      if (letsNextInstanceGo(this.#context, unit, holder)) return;
      this.#context.disrupted.add(name);
      group.busy.add(name);
    }
    if (unit.createRevision === unit.modRevision) group.added.add(name);
  }

  /** Gives units their turn in order, until one is blocked. The rest wait behind that one. */
  #decideGroup(group: Group, budget: DisruptionBudget): void {
    const ranked = group.waiting.map((unit) => ({ unit, rank: rankOf(this.#model, unit) }));
    let blocker = group.failure;
    for (const { unit } of ranked.sort((a, b) => a.rank - b.rank)) {
      if (!this.#waiting.has(unit.next.name)) continue;
      blocker ??= this.#replace(unit, budget);
      if (blocker !== null) this.#blockers.set(unit.next.name, blocker);
    }
  }

  /** Gives a unit and its companions their turn, or requests their move. Returns any blocker. */
  #replace(unit: Waiting, budget: DisruptionBudget): TurnBlocker | null {
    const own = this.#blockerOf(unit, budget);
    if (own !== null && own.type !== 'move') return own;
    const companions = this.#companionsOf(unit);
    if (own !== null) {
      // The move would update the companions too, so a failure in their change blocks it.
      const failure = companions.find(({ group }) => group.failure !== null)?.group.failure ?? null;
      if (failure === null) this.#toMove.push(unit.next.name);
      return failure ?? own;
    }
    const [theirs] = companions.flatMap((each) => this.#blockerOf(each, budget) ?? []);
    // A unit that is down does not wait for its companions, which may be waiting for it.
    if (theirs !== undefined && isUpOn(this.#model, unit.next.name, unit.host.id)) return theirs;
    for (const each of theirs === undefined ? [unit, ...companions] : [unit]) {
      budget.spend(each.next);
      this.#giveTurn(each);
    }
    return null;
  }

  /** Returns why the unit cannot be restarted on its machine now, or null if it can. */
  #blockerOf(unit: Waiting, budget: DisruptionBudget): TurnBlocker | null {
    const { model, activeMoves } = this.#context;
    const { next, host, group } = unit;
    const { name } = next;
    if (group.failure !== null) return group.failure;
    if (activeMoves.has(name)) return movingBlocker(name);
    const frozen = routedCopyStopBlocker(model, name, host.id);
    if (frozen !== null) return { type: 'busy', reason: frozen };
    // Wait for new instances first, because they test the new file without any downtime.
    const added = new Set([...group.added].filter((each) => !isUnplaceable(model, each)));
    if (added.size > 0 && isUpOn(model, name, host.id)) return unavailableBlocker(added);
    const awaitsCanary = this.#context.canaries?.has(templateOf(name) ?? name) === true;
    if (awaitsCanary && group.busy.size > 0 && isUpOn(model, name, host.id))
      return unavailableBlocker(group.busy);
    const limit = formatMaxUnavailable(next.requirements);
    const size = budget.sizeOf(name);
    const unhealthy = decideUnhealthyUpdate(model, next, host.id, { size, busy: group.busy.size });
    if (unhealthy === 'waits') return unavailableBlocker(group.busy, ` (${limit})`);
    // A unit that hangs while starting must not block the change that fixes it.
    const isStarting = group.busy.size === 0 && isStartingOn(model, name, host.id);
    const refusal = isStarting || unhealthy === 'goes' ? null : budget.refusal(next);
    if (refusal?.isFinal === true || updateNeedsMove(model, next, host)) {
      if (group.busy.size > 0) return unavailableBlocker(group.busy);
      const why = refusal?.isFinal === true ? 'MaxUnavailable=0' : 'its new content';
      return { type: 'move', unit: name, reason: `${name} has to move because of ${why}` };
    }
    const move = updateInterruptsUnit(model, next, host)
      ? successorFirstBlocker(model, next, host)
      : null;
    // Another instance may be about to come up, and then this one need not move.
    if (move !== null)
      return group.busy.size === 0 ? move : unavailableBlocker(group.busy, ` (${limit})`);
    if (refusal === null) return this.#resizeBlocker(unit);
    const isAtWork = next.isOneshot === true && conditionOn(model, name, host.id) === 'starting';
    const reason = isAtWork ? finishesRunPhrase(name) : refusal.reason;
    return { type: 'down', units: budget.downWith(name), reason, limit };
  }

  /**
   * Returns the units of the same request that `MachineOf=` ties to this one, which restart with
   * it. Several instances of one template are excluded, because they have to take turns.
   */
  #companionsOf(unit: Waiting): Waiting[] {
    const tied = updatedAffinityGroupOf(this.#model, unit.next, unit.host)
      .flatMap(({ name }) => this.#waiting.get(name) ?? [])
      .filter(({ group }) => group.id === unit.group.id);
    const byGroup = Map.groupBy(tied, ({ group }) => group);
    if (byGroup.get(unit.group)?.length !== 1) return [];
    return tied.filter((each) => each !== unit && byGroup.get(each.group)?.length === 1);
  }

  #resizeBlocker({ next, host }: Waiting): TurnBlocker | null {
    if (!this.#resized.has(host) || !updateChangesResources(next, host)) return null;
    return { type: 'busy', reason: `another unit on ${host.id} is being changed` };
  }

  #giveTurn({ next, host, group }: Waiting): void {
    this.#context.turns.add(copyKey(next.name, host.id));
    this.#waiting.delete(next.name);
    this.#blockers.delete(next.name);
    group.busy.add(next.name);
    if (updateChangesResources(next, host)) this.#resized.add(host);
  }
}

/**
 * Orders the turns: units that are down first, as that costs nothing, then unhealthy ones. Those
 * that would evict another unit come last, because that one may have moved away by then.
 */
function rankOf(model: Model, { next, host }: Waiting): number {
  const { name } = next;
  if (isDownOn(model, name, host.id)) return 0;
  if (servesWhileUnhealthy(model, name, host.id)) return 4;
  if (healthStatusOn(model, name, host.id) === 'failing') return 1;
  if (hasFailedOn(model, name, host.id)) return 2;
  if (!isUpOn(model, name, host.id)) return 3;
  return updateMayEvictUnits(next, host) && !updateNeedsMove(model, next, host) ? 5 : 4;
}

function movingBlocker(name: string): TurnBlocker {
  return { type: 'busy', reason: `${name} is moving` };
}

function unavailableBlocker(units: ReadonlySet<string>, more = ''): TurnBlocker {
  const [first = ''] = units;
  return { type: 'down', units, reason: `${first} has to be up first${more}` };
}

/** Whether the unit is on no present machine and none can take it. Never true with `MachineOf=`. */
function isUnplaceable(model: Model, name: string): boolean {
  const unit = model.specs.get(name);
  if (unit === undefined || unit.requirements.machineOf.length > 0) return false;
  if (holdersOf(model, name).some(({ machine }) => model.hosts.has(machine))) return false;
  return model.schedulable.every(
    (host) => host.terminating.size === 0 && rejectionReason(model, unit, host) !== null,
  );
}

/**
 * Returns unplaceable instances that do not count as down: one for each instance that a rollout
 * destroys at its end. Otherwise scaling down and the rolling update would wait for each other.
 */
function spareInstances(model: Model, template: string): string[] {
  const { launched, remaining } = workloadOf(model, template);
  const surplus = launched.filter((unit) => removalOf(model.snapshot, unit) === 'last');
  // If no instance remains to be updated, as in a rename, there is no such deadlock.
  if (surplus.length === 0 || remaining.every(({ name }) => isUnplaceable(model, name))) return [];
  const unplaceable = launched.filter(({ name }) => isUnplaceable(model, name));
  return unplaceable.slice(0, surplus.length).map(({ name }) => name);
}
