import type { Address } from '@muster/core/model/address';
import { noTraffic, sumTraffic, trafficHistoryMinutes } from '@muster/core/model/traffic';
import type {
  CopyTraffic,
  LocalTraffic,
  RouteTraffic,
  TrafficCounts,
} from '@muster/core/model/traffic';
import { isIpAddress } from '@muster/core/options/ports';
import { routeKey } from '@muster/core/routes/backends';
import type { Clock } from '@muster/core/runtime/clock';
import { Mutex } from '@muster/core/runtime/concurrency';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import type { CounterRow, WorkerCounters } from '../haproxy/counters.ts';
import { addressKey, backendNameOf, backendServerName } from '../haproxy/tables.ts';
import { isRouteFailing, nextErrorStreak } from './failing-routes.ts';
import type { ErrorStreak } from './failing-routes.ts';
import type { ProxyDependencies, SharedProxyState } from './proxy-state.ts';

const minuteMs = 60_000;
const sampleMs = 5_000;
/** An old worker cannot exit before its last sample, and a stop of the proxy waits for it. */
const drainingSampleMs = 1_000;
/** Readers share a sample of this age, so that they cannot keep HAProxy busy. */
const freshMs = 250;

type Increase = CounterRow & { readonly counts: TrafficCounts };

/** A total, and the counts of the last minutes. */
class TrafficSeries {
  total = noTraffic;
  readonly #samples: { readonly at: number; counts: TrafficCounts }[] = [];

  add(counts: TrafficCounts, now: number, keptMinutes: number): void {
    this.total = sumTraffic([this.total, counts]);
    const last = this.#samples.at(-1);
    if (last && now - last.at < sampleMs) last.counts = sumTraffic([last.counts, counts]);
    else this.#samples.push({ at: now, counts });
    while (now - (this.#samples[0]?.at ?? now) >= keptMinutes * minuteMs) this.#samples.shift();
  }

  forgetMinutes(): void {
    this.#samples.length = 0;
  }

  minutes(length: number, now: number): TrafficCounts[] {
    const minutes = Array.from({ length }, () => noTraffic);
    for (const { at, counts } of this.#samples) {
      const age = Math.floor((now - at) / minuteMs);
      if (age < length) minutes[age] = sumTraffic([minutes[age], counts]);
    }
    return minutes;
  }
}

/** Adds up the counters of all HAProxy workers, in memory only. */
export class TrafficMeter implements LocalTraffic {
  readonly loop: ReconcileLoop;
  readonly #host: ProxyDependencies['host'];
  readonly #clock: Clock;
  readonly #state: SharedProxyState;
  readonly #reads = new Mutex();
  /** The highest counts seen in each worker, by its pid. */
  readonly #workers = new Map<number, { at: number; rows: Map<string, CounterRow> }>();
  /** By main backend. */
  readonly #routes = new Map<string, TrafficSeries>();
  /** By `addressKey`. */
  #copies = new Map<string, { address: Address; series: TrafficSeries }>();
  /** By `routeKey`. */
  #streaks = new Map<string, ErrorStreak>();
  #sampledAt: number | null = null;

  constructor({ host, clock, log }: ProxyDependencies, state: SharedProxyState) {
    this.#host = host;
    this.#clock = clock;
    this.#state = state;
    this.loop = new ReconcileLoop({
      clock,
      pass: () => this.#reads.run(() => this.#sample()),
      resyncMs: sampleMs,
      restMs: () => 50,
      onFailure: (err) => log.debug({ err }, 'cannot read the counters of the proxy'),
    });
  }

  async routes(length: number, project?: string): Promise<RouteTraffic[]> {
    const now = await this.#refresh();
    return this.#loadedRoutes()
      .filter(({ host }) => project === undefined || this.#projectOf(host) === project)
      .flatMap(({ route, backend }) => {
        const minutes = this.#routes.get(backend)?.minutes(length, now) ?? [];
        return minutes.some(({ requests }) => requests > 0) ? { route, minutes } : [];
      });
  }

  async copies(): Promise<CopyTraffic[]> {
    const now = await this.#refresh();
    return [...this.#copies.values()].flatMap(({ address: { unit, machine }, series }) => {
      const { total } = series;
      return total.requests === 0
        ? []
        : { unit, machine, total, lastMinute: sumTraffic(series.minutes(1, now)) };
    });
  }

  totals(): ReadonlyMap<string, TrafficCounts> {
    return new Map(
      this.#loadedRoutes().map(({ name, backend }) => [
        name,
        this.#routes.get(backend)?.total ?? noTraffic,
      ]),
    );
  }

