import { isPostBackend } from './reuse.ts';

/** HAProxy's counters for one route, or for one server of it, since the start of a worker. */
export interface CounterRow {
  /** The route's main backend. */
  readonly backend: string;
  /** The server's `IP:PORT`. Null for the route as a whole. */
  readonly address: string | null;
  readonly requests: number;
  readonly errors: number;
  /** The moving average of the response time, over about 1,000 requests. */
  readonly meanMs: number;
}

export interface WorkerCounters {
  readonly pid: number;
  /** The worker is stopping and has no clients left. */
  readonly isFinal: boolean;
  /** The keys are unique within the worker. */
  readonly rows: ReadonlyMap<string, CounterRow>;
}

/** Asks for backends and servers last, so that a worker without clients has its final counts. */
export const countersQuery = 'show info;show stat -1 6 -1';

const responseColumns = ['1xx', '2xx', '3xx', '4xx', '5xx'].map((kind) => `hrsp_${kind}`);

/** Parses the response to `countersQuery`. Null if it is truncated. */
export function parseCounters(answer: string): WorkerCounters | null {
  const [, header, body = ''] = /^# (pxname,.*)\n([^]*?)\n\n/m.exec(answer) ?? [];
  const info = (name: string): number =>
    Number(new RegExp(`^${name}: (\\d+)`, 'm').exec(answer)?.[1]);
  if (header === undefined) return null;
  const columns = new Map(header.split(',').map((name, index) => [name, index]));
  const rows = new Map<string, CounterRow>();
  for (const [line, name = '', backend = '', server = ''] of body.matchAll(
    /^((?:reuse:|once:)?((?:host|path):[^,]+)),([^,]+),.*/gm,
  )) {
    const cells = line.replace(/"[^"]*"/g, '').split(',');
    const cell = (column: string): string => cells[columns.get(column) ?? -1] ?? '';
    const count = (column: string): number => Number(cell(column));
    const isRetry = name !== backend && server.startsWith('retry');
    const isRoute = server === 'BACKEND' || isRetry;
    const responses = responseColumns.reduce((sum, each) => sum + count(each), 0);
    // The 502 and 504 that HAProxy sends in a server's place are only in `eresp`. HAProxy 3.0 counts
    // some twice there, and retries too, so it is limited to the requests that ended unanswered.
    const ended = count('stot') - count('scur') - count('wredis');
    // If a server closes during an upload, HAProxy 2.6 may record its 502 without a status.
    const missing = isRoute ? count('hrsp_other') - count('cli_abrt') : ended - responses;
    // A POST that a slot has dropped gets its 502 by a retry. A failed connect is only in `wredis`.
    const dropped = isPostBackend(name) && !isRoute ? count('wretr') : 0;
    const unanswered = dropped + Math.min(count('eresp'), Math.max(0, missing));
    const key = `${name}/${isRoute ? '' : server}`;
    // The main backend has counted the retried requests too. A backend's row follows its servers.
    const add = (field: 'requests' | 'errors', value: number): number =>
      (rows.get(key)?.[field] ?? 0) + (isRetry ? -value : value);
    rows.set(key, {
      backend,
      address: isRoute ? null : cell('addr').replace(/[[\]]/g, ''),
      requests: add('requests', responses + unanswered),
      errors: add('errors', count('hrsp_5xx') + unanswered),
      meanMs: count('rtime'),
    });
  }
  return { pid: info('Pid'), isFinal: info('Stopping') > 0 && info('CurrConns') === 0, rows };
}
