/** Both times are ms of the monotonic clock. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

export interface Request extends Span {
  /** Requests are numbered from 0 as they begin. */
  readonly number: number;
  readonly kind: 'page' | 'order';
  readonly status: number | null;
  /** A page gives its title and its server, and an order its id. A failed request has null. */
  readonly answer: string | null;
  readonly error: string | null;
}

export interface Row {
  readonly event: string;
  readonly requests: readonly Request[];
  readonly mayFail: boolean;
}

/** Returns the requests that began before a time, in order, or null while one of them may be open. */
export function begunBefore(ended: readonly Request[], time: number): Request[] | null {
  const sorted = ended.toSorted((a, b) => a.number - b.number);
  const next = sorted.findIndex(({ from }) => from >= time);
  return sorted[next]?.number === next ? sorted.slice(0, next) : null;
}

/** Gives the orders in a reboot of the database a row. Failures other than 503 stay in the first. */
export function splitAtReboot(row: Row, reboot: Span): Row[] {
  const isApart = ({ kind, from, to, status, error }: Request): boolean =>
    kind === 'order' &&
    to >= reboot.from &&
    from <= reboot.to &&
    (error === null || status === 503);
  return [
    { ...row, requests: row.requests.filter((request) => !isApart(request)) },
    {
      event: "orders while the database's machine reboots",
      requests: row.requests.filter(isApart),
      mayFail: true,
    },
  ];
}

export function isGood(row: Row): boolean {
  return row.requests.length > 0 && (row.mayFail || failuresOf(row).length === 0);
}

/** Returns the counts of a row, and a line for each kind of failure. */
export function summaryOf(row: Row): string {
  const failures = failuresOf(row);
  const began = row.requests[0]?.from ?? 0;
  const reasonOf = ({ kind, error }: Request): string => `${kind}: ${error}`;
  const lines = [...new Set(failures.map(reasonOf))].map((reason) => {
    const times = failures
      .filter((failure) => reasonOf(failure) === reason)
      .map(({ from }) => seconds(from - began));
    return `\n   ${times.length} × ${reason} (sent from ${times[0]} to ${times.at(-1)})`;
  });
  return `=> ${row.event}: ${row.requests.length} requests, ${failures.length} failed${lines.join('')}`;
}

export function markdownOf(rows: readonly Row[]): string {
  const head = ['event', 'requests', 'failed', 'slowest answer'];
  const body = rows.map((row) => {
    const times = row.requests.flatMap(({ from, to, error }) => (error === null ? to - from : []));
    const counts = [row.requests, failuresOf(row)].map(({ length }) => length.toLocaleString('en'));
    return [row.event, ...counts, times.length === 0 ? '' : seconds(Math.max(...times))];
  });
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
