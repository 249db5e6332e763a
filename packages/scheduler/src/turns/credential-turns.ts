import { isFailoverHistory } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import {
  hasFailedOn,
  isFinishedOrSkipped,
  isLaunched,
  isRunning,
  upToDateState,
} from '../hosts/unit-status.ts';
import { credentialsOf, newerCredentials } from '../model/credential-index.ts';
import type { Model } from '../model/model.ts';
import { pendingSpecForMove } from '../model/rolling-units.ts';
import { DisruptionBudget, formatMaxUnavailable } from '../moves/disruption-budget.ts';
import { proxyStopBlocker, routedCopyStopBlocker } from '../moves/ingress-machines.ts';
import { moveOrderFor } from '../moves/move-group.ts';
import { successorFirstBlocker } from './only-instance.ts';
import { allowsDowntime, restartReadinessOf } from './readiness.ts';
import type { CredentialTurnReadiness } from './readiness.ts';
import type { CredentialRestartUnits } from './credential-user-cache.ts';
import { failedMoveBlocker, holdersOf, machineAwayBlocker } from './turn-context.ts';
import type { TurnBlocker, TurnDecisionInput } from './turn-context.ts';
import { copyKey, parseCopyKey } from '../hosts/copy-key.ts';
import type { CopyKey } from '../hosts/copy-key.ts';
import { movingUnits } from '../model/stored-moves.ts';

interface CredentialTurns {
  /** The copies that get the latest credential values now. */
  readonly turns: ReadonlySet<CopyKey>;
  /** Units that may not be down, and so get the new values by moving to another machine. */
  readonly toMove: readonly string[];
  /** A copy of the ledger, with these turns and the units that have not been up for long enough. */
  readonly disrupted: ReadonlySet<string>;
  /** For each waiting unit, why one of its copies has to wait. */
  readonly blockers: ReadonlyMap<string, TurnBlocker>;
}

/**
 * Decides which copies are restarted now for new credential values. All copies that use a
 * credential form one queue, even of different units, so that a wrong value takes down only one.
 * The progress is read from assignments and states, so that any leader can continue.
 * @param context - its `turns` are those that rolling updates have got in the same plan
 * @param sample - saves time, but the returned blockers are then incomplete
 */
export function decideCredentialTurns(
  context: TurnDecisionInput,
  sample?: CredentialRestartUnits,
): CredentialTurns {
  if (sample !== undefined) {
    const decision = new Decision(context, sample);
    const turns = decision.decide();
    if (!decision.passedOver.some((unit) => sample.firsts.has(unit))) return turns;
  }
  return new Decision(context).decide();
}

/** The blockers that apply to all copies which use one credential. */
interface Queue {
  /** Set if a copy with the new value has failed or is not available yet. It blocks all others. */
  trial: TurnBlocker | null;
  /** Set if a unit is moving, restarting or unplaced. It blocks only copies that are up. */
  unrest: TurnBlocker | null;
}

class Decision {
  /** Units that are up and not blocked by the queue. Units behind them may get a turn as well. */
  readonly passedOver: string[] = [];
  readonly #units: Pick<CredentialRestartUnits, 'outdated' | 'usersOf'> &
    Partial<CredentialRestartUnits>;
  readonly #context: TurnDecisionInput;
  readonly #model: Model;
  readonly #queues = new Map<string, Queue>();
  readonly #turns = new Set<CopyKey>();
  readonly #toMove: string[] = [];
  /** A copy, because a decision from a sample may be discarded. */
  readonly #disrupted: Set<string>;
  readonly #blockers = new Map<string, TurnBlocker>();
  /** Units that move, or have their turn in a rolling update. */
  readonly #busy: ReadonlySet<string>;
  readonly #budget: DisruptionBudget;

