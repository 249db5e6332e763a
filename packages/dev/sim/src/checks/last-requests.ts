import type { Checker } from './checker.ts';
import type { Difference } from './can-take.ts';
import type { World } from '../world.ts';

/** `start`: the unit has to run. `stop`: a running unit has to end. `other`: neither. */
type RequestKind = 'start' | 'stop' | 'other';

interface LastRequest {
  readonly kind: RequestKind;
  readonly at: number;
  /** Machines that were absent at that time, or on which the store showed the unit as down. */
  readonly downOn: ReadonlySet<string>;
  /** Machines that were absent when it was sent or confirmed. */
  readonly absent: Set<string>;
}

/** The last request for each unit, and whether muster has confirmed it. */
export class LastRequests {
  readonly #now: () => number;
  readonly #world: World;
  readonly #begun = new Map<string, LastRequest>();
  readonly #confirmed = new Set<LastRequest>();

  constructor(now: () => number, world: World) {
    this.#now = now;
    this.#world = world;
  }

  /**
   * Records a request. @returns to be called when muster has confirmed that the request is stored
   */
  begin(unit: string, kind: RequestKind): () => void {
    const absent = this.#absentMachines();
    const places = this.#world.assignmentsOf(unit).filter(({ machine }) => {
      const state = this.#world.states.get(`${machine}/${unit}`)?.['activeState'];
      return state === 'inactive' || state === 'failed' || absent.has(machine);
    });
    const downOn = new Set(places.map(({ machine }) => machine));
    const request = { kind, at: this.#now(), downOn, absent };
    const before = this.#begun.get(unit);
    if (before !== undefined) this.#confirmed.delete(before);
    this.#begun.set(unit, request);
    return () => {
      for (const machine of this.#absentMachines()) request.absent.add(machine);
      if (this.#begun.get(unit) === request) this.#confirmed.add(request);
    };
  }

  #absentMachines(): Set<string> {
    const absences = [...this.#world.absentSince];
    return new Set(absences.flatMap(([id, since]) => (since === null ? [] : [id])));
  }

  /** U1, for a settled cluster: returns units whose last request was not carried out. */
  differences(checker: Checker): Difference[] {
    return [...this.#begun].flatMap(([unit, request]) => {
      if (!this.#confirmed.has(request)) return [];
      return this.#world.assignmentsOf(unit).flatMap(({ machine, assignment }) => {
        if (assignment.role !== 'holder') return [];
        const seen = this.#ignoredRequest(checker, { unit, machine, request });
        return seen === null ? [] : [{ invariant: 'U1' as const, about: [unit], seen }];
      });
    });
  }

  #ignoredRequest(
    checker: Checker,
    { unit, machine, request }: { unit: string; machine: string; request: LastRequest },
  ): string | null {
    const { kind, at, downOn, absent } = request;
    // An earlier request that was delayed may have been stored after this one.
    const desired = this.#world.units.get(unit)?.desiredState;
    const upSince = checker.upSince(machine, unit);
    const ago = `${Math.round(this.#now() - at)} ms ago`;
    // musterd does not know whether a start by hand, while it was cut off, came after the stop.
    const isByHand = absent.has(machine) && checker.startedByHost.has(`${machine}/${unit}`);
    const isStopped = kind === 'stop' && desired === 'loaded' && !isByHand;
    if (isStopped && upSince !== null && upSince < at) {
      return `a client stopped ${unit} ${ago}, and it still runs on ${machine}`;
    }
    const unitKind = this.#world.contentOf(unit)?.kind;
    const isToRun = desired === 'launched' && (unitKind === 'service' || unitKind === 'always');
    const isDownSince = checker.lastUp.get(`${machine}/${unit}`) ?? Infinity;
    if (kind !== 'start' || !isToRun || upSince !== null || !downOn.has(machine)) return null;
    return isDownSince < at
      ? `a client started ${unit} ${ago}, and it is still down on ${machine}`
      : null;
  }
}
