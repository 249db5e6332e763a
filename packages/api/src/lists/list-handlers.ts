import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { ClusterSnapshot } from '@muster/core';
import { sendJsonText } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { ResponseCache, toJsonBuffer } from '../http/response-cache.ts';
import { readRevisionQuery } from '../v1/read-request.ts';
import { ListDeltaHistory } from './list-history.ts';
import { snapshotForRequest, etcdOutageField } from './list-snapshot.ts';
import type { ApiContext } from '../http/context.ts';

type RenderFor = (snapshot: ClusterSnapshot, exchange: HttpExchange) => object;
type Handler = (exchange: HttpExchange) => Promise<void>;

type Context = Pick<ApiContext, 'units' | 'clock'>;

/** Creates a handler that renders a snapshot, and adds `silentSince` during an outage of etcd. */
export function snapshotGetHandler(context: Context, render: RenderFor): Handler {
  return async (exchange) => {
    const body = render(await snapshotForRequest(exchange, context), exchange);
    await sendList(exchange, toJsonBuffer({ ...body, ...(await etcdOutageField(context)) }));
  };
}

/**
 * Like `snapshotGetHandler`, but renders only once for each snapshot, and supports `?since=`.
 * @param field - the field of the body that has the rows. All others are always sent in full.
 */
export function incrementalListHandler<Field extends string, Row>(
  context: Context,
  field: Field,
  keyOf: (row: Row) => string,
  render: (snapshot: ClusterSnapshot) => Readonly<Record<NoInfer<Field>, readonly Row[]>>,
): Handler {
  const texts = new ResponseCache<object>();
  const plainTexts = new ResponseCache<ClusterSnapshot>();
  // All snapshots of a view share the map of units, so this cache is freed with an idle view.
  const byView = new WeakMap<
    ClusterSnapshot['units'],
    { snapshot: ClusterSnapshot; body: object; history: ListDeltaHistory<Row> }
  >();
  const textOf = (snapshot: ClusterSnapshot, since: number): Buffer => {
    let kept = byView.get(snapshot.units);
    if (kept?.snapshot !== snapshot) {
      const body = render(snapshot);
      kept = { snapshot, body, history: kept?.history ?? new ListDeltaHistory(keyOf) };
      kept.history.add(snapshot.revision, body[field]);
      byView.set(snapshot.units, kept);
    }
    const changes = kept.history.since(since);
    if (changes === null) return texts.of(kept.body, whole);
    return toJsonBuffer({ ...kept.body, [field]: changes.rows, since, gone: changes.gone });
  };
  return async (exchange) => {
    const since = readRevisionQuery(exchange.query, 'since');
    const snapshot = await snapshotForRequest(exchange, context);
    // The history of rows is kept only if a client follows the list with `?since=`.
    const text = exchange.query.has('since')
      ? textOf(snapshot, since)
      : plainTexts.of(snapshot, render);
    const { silentSince } = await etcdOutageField(context);
    await sendList(exchange, silentSince === undefined ? text : withSilence(text, silentSince));
  };
}

const whole = (body: object): object => body;

/** Adds `silentSince` as the last field of a JSON object that has other fields. */
function withSilence(text: Buffer, silentSince: number): Buffer {
  const others = text.subarray(0, text.lastIndexOf('}'));
  return Buffer.concat([others, Buffer.from(`,"silentSince":${silentSince}}\n`)]);
}

const largestPlainBytes = 64 * 1024;
/** Responses to `?since=` are compressed from this smaller size on, because they are frequent. */
const largestPlainChange = 4 * 1024;

/** Caches the gzip form for as long as its text is cached, which is for one revision. */
const compressed = new WeakMap<Buffer, Promise<Buffer>>();

/** Sends the JSON text of a list, with gzip if it is long and the client accepts that. */
export async function sendList({ req, res, query }: HttpExchange, text: Buffer): Promise<void> {
  if (text.length <= (query.has('since') ? largestPlainChange : largestPlainBytes))
    return sendJsonText(res, 200, text);
  res.setHeader('Vary', 'Accept-Encoding');
  if (!acceptsGzip(req.headers['accept-encoding'] ?? '')) return sendJsonText(res, 200, text);
  const compressing = compressed.get(text) ?? promisify(gzip)(text);
  compressed.set(text, compressing);
  const body = await compressing;
  res.setHeader('Content-Encoding', 'gzip');
  sendJsonText(res, 200, body);
}

function acceptsGzip(header: string): boolean {
  return header.split(',').some((entry) => {
    const [coding, weight = 'q=1'] = entry.split(';').map((part) => part.trim().toLowerCase());
    return coding === 'gzip' && Number(weight.slice('q='.length)) > 0;
  });
}