  constructor(context: TurnDecisionInput, sample?: CredentialRestartUnits) {
    const { model, turns } = context;
    this.#context = context;
    this.#model = model;
    this.#units = sample ?? model.credentials;
    const updated = [...turns].map((turn) => parseCopyKey(turn).unit);
    this.#busy = new Set([...movingUnits(model.snapshot), ...updated]);
    this.#disrupted = new Set([...context.disrupted, ...updated]);
    this.#budget = new DisruptionBudget(model, 'credential', this.#disrupted, sample?.instancesOf);
  }

  decide(): CredentialTurns {
    const model = this.#model;
    const waiting = [...this.#units.outdated]
      .filter((name) => !model.unreadableUnits.has(name))
      .sort()
      .flatMap((name) => holdersOf(model, name))
      .filter((copy) => newerCredentials(model, copy).length > 0)
      .map((copy) => ({ copy, readiness: restartReadinessOf(model, copy) }));
    const copies = (...kinds: readonly CredentialTurnReadiness[]): Assignment[] =>
      waiting.filter(({ readiness }) => kinds.includes(readiness)).map(({ copy }) => copy);
    // A global unit can have several blockers. The last one that is set is shown.
    for (const { unit, machine } of copies('away'))
      this.#blockers.set(unit, machineAwayBlocker(model, machine));
    for (const { unit } of copies('working'))
      this.#blockers.set(unit, { type: 'busy', reason: `${unit} runs now` });
    for (const { unit } of copies('changing')) this.#blockers.set(unit, busyBlocker(unit));
    const awaited = new Set(
      copies('changing', 'troubled', 'up').flatMap((copy) => newerCredentials(model, copy)),
    );
    for (const copy of copies('idle')) this.#decideIdle(copy, awaited);
    for (const copy of copies('troubled'))
      this.#decideCopy(copy, this.#queued(copy, 'trial') ?? this.#successorFirst(copy));
    for (const copy of this.#movesLast(copies('up'))) {
      this.#decideCopy(copy, this.#blockerOf(copy));
      if (this.#blocked(copy) === null) this.passedOver.push(copy.unit);
    }
    return {
      turns: this.#turns,
      toMove: this.#toMove,
      disrupted: this.#disrupted,
      blockers: this.#blockers,
    };
  }

  /**
   * Gives a copy that is down its turn at once, because the new value may be the fix.
   * @param awaited - credentials for which running copies still have to be restarted
   */
  #decideIdle(copy: Assignment, awaited: ReadonlySet<string>): void {
    const model = this.#model;
    const { unit, machine, desiredState } = copy;
    if (desiredState === 'launched' && !isFinishedOrSkipped(model, unit, machine)) {
      return this.#decideCopy(copy, null);
    }
    // Nothing restarts this copy, so it goes last, or its failure would be blamed on the value.
    const isLast =
      hasFailedOn(model, unit, machine) &&
      newerCredentials(model, copy).some((name) => awaited.has(name));
    if (!isLast) this.#turns.add(copyKey(unit, machine));
    else
      this.#blockers.set(
        unit,
        this.#queued(copy, 'trial') ?? { type: 'busy', reason: 'it comes last' },
      );
  }

  /** Sorts copies that need a move last, so that a move without a target blocks no others. */
  #movesLast(copies: readonly Assignment[]): Assignment[] {
    const rank = ({ unit }: Assignment): number =>
      allowsDowntime(this.#model.specs.get(unit)) ? 0 : 1;
    return copies.toSorted((a, b) => rank(a) - rank(b));
  }

  #decideCopy(copy: Assignment, blocker: TurnBlocker | null): void {
    const { unit, machine } = copy;
    if (blocker === null) {
      this.#turns.add(copyKey(unit, machine));
      this.#budget.spend({ name: unit });
    } else {
      this.#blockers.set(unit, blocker);
      if (blocker.type !== 'move' || blocker.unit !== unit) return;
      this.#toMove.push(unit);
    }
    for (const queue of this.#queuesOf(copy)) queue.trial ??= blocker ?? trialBlocker(unit);
  }

