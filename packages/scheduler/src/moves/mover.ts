import type { MaintenanceTask, Maintenance } from '@muster/core/model/maintenance';
import type { RequestedMove, StartedMove } from '@muster/core/model/move';
import { blockingFailure, rollingUpdateOf } from '@muster/core/status/failed-change';
import type { Host } from '../hosts/host.ts';
import type { Model } from '../model/model.ts';
import type { MoveState, Plan } from '../placement/plan.ts';
import {
  affinityGroupOf,
  affinityGroupsOn,
  decideMove,
  updatedAffinityGroupOf,
} from './decide-move.ts';
import type { MoveDecision } from './decide-move.ts';
import { DisruptionBudget } from './disruption-budget.ts';
import { isMoveForLatestChange, liveAssignments } from './move-progress.ts';
import { MoveSlots } from './move-slots.ts';
import { latestChangeRevision } from '../model/credential-index.ts';
import { initialMoveFields } from './move-group.ts';
import { isSchedulable } from '../hosts/host.ts';
import { unitsStoppedBy } from '../model/stored-moves.ts';
import { hostOfHolder } from '../hosts/unit-status.ts';

/** Records that have to be written before the plan. */
export interface MoveRecordWrites {
  /** The new content of the `moves` record. Null if it is unchanged. */
  readonly moves: readonly RequestedMove[] | null;
  /** The maintenance records that have changed. */
  readonly maintenance: readonly Maintenance[];
}

type MadePlan = Pick<Plan, 'requestedMoves' | 'changes' | 'disrupted' | 'toMove'>;

type FailedMove = RequestedMove & { readonly failure: string };

/** The most machines on which a move is tried before it fails for good. */
const maxAttempts = 3;

/**
 * Decides which moves begin next for drains and rolling updates, and retries failed moves. It
 * depends only on stored records, so any leader can continue.
 * @param model - the stored cluster, which is not changed
 * @param plan - made from that model
 * @param at - ms since the epoch
 */
export function planNextMoves(model: Model, plan: MadePlan, at: number): MoveRecordWrites {
  const { snapshot, index } = model;
  const isIdle = snapshot.moves === null && plan.toMove.length === 0;
  const isDraining = ({ task }: Maintenance): boolean => task?.state === 'draining';
  if (isIdle && !snapshot.maintenance.values().some(isDraining))
    return { moves: null, maintenance: [] };
  return index.tentatively(() => new Mover(model, plan, at).step());
}

/** Holds the working state of one call of `planNextMoves`. */
class Mover {
  readonly #model: Model;
  readonly #plan: MadePlan;
  readonly #at: number;
  readonly #moves: RequestedMove[] = [];
  /** Units that are already moving or changing, and so cannot join a new move. */
  readonly #busy: Set<string>;
  readonly #budget: DisruptionBudget;
  readonly #slots = new MoveSlots();
  /** For each drained machine, the units that failed on all targets, with the reason. */
  readonly #failed = new Map<string, Map<string, string>>();

  constructor(model: Model, plan: MadePlan, at: number) {
    this.#model = model;
    this.#plan = plan;
    this.#at = at;
    const underWay: StartedMove[] = [
      ...(model.snapshot.rebalance?.moves ?? []),
      ...plan.requestedMoves.filter(isMoveActive).map(({ move }) => move),
    ];
    const changing = plan.changes.map(({ unit }) => unit);
    this.#busy = new Set([...changing, ...underWay.flatMap(({ units }) => units)]);
    const stopping = new Set([...unitsStoppedBy(underWay), ...changing, ...plan.disrupted]);
    this.#budget = new DisruptionBudget(model, 'move', stopping);
  }

