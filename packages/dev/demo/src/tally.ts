/** Both times are ms of the monotonic clock. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

export interface Request extends Span {
  /** Requests are numbered from 0 as they begin. */
  readonly number: number;
  readonly kind: 'page' | 'order';
  /** The first two are HTTP/1.1. */
  readonly connection: 'new' | 'kept' | 'HTTP/2';
  /** The value of the header Idempotency-Key. */
  readonly key: string;
  /** A page gives its title and its server, and an order its id. Null: there was none. */
  readonly answer: string | null;
  readonly error: string | null;
}

export interface Row {
  readonly event: string;
  readonly requests: readonly Request[];
  /** When the command ran that cut a machine's power or cable. Requests may fail for a while. */
  readonly cut?: Span;
  /** Any number of requests may fail. */
  readonly mayFail?: true;
  /** The scene has found a fault that the requests do not show. */
  readonly hasFailed?: boolean;
}

/** Returns the requests that began before a time, in order, or null while one of them may be open. */
export function begunBefore(ended: readonly Request[], time: number): Request[] | null {
  const sorted = ended.toSorted((a, b) => a.number - b.number);
  const next = sorted.findIndex(({ from }) => from >= time);
  return sorted[next]?.number === next ? sorted.slice(0, next) : null;
}

/**
 * Returns the ms from the beginning of a cut until new connections work for good: until the first
 * answer to a request that has begun after the cut, and after all that have failed. Null: none has.
 */
export function recoveryMs(
  requests: readonly Request[],
  kind: Request['kind'],
  cut: Span,
): number | null {
  const fresh = requests.filter((each) => each.kind === kind && each.connection === 'new');
  const since = Math.max(
    cut.to,
    ...fresh.flatMap(({ from, error }) => (error === null ? [] : from)),
  );
  const ends = fresh.filter(({ from }) => from > since).map(({ to }) => to);
  return ends.length === 0 ? null : Math.min(...ends) - cut.from;
}

/** Returns the orders that the database has exactly once, with the id that was confirmed. */
export function storedOnce(
  confirmed: readonly Request[],
  stored: readonly { readonly id: number; readonly key: string }[],
): Request[] {
  return confirmed.filter(({ key, answer }) => {
    const ids = stored.filter((row) => row.key === key).map(({ id }) => id);
    return ids.join() === answer;
  });
}

export function isGood(row: Row): boolean {
  const { requests, cut } = row;
  if (requests.length === 0 || row.hasFailed === true) return false;
  if (cut === undefined) return row.mayFail ?? failuresOf(row).length === 0;
  const after = (kind: Request['kind']): number => recoveryMs(requests, kind, cut) ?? Infinity;
  return after('page') <= 5000 && after('order') <= 40_000;
}

/** Returns the counts of a row, and a line for each kind of failure. */
export function summaryOf(row: Row): string {
  const failures = failuresOf(row);
  const began = row.requests[0]?.from ?? 0;
  const reasonOf = ({ kind, connection, error }: Request): string =>
    `${kind}, ${connection}: ${error}`;
  const lines = [...new Set(failures.map(reasonOf))].map((reason) => {
    const times = failures
      .filter((failure) => reasonOf(failure) === reason)
      .map(({ from }) => seconds(from - began));
    return `\n   ${times.length} × ${reason} (sent from ${times[0]} to ${times.at(-1)})`;
  });
  if (row.cut !== undefined) {
    const { requests, cut } = row;
    const after = (kind: Request['kind']): string => {
      const ms = recoveryMs(requests, kind, cut);
      return ms === null ? `no ${kind}s` : `${kind}s after ${seconds(ms)}`;
    };
    lines.push(`\n   New connections get ${after('page')}, and ${after('order')}.`);
  }
  return `=> ${row.event}: ${row.requests.length} requests, ${failures.length} failed${lines.join('')}`;
}

export function markdownOf(rows: readonly Row[]): string {
  const head = ['event', 'failed pages', 'slowest', 'failed orders', 'slowest'];
  const body = rows.map(({ event, requests }) => [
    event,
    ...['page', 'order'].flatMap((wanted) => {
      const all = requests.filter(({ kind }) => kind === wanted);
      const times = all.flatMap(({ from, to, error }) => (error === null ? to - from : []));
      const counts = [all.length - times.length, all.length].map((n) => n.toLocaleString('en'));
      return [counts.join(' of '), times.length === 0 ? '' : seconds(Math.max(...times))];
    }),
  ]);
  const widths = head.map((_, i) => Math.max(...[head, ...body].map((row) => row[i]?.length ?? 0)));
  return [head, widths.map((width) => '-'.repeat(width)), ...body]
    .map((cells) => `| ${cells.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join(' | ')} |`)
    .join('\n');
}

function failuresOf({ requests }: Row): Request[] {
  return requests.filter(({ error }) => error !== null);
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
