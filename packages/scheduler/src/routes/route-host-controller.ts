import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitAddressesWrite, Leadership } from '@muster/core/interfaces/leadership';
import type { RouteHost } from '@muster/core/model/route';
import type { Revision } from '@muster/core/model/unit';
import type { Clock } from '@muster/core/runtime/clock';
import { warnOnce } from '@muster/core/runtime/log';
import type { Log } from '@muster/core/runtime/log';
import { planRouteHostOwners } from './plan-hosts.ts';

interface Parts {
  readonly leadership: Pick<Leadership, 'writeRoute'>;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly log: Log;
}

interface RouteHostWrites {
  readonly writes: readonly {
    readonly host: string;
    /** Null deletes the record. */
    readonly record: RouteHost | null;
    readonly expect: Revision;
  }[];
  /** When to decide again even if no record changes, in boot-clock ms. Null if there is no need. */
  readonly wakeAt: number | null;
}

/** A deadline in boot-clock ms for each host, valid while its record has this mod revision. */
type Times = Map<string, { readonly revision: Revision; readonly at: number }>;

/** An unused host's record is kept for this long, so that a return needs no new certificate. */
const unusedMs = 3_600_000;
const retryMs = 1_000;
/** The most writes in one pass. Each is a transaction of its own, and delays placements. */
const maxWrites = 50;
/** From this many units and hosts on, planning is throttled, as it would dominate each pass. */
const manyRecords = 500;

/** Keeps the records `route/<host>` up to date, for one term of a leader. */
export class RouteHostController {
  readonly #parts: Parts;
  #removals: Times = new Map();
  /** Delays retries, because the snapshot may just not show the last write yet. */
  readonly #retries: Times = new Map();
  #failures = 0;
  /** Until this time in boot-clock ms, planning is skipped unless a routed address changes. */
  #restsUntil = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Decides which records to write now. The parameters are those of `planRouteHostOwners`. */
  decide(
    snapshot: ClusterSnapshot,
    routed: ReadonlySet<string>,
    addresses: readonly UnitAddressesWrite[],
  ): RouteHostWrites {
    if (routed.size + snapshot.routes.size === 0) return { writes: [], wakeAt: null };
    const now = this.#parts.clock.monotonic();
    if (now < this.#restsUntil && !addresses.some(({ unit }) => routed.has(unit)))
      return { writes: [], wakeAt: this.#restsUntil };
    const plan = planRouteHostOwners(snapshot, routed, addresses);
    const due: RouteHostWrites['writes'][number][] = plan.writes.map((record) => {
      return { host: record.host, record, expect: record.modRevision };
    });
    const before = this.#removals;
    this.#removals = new Map();
    let wakeAt: number | null = null;
    // Remove nothing while a record is unreadable, because it may refer to any host.
    for (const { host, modRevision: revision } of snapshot.corrupt.length > 0 ? [] : plan.unused) {
      const known = before.get(host);
      const at = known?.revision === revision ? known.at : now + unusedMs;
      this.#removals.set(host, { revision, at });
      if (now >= at) due.push({ host, record: null, expect: revision });
      else wakeAt = Math.min(at, wakeAt ?? at);
    }
    const isLarge = snapshot.units.size + snapshot.routes.size >= manyRecords;
    this.#restsUntil = isLarge && due.length === 0 ? now + retryMs : 0;
    for (const [host, { at }] of this.#retries) if (now >= at) this.#retries.delete(host);
    const writes = due.filter(({ host, expect }) => this.#retries.get(host)?.revision !== expect);
    return { writes: writes.slice(0, maxWrites), wakeAt: due.length > 0 ? now + retryMs : wakeAt };
  }

  /** Never rejects, so that units are placed even if these writes fail. */
  async write({ writes }: RouteHostWrites): Promise<void> {
    const { leadership, clock, log } = this.#parts;
    try {
      for (const { host, record, expect } of writes) {
        if ((await leadership.writeRoute(host, record, expect)) !== 'committed') continue;
        this.#failures = 0;
        if (record === null)
          log.info({ host }, 'removed a host that no unit has named for an hour');
        else log.info({ host, paths: record.paths.map(({ path }) => path) }, 'routes have changed');
      }
    } catch (err) {
      this.#failures += 1;
      warnOnce(log, 'cannot store routes, will try again')(err, this.#failures);
    }
    for (const { host, expect } of writes)
      this.#retries.set(host, { revision: expect, at: clock.monotonic() + retryMs });
  }
}