  #blockerOf(copy: Assignment): TurnBlocker | null {
    const { unit } = copy;
    const spec = this.#model.specs.get(unit);
    const queued = this.#blocked(copy);
    if (queued !== null || spec === undefined) return queued;
    const forRoutes =
      routedCopyStopBlocker(this.#model, unit, copy.machine) ??
      proxyStopBlocker(this.#model, spec, copy.machine);
    if (forRoutes !== null) return { type: 'busy', reason: forRoutes };
    const { isGlobal, machineId } = spec.requirements;
    if (!allowsDowntime(spec)) {
      if (isGlobal || machineId !== null || moveOrderFor([spec]) === 'stop-first') {
        const reason = `MaxUnavailable=0 does not let it be down; musterctl restart ${unit} gives it the new value`;
        return { type: 'held', reason };
      }
      const reason = `${unit} has to move because of MaxUnavailable=0`;
      return this.#unlessRenewed(unit) ?? { type: 'move', unit, reason };
    }
    const move = this.#successorFirst(copy);
    if (move !== null) return move;
    // A global unit needs no budget, because the queue already restarts its copies one by one.
    const refusal = isGlobal ? null : this.#budget.refusal(spec);
    if (refusal === null) return null;
    const limit = formatMaxUnavailable(spec.requirements);
    return { type: 'down', units: this.#budget.downWith(unit), reason: refusal.reason, limit };
  }

  #successorFirst({ unit, machine }: Assignment): TurnBlocker | null {
    const [spec, host] = [this.#model.specs.get(unit), this.#model.hosts.get(machine)];
    const move = spec && host && successorFirstBlocker(this.#model, spec, host);
    return move == null ? null : (this.#unlessRenewed(unit) ?? move);
  }

  /** Blocks a move that would also give the unit its new file before its turn. */
  #unlessRenewed(unit: string): TurnBlocker | null {
    return pendingSpecForMove(this.#model, unit) === undefined ? null : busyBlocker(unit);
  }

  #blocked(copy: Assignment): TurnBlocker | null {
    return this.#queued(copy, 'trial') ?? this.#queued(copy, 'unrest');
  }

  /** Returns the first blocker among the copy's queues, since a restart loads all new values. */
  #queued(copy: Assignment, kind: keyof Queue): TurnBlocker | null {
    return this.#queuesOf(copy).find((queue) => queue[kind] !== null)?.[kind] ?? null;
  }

  #queuesOf(copy: Assignment): Queue[] {
    return newerCredentials(this.#model, copy).map((credential) =>
      this.#queues.getOrInsertComputed(credential, () => this.#readQueue(credential)),
    );
  }

  #readQueue(credential: string): Queue {
    const model = this.#model;
    const users = [...this.#units.usersOf(credential)].sort();
    const copies = users
      .flatMap((name) => holdersOf(model, name))
      .filter((copy) => credentialsOf(model, copy).includes(credential));
    const restarted = copies.filter(
      (copy) =>
        !newerCredentials(model, copy).includes(credential) &&
        !lacksCredential(model, copy) &&
        !hasRunEndedBefore(model, copy, credential),
    );
    const unsteady =
      users.find((name) => this.#busy.has(name) || isBetweenMachines(model, name)) ??
      copies.find((copy) => restartReadinessOf(model, copy) === 'changing')?.unit;
    const waiting = users.filter((name) => model.credentials.outdated.has(name));
    return {
      trial:
        failedMoveBlocker(model, waiting) ??
        failureOf(model, credential, restarted) ??
        this.#unavailable(credential, restarted),
      unrest:
        unsteady === undefined
          ? unplacedFailureOf(model, credential, users)
          : busyBlocker(unsteady),
    };
  }

  #unavailable(credential: string, restarted: readonly Assignment[]): TurnBlocker | null {
    const model = this.#model;
    const steady = this.#units.onTrial?.(credential).flatMap((name) => holdersOf(model, name));
    let blocker: TurnBlocker | null = null;
    let away: TurnBlocker | null = null;
    let isAnyAvailable = false;
    for (const copy of restarted.concat(steady ?? [])) {
      const { unit, machine, desiredState } = copy;
      const readiness = restartReadinessOf(model, copy);
      const rests = desiredState === 'loaded' || isFinishedOrSkipped(model, unit, machine);
      if (readiness === 'working' || (readiness === 'idle' && rests)) continue;
      if (readiness === 'away') away ??= machineAwayBlocker(model, machine);
      else if (isRunning(model, unit, machine) && this.#context.isAvailable(unit, machine))
        isAnyAvailable = true;
      else {
        this.#disrupted.add(unit);
        blocker ??= trialBlocker(unit);
      }
    }
    // If all copies with the new value are unreachable, the value may be the cause, so wait.
    return (
      blocker ?? (isAnyAvailable || away === null ? null : { type: 'busy', reason: away.reason })
    );
  }
}

/** Whether the copy cannot start because a credential is not set, so that it has tried no value. */
function lacksCredential(model: Model, copy: Assignment): boolean {
  const details = upToDateState(model, copy.unit, copy.machine)?.problemDetails;
  if (details?.code !== 'credential-not-set') return false;
  const name = details.credential;
  return credentialsOf(model, copy).includes(name) && !model.snapshot.credentials.has(name);
}

/** Whether a job with `Once=yes` ended before the value was set. It is not run again to try it. */
function hasRunEndedBefore(model: Model, { unit, run }: Assignment, credential: string): boolean {
  if (run == null || run.outcome === 'open') return false;

  const { runs, credentials } = model.snapshot;
  return (runs.get(unit)?.modRevision ?? 0) < (credentials.get(credential)?.restartRevision ?? 0);
}

/**
 * Finds a copy that has failed with the new value, even if it failed with the previous one too.
 * Units that a user has stopped since, and jobs of timers, do not count.
 */
function failureOf(
  model: Model,
  credential: string,
  restarted: readonly Assignment[],
): TurnBlocker | null {
  const { units, credentials } = model.snapshot;
  const setAt = credentials.get(credential)?.restartRevision ?? 0;
  const failed = restarted.find(({ unit, machine, desiredState }) => {
    if (!hasFailedOn(model, unit, machine)) return false;
    if (desiredState === 'launched') return true;
    return model.specs.get(unit)?.isOneshot !== true && (units.get(unit)?.modRevision ?? 0) < setAt;
  });
  if (failed === undefined) return null;
  const { unit, machine } = failed;
  return model.specs.get(unit)?.requirements.isGlobal === true
    ? { type: 'held', reason: `${unit} has failed on ${machine}` }
    : { type: 'failed', unit, reason: `${unit} has failed` };
}

/** Whether the unit has left its machine, perhaps because the new value made it fail there. */
function isBetweenMachines(model: Model, name: string): boolean {
  return lacksMachine(model, name) && model.snapshot.states.has(name);
}

/**
 * Finds a failed, unplaced unit that may have run with the new value. Each assignment rewrites the
 * placement, so a placement older than the value shows that the unit never had it.
 */
function unplacedFailureOf(
  model: Model,
  credential: string,
  users: readonly string[],
): TurnBlocker | null {
  const { placements, credentials } = model.snapshot;
  const setAt = credentials.get(credential)?.restartRevision ?? 0;
  const unit = users.find((name) => {
    const placement = placements.get(name);
    if (placement?.failures === undefined || !lacksMachine(model, name)) return false;
    if (isFailoverHistory(placement.failures)) return false;
    return placement.machines.length > 0 || placement.modRevision > setAt;
  });
  if (unit === undefined) return null;
  const reason = `${unit} has failed and has no machine; if the value is right, repair it, and the others go on`;
  return { type: 'failed', unit, reason };
}

function lacksMachine(model: Model, name: string): boolean {
  return isLaunched(model, name) && holdersOf(model, name).length === 0;
}

function busyBlocker(unit: string): TurnBlocker {
  return { type: 'busy', reason: `${unit} is being changed or moved` };
}

function trialBlocker(unit: string): TurnBlocker {
  return { type: 'busy', reason: `${unit} has to be up first` };
}