  #projectOf(host: string): string | null | undefined {
    const records = this.#state.records();
    if (typeof records === 'string') throw new Error('the proxy has not read its routes from etcd');
    return records.routes.records.get(host)?.project;
  }

  #loadedRoutes() {
    const { structure, trial } = this.#state.stored;
    return (trial ?? structure).hosts.flatMap(({ host, paths }) =>
      paths.map(({ path, isPlain }) => {
        const route = routeKey({ host, path });
        const name = (isPlain ? 'http://' : '') + (path === '/' ? host : route);
        return { host, route, name, backend: backendNameOf(route) };
      }),
    );
  }

  /** Returns the time of a fresh sample. */
  #refresh(): Promise<number> {
    return this.#reads.run(async () => {
      if (this.#clock.monotonic() - (this.#sampledAt ?? -Infinity) >= freshMs) await this.#sample();
      return this.#clock.monotonic();
    });
  }

  async #sample(): Promise<void> {
    const workers = (await this.#host.counters?.()) ?? [];
    const now = this.#clock.monotonic();
    const all = workers.flatMap((worker) => this.#increases(worker, now));
    // The first sample has the requests of an unknown time before this musterd.
    const increases = this.#sampledAt === null ? [] : all;
    this.#sampledAt = now;
    for (const { backend, address, counts } of increases) {
      if (address !== null) continue;
      const series = this.#routes.getOrInsertComputed(backend, () => new TrafficSeries());
      series.add(counts, now, trafficHistoryMinutes);
    }
    this.#countCopies(increases, now);
    this.#findFailingRoutes(increases, now);
    const loaded = new Set(this.#loadedRoutes().map(({ backend }) => backend));
    for (const backend of this.#routes.keys())
      if (!loaded.has(backend)) this.#routes.delete(backend);
    for (const [pid, { at }] of this.#workers) if (now - at > minuteMs) this.#workers.delete(pid);
    this.loop.setResync(workers.length > 1 ? drainingSampleMs : sampleMs);
  }

  #findFailingRoutes(increases: readonly Increase[], now: number): void {
    const ofRoutes = increases.filter(({ address }) => address === null);
    const byBackend = Map.groupBy(ofRoutes, ({ backend }) => backend);
    const up = [...this.#copies.values()].filter(({ address }) => address.isUp);
    const served = new Set(up.flatMap(({ address }) => address.routes ?? []).map(routeKey));
    const streaks = new Map<string, ErrorStreak>();
    for (const { route, backend } of this.#loadedRoutes()) {
      // Units that are down have problems of their own, or were stopped on purpose.
      if (!served.has(route)) continue;
      const before = this.#streaks.get(route) ?? null;
      const newErrors = sumTraffic(
        byBackend.get(backend)?.map(({ counts }) => counts) ?? [],
      ).errors;
      if (before === null && newErrors === 0) continue;
      const lastMinute = sumTraffic(this.#routes.get(backend)?.minutes(1, now) ?? []);
      const streak = nextErrorStreak(before, { newErrors, lastMinute }, now);
      if (streak !== null) streaks.set(route, streak);
    }
    this.#streaks = streaks;
    this.#state.failingRoutes = [...streaks].flatMap(([route, streak]) =>
      isRouteFailing(streak) ? route : [],
    );
  }

  #countCopies(increases: readonly Increase[], now: number): void {
    const records = this.#state.records();
    if (typeof records === 'string') return;
    const byServer = Map.groupBy(increases, ({ address }) => address);
    const before = this.#copies;
    this.#copies = new Map();
    for (const address of records.addresses.records.values()) {
      const { ip, routes, isUp, isStandby, modRevision } = address;
      if (routes === undefined || !isIpAddress(ip)) continue;
      const known = before.get(addressKey(address));
      const series = known?.series ?? new TrafficSeries();
      this.#copies.set(addressKey(address), { address, series });
      for (const port of new Set(routes.map((route) => route.port)))
        for (const { counts } of byServer.get(backendServerName({ ip, port })) ?? [])
          series.add(counts, now, 1);
      if (isUp && !isStandby && known && known.address.modRevision !== modRevision)
        series.forgetMinutes();
    }
  }

  #increases({ pid, rows }: WorkerCounters, now: number) {
    const seen = this.#workers.get(pid)?.rows ?? new Map<string, CounterRow>();
    this.#workers.set(pid, { at: now, rows: seen });
    return [...rows].flatMap(([key, row]) => {
      const before = seen.get(key) ?? noTraffic;
      // Counts that are differences dip while a response is under way.
      const requests = row.requests - before.requests;
      if (requests <= 0) return [];
      const errors = Math.min(requests, Math.max(0, row.errors - before.errors));
      seen.set(key, { ...row, errors: before.errors + errors });
      return { ...row, counts: { requests, errors, totalMs: requests * row.meanMs } };
    });
  }
}
