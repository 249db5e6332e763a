import type { NumberMapStore } from '@muster/core/interfaces/unit-ports';
import type { HealthCheckState } from '@muster/core/model/check-state';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { isActive } from '@muster/core/status/activity';
import { stalledStartMs } from '@muster/core/status/stall-times';
import type { UnitInput } from '../decide/unit-task.ts';
import type { RunningServiceFile } from './service-files.ts';

export interface UpHistoryOptions extends ClockAndLog {
  /** Stores the incarnation in which each unit was up. Without it, a restart forgets them. */
  readonly upHistoryStore?: NumberMapStore | undefined;
}

/** Units stay in the history when they leave, since they may return. The oldest ones are dropped. */
const maxUnits = 2000;

/**
 * Remembers, across boots, which services have been up on this machine. It covers only those whose
 * time limits allow a start to stall, because all others fail by themselves.
 */
export class UpHistory {
  readonly #options: UpHistoryOptions;
  #incarnations: Map<string, number> | undefined;

  constructor(options: UpHistoryOptions) {
    this.#options = options;
  }

  /** Records a service that is up. Returns whether it is not up now, but was before. */
  async observe(
    { unit, assignment, loaded }: UnitInput,
    file: RunningServiceFile | null,
    check: HealthCheckState | undefined,
  ): Promise<boolean> {
    if (assignment === null || file === null || !mayStall(file)) return false;
    const { upHistoryStore: store, log } = this.#options;
    const warn = (err: unknown): undefined => {
      log.warn({ err }, 'cannot keep the record of which units have been up');
    };
    const known = (this.#incarnations ??= new Map(await store?.load().catch(warn)));
    const wasUp = known.get(unit) === assignment.incarnation;
    if (!isActive(loaded) || (check !== undefined && check.status !== 'passing')) return wasUp;
    if (wasUp) return false;
    known.delete(unit);
    known.set(unit, assignment.incarnation);
    for (const oldest of [...known.keys()].slice(0, -maxUnits)) known.delete(oldest);
    // A slow or full disk must not delay the report that the unit is up.
    void store?.save(known).catch(warn);
    return false;
  }
}

function mayStall({ checked, text }: RunningServiceFile): boolean {
  return (
    (checked?.check.startMs ?? 0) > stalledStartMs || /^Timeout(?:Start)?Sec=/m.test(text ?? '')
  );
}
