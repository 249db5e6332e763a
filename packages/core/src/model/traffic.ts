/** The responses that proxies have counted in some period. */
export interface TrafficCounts {
  readonly requests: number;
  /** Responses with a status from 500 to 599. */
  readonly errors: number;
  /** The sum of the times until the responses' headers, estimated from HAProxy's moving average. */
  readonly totalMs: number;
}

export const noTraffic: TrafficCounts = { requests: 0, errors: 0, totalMs: 0 };

/** How many minutes of each route's traffic an ingress machine keeps in memory. */
export const trafficHistoryMinutes = 60;

export interface RouteTraffic {
  /** The route's `routeKey`. */
  readonly route: string;
  /** The last 60 s come first, then the 60 s before them, and so on. */
  readonly minutes: readonly TrafficCounts[];
}

export interface CopyTraffic {
  readonly unit: string;
  readonly machine: string;
  /** It may begin anew at any time, so only its increase has a meaning. */
  readonly total: TrafficCounts;
  /** Leaves out the time before the copy last came up, when it may have had another version. */
  readonly lastMinute: TrafficCounts;
}

/** The counts of this machine's proxy. Reads throw while HAProxy does not answer. */
export interface LocalTraffic {
  /** Omits routes without requests. */
  routes(minutes: number, project?: string): Promise<RouteTraffic[]>;
  copies(): Promise<CopyTraffic[]>;
  /** Returns the counts since the start of musterd, by the name of the route as in `Route=`. */
  totals(): ReadonlyMap<string, TrafficCounts>;
}

export function sumTraffic(all: readonly (TrafficCounts | undefined)[]): TrafficCounts {
  const sum = (field: keyof TrafficCounts): number =>
    all.reduce((total, each) => total + (each?.[field] ?? 0), 0);
  return { requests: sum('requests'), errors: sum('errors'), totalMs: sum('totalMs') };
}

/** Adds up several routes, or one route on several proxies, minute by minute. */
export function sumTrafficByMinute(all: readonly RouteTraffic[]): TrafficCounts[] {
  return (all[0]?.minutes ?? []).map((_, i) => sumTraffic(all.map(({ minutes }) => minutes[i])));
}

/** Formats the counts of one minute as requests a second, share of errors and mean response time. */
export function formatTraffic({ requests, errors, totalMs }: TrafficCounts) {
  const short = (value: number): number =>
    value < 10 ? Number(value.toPrecision(2)) : Math.round(value);
  if (requests === 0) return { rate: '0', errors: '-', time: '-' };
  return {
    rate: `${short(requests / 60)}`,
    errors: `${short((100 * errors) / requests)}%`,
    time: `${Math.round(totalMs / requests)}ms`,
  };
}

export function describeTraffic(minute: TrafficCounts): string {
  const { rate, errors, time } = formatTraffic(minute);
  return minute.requests === 0 ? 'no requests' : `${rate} requests/s, ${errors} 5xx, mean ${time}`;
}

/** The responses of the copies that `RouteErrorLimit=` judges, and of those it compares them with. */
export interface ErrorComparison {
  readonly tested: Omit<TrafficCounts, 'totalMs'>;
  readonly baseline: Omit<TrafficCounts, 'totalMs'>;
  /** The number of proxies that gave no counts in the last poll. */
  readonly silentProxies: number;
}
