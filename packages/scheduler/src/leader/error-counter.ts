import { noTraffic, sumTraffic } from '@muster/core/model/traffic';
import type { CopyTraffic, ErrorComparison, TrafficCounts } from '@muster/core/model/traffic';
import { withTimeout } from '@muster/core/runtime/timeout';
import { copyKey } from '../hosts/copy-key.ts';
import type { CopyKey } from '../hosts/copy-key.ts';
import type { Model } from '../model/model.ts';
import { soakedRoutes } from '../os-packages/soak.ts';
import { pendingErrorChecks } from '../rolling-updates/error-checks.ts';
import type { ComparedCopies } from '../rolling-updates/error-checks.ts';
import type { TermContext } from './scheduler-options.ts';

const pollMs = 1_000;

type Side = 'tested' | 'baseline';
/** The answer of each proxy. */
type Poll = ReadonlyMap<string, ReadonlyMap<CopyKey, CopyTraffic>>;

interface Tally extends Record<Side, TrafficCounts> {
  /** The copies at the last poll. */
  readonly copies: Record<Side, ReadonlySet<CopyKey>>;
  /** The baseline's last minute before the tested copies began to serve. */
  readonly earlier: TrafficCounts;
}

/**
 * Polls the proxies while an update or a soak needs counts for `RouteErrorLimit=`. No pass waits for
 * a poll. Nothing is stored, so a new leader counts anew.
 */
export class ErrorCounter {
  readonly #context: TermContext;
  readonly #onCounts: () => void;
  readonly #tallies = new Map<string, Tally>();
  #wanted: readonly (ComparedCopies & { readonly isSideBySide: boolean })[] = [];
  #isPolling = false;
  #silentProxies = 0;
  #endPause: (() => void) | null = null;

  constructor(context: TermContext, onCounts: () => void) {
    this.#context = context;
    this.#onCounts = onCounts;
  }

  /** Returns the counts by `ComparedCopies.key`, and goes on with those that this model needs. */
  follow(model: Model): ReadonlyMap<string, ErrorComparison> {
    const { changes, packageUpdates, addresses } = model.snapshot;
    const known = new Set(this.#wanted.map(({ key }) => key));
    this.#wanted = [
      ...[...changes.values()].flatMap((each) => pendingErrorChecks(model, each.name, each)),
      ...[...packageUpdates.values()].flatMap(({ canary }) =>
        canary?.soak ? soakedRoutes(model, canary) : [],
      ),
    ].map((each) => {
      const others = each.baseline.map(({ unit, machine }) => addresses.get(unit)?.get(machine));
      return { ...each, isSideBySide: others.some((at) => at?.isUp && at.isStandby !== true) };
    });
    const counts = new Map<string, ErrorComparison>();
    for (const [key, { tested, baseline, earlier }] of this.#tallies) {
      const wanted = this.#wanted.find((each) => each.key === key);
      // Counts from the same period show an outage on both sides, which earlier ones would hide.
      const other =
        wanted?.isSideBySide && baseline.requests > 0 ? baseline : sumTraffic([baseline, earlier]);
      if (wanted === undefined) this.#tallies.delete(key);
      else counts.set(key, { tested, baseline: other, silentProxies: this.#silentProxies });
    }
    // The last minute of an only instance has to be read before its restart is over.
    if (this.#wanted.some(({ key }) => !known.has(key))) this.#endPause?.();
    if (this.#wanted.length > 0 && !this.#isPolling) void this.#pollWhileWanted();
    return counts;
  }

  async #pollWhileWanted(): Promise<void> {
    const { view, copyTraffic, clock, log, signal } = this.#context;
    if (copyTraffic === undefined) return;
    this.#isPolling = true;
    for (let last: Poll = new Map(); this.#wanted.length > 0 && !signal.aborted;) {
      const poll = new Map<string, Map<CopyKey, CopyTraffic>>();
      const wanted = this.#wanted;
      const urgent = new Promise<void>((resolve) => (this.#endPause = resolve));
      try {
        const snapshot = view.snapshot();
        const asked = snapshot.proxies.size;
        for (const [proxy, copies] of await copyTraffic(snapshot, signal))
          poll.set(proxy, new Map(copies.map((each) => [copyKey(each.unit, each.machine), each])));
        this.#silentProxies = Math.max(0, asked - poll.size);
        for (const each of wanted)
          this.#tallies.set(each.key, nextTally(this.#tallies.get(each.key), each, last, poll));
        this.#onCounts();
      } catch (err) {
        log.debug({ err }, 'cannot ask the proxies for their counts');
      }
      last = poll;
      await withTimeout(urgent, pollMs, clock, signal);
    }
    this.#isPolling = false;
  }
}

/** Adds what was counted between two polls, for the copies that were on the same side at both. */
function nextTally(before: Tally | undefined, now: ComparedCopies, last: Poll, poll: Poll): Tally {
  const keysOf = (side: Side) =>
    new Set(now[side].map(({ unit, machine }) => copyKey(unit, machine)));
  const copies = { tested: keysOf('tested'), baseline: keysOf('baseline') };
  const overProxies = (
    side: Side,
    read: (proxy: string, key: CopyKey) => TrafficCounts | undefined,
  ) => [...copies[side]].flatMap((key) => [...poll.keys()].map((proxy) => read(proxy, key)));
  if (before === undefined || before.copies.tested.size === 0) {
    const recent = sumTraffic(
      overProxies('baseline', (proxy, key) => poll.get(proxy)?.get(key)?.lastMinute),
    );
    const tally = before ?? { tested: noTraffic, baseline: noTraffic, earlier: noTraffic };
    return { ...tally, copies, earlier: recent.requests > 0 ? recent : tally.earlier };
  }
  const counted = (side: Side): TrafficCounts => {
    const increases = overProxies(side, (proxy, key) => {
      const [from = noTraffic, to = noTraffic] = [last, poll].map(
        (each) => each.get(proxy)?.get(key)?.total,
      );
      const [requests, errors] = [to.requests - from.requests, to.errors - from.errors];
      // The totals begin anew with a new musterd.
      const isValid = last.has(proxy) && errors >= 0 && requests >= errors;
      return isValid && before.copies[side].has(key)
        ? { ...noTraffic, requests, errors }
        : noTraffic;
    });
    return sumTraffic([before[side], ...increases]);
  };
  return { ...before, copies, tested: counted('tested'), baseline: counted('baseline') };
}