  step(): MoveRecordWrites {
    const { snapshot } = this.#model;
    const before = snapshot.moves?.moves ?? [];
    // A failed move of a rolling update stays until the unit changes again.
    for (const move of before)
      if (move.isOver === true && isMoveForLatestChange(this.#model, move)) this.#moves.push(move);
    for (const move of snapshot.rebalance?.moves ?? []) this.#slots.take(move);
    for (const { move, stage } of this.#plan.requestedMoves.filter(isMoveActive))
      this.#slots.take(move, stage);
    for (const state of this.#plan.requestedMoves) this.#continue(state);
    for (const unit of this.#plan.toMove) this.#renew(unit);
    const maintenance = [...snapshot.maintenance.values()]
      .sort(byUrgency)
      .flatMap((record) => this.#drain(record) ?? []);
    const isSame = JSON.stringify(before) === JSON.stringify(this.#moves);
    return { moves: isSame ? null : this.#moves, maintenance };
  }

  /** Keeps a move that is in progress, and retries a failed one on another machine. */
  #continue({ move, progress }: MoveState<RequestedMove>): void {
    const { failure: before, ...rest } = move;
    // An earlier failure counts only if the move is now void, since the unit may still come up.
    const isBack = progress.type === 'void' ? before : undefined;
    const failure = progress.type === 'fails' ? progress.reason : isBack;
    if (failure !== undefined || move.failedOn.length > 0) this.#slots.noteFailure();
    if (isMoveActive({ move, progress })) {
      this.#moves.push(failure === undefined ? rest : { ...rest, failure });
      return;
    }
    // Do not retry for a superseded rolling update: the newer one may need no move at all.
    const isOutdated = move.asker.type === 'rolling' && !isMoveForLatestChange(this.#model, move);
    if (failure !== undefined && !isOutdated) this.#tryAgain({ ...rest, failure });
  }

  #tryAgain(ended: FailedMove): void {
    const { asker, units, to, failure, wasDown } = ended;
    const failedOn = [...ended.failedOn, to];
    const [unit = ''] = units;
    const from = hostOfHolder(this.#model, unit);
    const spec = from?.placed.get(unit);
    if (from === undefined || spec === undefined || wasDown === true) return;
    // Wait until the plan's own changes to these units are written.
    if (units.some((name) => this.#busy.has(name))) return this.#postpone(ended);
    if (asker.type === 'user') return this.#goBack(ended, from);
    const isRolling = asker.type === 'rolling';
    const drained = isRolling ? null : asker.machine;
    if (drained !== null && this.#mayBlameUpdate(drained, to)) this.#noteFailure(drained, ended);
    // More moves can fail at once than may start at once. Their old copies run on meanwhile.
    if (from.id === drained && !this.#slots.mayStart()) return this.#postpone(ended);
    const group = (isRolling ? updatedAffinityGroupOf : affinityGroupOf)(this.#model, spec, from);
    // With a health check, the first failure is final, as it is in place. If the update still
    // runs, the check has passed and a proxy could not connect, which another machine may cure.
    const isFinal =
      isRolling &&
      group.some(({ requirements }) => requirements.check !== null) &&
      !units.some((name) => this.#isUpdateRunning(name));
    const departure =
      !isFinal && failedOn.length < maxAttempts
        ? decideMove(this.#model, group, from, {
            isForced: !isRolling,
            budget: this.#budget,
            busy: this.#busy,
            isTarget: (id) => id !== drained && !failedOn.includes(id),
          })
        : null;
    if (departure?.type === 'goes')
      return this.#begin(departure, from, { asker, failedOn, reason: failure });
    // A second assignment means that the units are not fully back on the old machine yet.
    const isBetween = units.some((name) => liveAssignments(this.#model, name).length > 1);
    if (departure?.type === 'waits' && !isBetween) return this.#postpone(ended);
    if (isRolling) return void this.#moves.push({ ...ended, failedOn, isOver: true });
    this.#noteFailure(asker.machine, ended);
  }

  #isUpdateRunning(name: string): boolean {
    const { snapshot } = this.#model;
    const unit = snapshot.units.get(name);
    if (unit === undefined || rollingUpdateOf(snapshot, name) === null) return false;
    return blockingFailure(snapshot, unit) === null;
  }

  #postpone(ended: RequestedMove): void {
    this.#moves.push(ended);
    this.#slots.postpone();
  }

  /** Whether the target's OS update may have caused the failure, which then halts the update. */
  #mayBlameUpdate(drained: string, target: string): boolean {
    const { maintenance, machines } = this.#model.snapshot;
    const task = maintenance.get(drained)?.task;
    const isFirst = task?.type === 'reboot' && task.isUpdate === true && task.failed === undefined;
    return isFirst && machines.get(target)?.system?.rebootNeed === 'no';
  }

  #noteFailure(machine: string, { units, failure }: FailedMove): void {
    const failed = this.#failed.getOrInsertComputed(machine, () => new Map());
    for (const name of units) failed.set(name, failure);
  }

  /** Starts a move for a unit that has to get its rolling update on another machine. */
  #renew(name: string): void {
    const from = hostOfHolder(this.#model, name);
    const spec = from?.placed.get(name);
    const unitRevision = latestChangeRevision(this.#model, name);
    if (from === undefined || spec === undefined) return;
    const isMoved = this.#moves.some(({ units }) => units.includes(name));
    if (isMoved || !this.#slots.isFree()) return;
    const options = { budget: this.#budget, busy: this.#busy };
    const group = updatedAffinityGroupOf(this.#model, spec, from);
    const departure = decideMove(this.#model, group, from, options);
    if (departure.type !== 'goes') return;
    const requester = { type: 'rolling' as const, unitRevision };
    this.#begin(departure, from, {
      asker: requester,
      failedOn: [],
      reason: 'it gets its new content there',
    });
  }

  /** Moves a unit back to its old machine after it failed on the one that a user chose. */
  #goBack({ asker, units, from, to, failure, failedOn }: RequestedMove, now: Host): void {
    if (now.id !== to || failedOn.length > 0) return;
    const move = { units, from: to, to: from, order: 'stop-first' as const };
    this.#add({ ...move, reason: failure ?? '', asker, failedOn: [to] });
  }

  /** Advances the drain of one machine. Returns its maintenance record if that has changed. */
  #drain(record: Maintenance): Maintenance | null {
    const { machine, task } = record;
    if (task === undefined) return null;
    const added = this.#failed.get(machine);
    const failed = { ...task.failed, ...Object.fromEntries(added ?? []) };
    const next = added === undefined ? task : { ...task, failed };
    const isDrained = task.state === 'draining' && !this.#hasMore(machine, next);
    // Only a plain drain ends here. For a reboot, `reboots/steps.ts` decides the next state.
    if (isDrained && next.type === 'drain' && (next.isForced === true || !this.#builds(machine)))
      return { ...record, task: { ...next, state: 'drained', since: this.#at } };
    return added === undefined ? null : { ...record, task: next };
  }

  #builds(machine: string): boolean {
    return this.#model.snapshot.machines.get(machine)?.system?.builds !== undefined;
  }

  /** Starts moves off a machine. Returns false if nothing is left there that could move. */
  #hasMore(machine: string, task: MaintenanceTask): boolean {
    const host = this.#model.hosts.get(machine);
    // The machine is absent or has no agent, so nothing can be stopped there now.
    if (!isSchedulable(host)) return true;
    let hasMore = this.#moves.some(({ asker, from, isOver }) => {
      if (isOver === true) return false;
      return from === machine || (asker.type === 'drain' && asker.machine === machine);
    });
    const options = { isForced: task.isForced === true, budget: this.#budget, busy: this.#busy };
    for (const group of affinityGroupsOn(this.#model, host)) {
      if (!this.#slots.isFree()) return true;
      if (group.some(({ name }) => Object.hasOwn(task.failed ?? {}, name))) continue;
      const departure = decideMove(this.#model, group, host, options);
      if (departure.type === 'goes') {
        const requester = { type: 'drain' as const, machine };
        this.#begin(departure, host, {
          asker: requester,
          failedOn: [],
          reason: `${machine} is drained`,
        });
      }
      hasMore ||= departure.type === 'goes' || departure.type === 'waits';
    }
    return hasMore;
  }

  #begin(
    { group, to, order, isDown }: Extract<MoveDecision, { type: 'goes' }>,
    from: Host,
    why: Pick<RequestedMove, 'asker' | 'failedOn' | 'reason'>,
  ): void {
    const units = group.map(({ name }) => name);
    const wasDown = isDown && why.failedOn.length === 0 ? { wasDown: true as const } : {};
    this.#add({ units, from: from.id, to: to.id, order, ...why, ...wasDown });
  }

  #add(move: Omit<RequestedMove, 'revisions'>): void {
    this.#moves.push({ ...move, ...initialMoveFields(this.#model, move) });
    this.#slots.take(move);
    for (const unit of move.units) this.#busy.add(unit);
  }
}

/** Sorts forced drains first, so that other drains count the units which those stop. */
function byUrgency(a: Maintenance, b: Maintenance): number {
  const [first, second] = [a, b].map(({ task }) => (task?.isForced === true ? 0 : 1));
  return (first ?? 0) - (second ?? 0) || (a.machine < b.machine ? -1 : 1);
}

/** Whether the move stays in its record, because it is in progress or being reverted. */
export function isMoveActive({ progress }: MoveState): boolean {
  if (progress.type === 'fails') return progress.isReverted;
  return progress.type === 'begins' || progress.type === 'moves';
}
