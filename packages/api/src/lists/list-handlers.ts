import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { ControlContext } from '@muster/control/common/context';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ErrorCode } from '@muster/protocol/schemas/error-codes';
import { listFreshnessQuery } from '@muster/protocol/schemas/queries';
import { sendJsonText, toJsonBuffer } from '../http/exchange.ts';
import type { HttpExchange, JsonText, Sent } from '../http/exchange.ts';
import type { Handler } from '../v1/define-operations.ts';
import { readRevisionQuery } from '../v1/read-request.ts';
import { ListDeltaHistory } from './list-history.ts';
import { etcdOutageField, snapshotForRequest } from './list-snapshot.ts';

type RenderFor<Body> = (
  snapshot: ClusterSnapshot,
  exchange: HttpExchange,
  context: ControlContext,
) => Body;

type Context = Pick<ControlContext, 'units' | 'clock'>;

/** The common fields of the GET operations that show readers a snapshot of the cluster. */
export const snapshotRead = { roles: ['reader'], query: listFreshnessQuery } as const;

/** Declares a GET operation for readers, whose response is rendered from a snapshot. */
export function snapshotGetOperation<Body extends object>(
  summary: string,
  render: RenderFor<Body>,
  errors: readonly ErrorCode[] = [],
) {
  return { ...snapshotRead, summary, errors, handle: snapshotGetHandler(render) };
}

export function snapshotGetHandler<Body extends object>(
  render: RenderFor<Body>,
): Handler<Promise<Sent<Body>>> {
  return async (exchange, context) => {
    const body = render(await snapshotForRequest(exchange, context), exchange, context);
    return sendSnapshotBody(exchange, context, body);
  };
}

/** Sends what was rendered from a snapshot, and adds `silentSince` during an outage of etcd. */
export async function sendSnapshotBody<Body extends object>(
  exchange: HttpExchange,
  context: Context,
  body: Body,
): Promise<Sent<Body>> {
  return sendList(exchange, toJsonBuffer({ ...body, ...(await etcdOutageField(context)) }));
}

/**
 * Like `snapshotGetHandler`, but renders only once for each snapshot, and supports `?since=`.
 * @param field - the field of the body that has the rows. All others are always sent in full.
 */
export function incrementalListHandler<
  Field extends string,
  Row,
  Body extends Readonly<Record<Field, readonly Row[]>>,
  C extends Context,
>(
  field: Field,
  keyOf: (row: Row) => string,
  render: (snapshot: ClusterSnapshot, context: C) => Body,
): (exchange: HttpExchange, context: C) => Promise<Sent<Body>> {
  // Clients poll long lists, and rendering 20,000 rows takes a tenth of a second.
  const texts = new WeakMap<object, Buffer>();
  // All snapshots of a view share the map of units, so this cache is freed with an idle view.
  const byView = new WeakMap<
    ClusterSnapshot['units'],
    { snapshot: ClusterSnapshot; body: object; history: ListDeltaHistory<Row> }
  >();
  const textOf = (snapshot: ClusterSnapshot, since: number, context: C): Buffer => {
    let kept = byView.get(snapshot.units);
    if (kept?.snapshot !== snapshot) {
      const body = render(snapshot, context);
      kept = { snapshot, body, history: kept?.history ?? new ListDeltaHistory(keyOf) };
      kept.history.add(snapshot.revision, body[field]);
      byView.set(snapshot.units, kept);
    }
    const changes = kept.history.since(since);
    if (changes === null)
      return texts.getOrInsertComputed(kept.body, () => toJsonBuffer(kept.body));
    return toJsonBuffer({ ...kept.body, [field]: changes.rows, since, gone: changes.gone });
  };
  return async (exchange, context) => {
    const since = readRevisionQuery(exchange.query, 'since');
    const snapshot = await snapshotForRequest(exchange, context);
    // The history of rows is kept only if a client follows the list with `?since=`.
    const text = exchange.query.has('since')
      ? textOf(snapshot, since, context)
      : texts.getOrInsertComputed(snapshot, () => toJsonBuffer(render(snapshot, context)));
    const { silentSince } = await etcdOutageField(context);
    return sendList<Body>(
      exchange,
      silentSince === undefined ? text : withSilence(text, silentSince),
    );
  };
}

/** Adds `silentSince` as the last field of a JSON object that has other fields. */
function withSilence(text: Buffer, silentSince: number): Buffer {
  const others = text.subarray(0, text.lastIndexOf('}'));
  return Buffer.concat([others, Buffer.from(`,"silentSince":${silentSince}}\n`)]);
}

const largestPlainBytes = 4 * 1024;

/** Caches the gzip form for as long as its text is cached, which is for one revision. */
const compressed = new WeakMap<Buffer, Promise<Buffer>>();

/** Sends the JSON text of a list, with gzip if it is long and the client accepts that. */
export async function sendList<Body>(
  { req, res }: HttpExchange,
  text: JsonText<Body>,
): Promise<Sent<Body>> {
  if (text.length <= largestPlainBytes) return sendJsonText(res, 200, text);
  res.setHeader('Vary', 'Accept-Encoding');
  if (!acceptsGzip(req.headers['accept-encoding'] ?? '')) return sendJsonText(res, 200, text);
  const body = await compressed.getOrInsertComputed(text, () => promisify(gzip)(text));
  res.setHeader('Content-Encoding', 'gzip');
  return sendJsonText<Body>(res, 200, body);
}

function acceptsGzip(header: string): boolean {
  return header.split(',').some((entry) => {
    const [coding, weight = 'q=1'] = entry.split(';').map((part) => part.trim().toLowerCase());
    return coding === 'gzip' && Number(weight.slice('q='.length)) > 0;
  });
}
