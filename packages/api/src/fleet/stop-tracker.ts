import type { DesiredState, Revision } from '@muster/core/model/unit';
import type { Clock } from '@muster/core/runtime/clock';
import { fleetctlRestartWorkaround } from './restart-workaround.ts';
import type { FleetUnitReading, TrackedFleetStop } from './restart-workaround.ts';

interface LoweredUnit {
  readonly lowering: TrackedFleetStop;
  /** When the PUT request or the last GET request came, in ms of `Clock.monotonic`. */
  readonly lastUse: number;
}

const maxUnits = 1000;
const maxIdleMs = 60_000;

/**
 * Remembers the units that a client has set from `launched` to `loaded` through this server, for
 * the workaround in `fleetctlRestartWorkaround`. Holds at most 1,000 units, and evicts the least recently used
 * one first, and any unit after a minute without a request.
 */
export class FleetStopTracker {
  readonly #clock: Pick<Clock, 'monotonic'>;
  /** In order of use, the most recent last. */
  readonly #units = new Map<string, LoweredUnit>();

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#units.size;
  }

  /** @param revision - the revision of the write that stopped the unit */
  record(name: string, revision: Revision): void {
    this.#use(name, { revision, doneSince: null });
    for (const [each, unit] of this.#units) {
      if (this.#units.size <= maxUnits && !this.#isTooOld(unit)) break;
      this.#units.delete(each);
    }
  }

  /** Returns the `currentState` for the response to a GET request, or null to omit the field. */
  show(name: string, found: Omit<FleetUnitReading, 'now'>): DesiredState | null {
    const unit = this.#units.get(name);
    if (unit === undefined) return found.currentState;
    this.#units.delete(name);
    if (this.#isTooOld(unit)) return found.currentState;
    const now = this.#clock.monotonic();
    const shown = fleetctlRestartWorkaround(unit.lowering, { ...found, now });
    if (shown.lowering !== null) this.#use(name, shown.lowering);
    return shown.currentState;
  }

  #use(name: string, lowering: TrackedFleetStop): void {
    this.#units.delete(name);
    this.#units.set(name, { lowering, lastUse: this.#clock.monotonic() });
  }

  #isTooOld({ lastUse }: LoweredUnit): boolean {
    return this.#clock.monotonic() - lastUse >= maxIdleMs;
  }
}
