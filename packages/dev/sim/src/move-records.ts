/** A move that the leader carries out, as the store has it. */
export interface Move {
  readonly units: readonly string[];
  readonly from: string;
  readonly to: string;
  readonly isSuccessorFirst: boolean;
  readonly asker: 'drain' | 'user' | 'rolling' | 'rebalance';
  /** The machine that is drained by this move; null: the move is not part of a drain. */
  readonly drained: string | null;
  readonly isOver: boolean;
  /** When the move came into the store. */
  readonly since: number;
}

interface Drain {
  readonly isDraining: boolean;
  readonly isForced: boolean;
  /** Units that did not run on any machine that was tried. */
  readonly failed: readonly string[];
}

type Fields = Readonly<Record<string, unknown>>;

/** The records `moves`, `rebalance` and `maintenance/` in the store, read without muster's code. */
export class MoveRecords {
  readonly #now: () => number;
  /** By record: `moves` has those of drains, users and rolling updates. */
  readonly #moves: Record<'moves' | 'rebalance', readonly Move[]> = { moves: [], rebalance: [] };
  /** Unit → the last move that it was part of. */
  readonly #lastMoves = new Map<string, { readonly move: Move; endedAt: number | null }>();
  /** Cordoned and drained machines; null: cordoned only. */
  readonly closed = new Map<string, Drain | null>();
  /** Machine → since when it has the permission to reboot. */
  readonly rebootingSince = new Map<string, number>();
  /** Machine → when its drain ended. */
  readonly #drainEndedAt = new Map<string, number>();

  constructor(now: () => number) {
    this.#now = now;
  }

  /** The moves that are not over. */
  get underWay(): readonly Move[] {
    return Object.values(this.#moves).flatMap((moves) => moves.filter(({ isOver }) => !isOver));
  }

  get isAnyDraining(): boolean {
    return [...this.closed.values()].some((drain) => drain?.isDraining === true);
  }

  /** Describes the moves that begin now, for the trace. */
  describeNew(): readonly string[] {
    return this.underWay
      .filter(({ since }) => since === this.#now())
      .map(({ units, from, to, isSuccessorFirst, asker }) => {
        const order = isSuccessorFirst ? 'successor-first' : 'stop-first';
        return `move of ${units.join(' ')} from ${from} to ${to}, ${order}, for a ${asker}`;
      });
  }

  /** Whether a rolling update has ended because a unit ran on no other machine. */
  hasGivenUp(units: readonly string[]): boolean {
    return this.#moves.moves.some(
      (move) => move.isOver && move.units.some((u) => units.includes(u)),
    );
  }

  /** Returns the move that a unit is part of, or was until at most `ms` ago. */
  moveOf(unit: string, ms: number): Move | null {
    const last = this.#lastMoves.get(unit);
    if (last === undefined) return null;
    return (last.endedAt ?? Infinity) >= this.#now() - ms ? last.move : null;
  }

  /** Whether the machine is drained, or was until at most `ms` ago. */
  wasDrained(machine: string, ms: number): boolean {
    const isDrained = (this.closed.get(machine) ?? null) !== null;
    return isDrained || (this.#drainEndedAt.get(machine) ?? -Infinity) >= this.#now() - ms;
  }

  readMoves(record: 'moves' | 'rebalance', value: Fields | null): void {
    const before = new Map(this.#moves[record].map((move) => [keyOf(move), move]));
    const stored = (value?.['moves'] ?? []) as readonly Fields[];
    this.#moves[record] = stored.map((fields) => {
      const move = readMove(fields, this.#now());
      return { ...move, since: before.get(keyOf(move))?.since ?? move.since };
    });
    const moving = new Set(this.underWay.flatMap(({ units }) => units));
    for (const [unit, last] of this.#lastMoves) {
      if (!moving.has(unit)) last.endedAt ??= this.#now();
    }
    for (const move of this.underWay) {
      for (const unit of move.units) this.#lastMoves.set(unit, { move, endedAt: null });
    }
  }

  readMaintenance(machine: string, value: Fields | null): void {
    const task = value?.['task'] as Fields | undefined;
    if (task === undefined && (this.closed.get(machine) ?? null) !== null) {
      this.#drainEndedAt.set(machine, this.#now());
    }
    if (task?.['state'] !== 'rebooting') this.rebootingSince.delete(machine);
    else if (!this.rebootingSince.has(machine)) this.rebootingSince.set(machine, this.#now());
    if (value === null) this.closed.delete(machine);
    else this.closed.set(machine, task === undefined ? null : readDrain(task));
  }
}

function readDrain(task: Fields): Drain {
  return {
    isDraining: task['state'] === 'draining',
    isForced: task['isForced'] === true,
    failed: Object.keys(task['failed'] ?? {}),
  };
}

function readMove(fields: Fields, since: number): Move {
  const units = fields['units'] as readonly { readonly unit: string }[];
  const requester = (fields['asker'] ?? { type: 'rebalance' }) as {
    readonly type: Move['asker'];
    readonly machine?: string;
  };
  return {
    units: units.map(({ unit }) => unit),
    from: String(fields['from']),
    to: String(fields['to']),
    isSuccessorFirst: fields['order'] === 'successor-first',
    asker: requester.type,
    drained: requester.machine ?? null,
    isOver: fields['isOver'] === true,
    since,
  };
}

function keyOf({ units, from, to, asker }: Move): string {
  return `${asker} ${from} ${to} ${units.join(' ')}`;
}
