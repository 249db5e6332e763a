import { basename, dirname, join } from 'node:path';
import * as fc from 'fast-check';
import protobuf from 'protobufjs';
import { decodeTxnResponse, decodeWatchResponse } from './responses.ts';
import { encodeTxnRequest } from './txn-request.ts';
import type { StoredKey } from '../store/store.ts';

// The reference is protobufjs with the definitions that come with etcd3.
const definitions = join(dirname(require.resolve('etcd3/package.json')), 'proto');
const root = new protobuf.Root();
root.resolvePath = (_, file) => join(definitions, basename(file));
root.loadSync('rpc.proto', { keepCase: true });

function encode(name: string, message: object): Buffer {
  const type = root.lookupType(name);
  return Buffer.from(type.encode(type.fromObject(message)).finish());
}

const text = fc.string({ unit: 'binary', minLength: 1, maxLength: 80, size: 'max' });
const revision = fc.oneof(
  fc.constantFrom(1, 2 ** 31, 2 ** 32),
  fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
);
const lease = fc
  .bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
  .filter((id) => id !== 0n)
  .map(String);
const storedKey = fc.record({
  key: text,
  value: text,
  createRevision: revision,
  modRevision: revision,
  lease: fc.option(lease),
});
const runs = { seed: 1, numRuns: 200 };

const keyValue = (stored: StoredKey): object => ({
  key: Buffer.from(stored.key),
  value: Buffer.from(stored.value),
  create_revision: stored.createRevision,
  mod_revision: stored.modRevision,
  version: 7,
  lease: stored.lease,
});

test('a transaction has the same bytes as with the reference', async () => {
  const property = fc.property(text, text, revision, lease, (key, value, at, id) => {
    const bytes = encodeTxnRequest({
      compare: [
        { target: 'create', key, equals: 0 },
        { target: 'mod', key, equals: at },
        { target: 'lease', key, equals: id },
      ],
      success: [
        { type: 'put', key, value, lease: id },
        { type: 'put', key, value, lease: id, keepsLease: true },
        { type: 'delete', key },
      ],
      failure: [
        { type: 'get', range: { key, end: value }, limit: 3, revision: at, newestFirst: true },
      ],
    });
    const of = { key: Buffer.from(key) };
    const order = { sort_order: 'Descend', sort_target: 'Mod' };
    expect(bytes).toEqual(
      encode('TxnRequest', {
        compare: [
          { ...of, target: 'Create', create_revision: 0 },
          { ...of, target: 'Mod', mod_revision: at },
          { ...of, target: 'Lease', lease: id },
        ],
        success: [
          { request_put: { ...of, value: Buffer.from(value), lease: id } },
          { request_put: { ...of, value: Buffer.from(value), ignore_lease: true } },
          { request_delete_range: of },
        ],
        failure: [
          {
            request_range: {
              ...of,
              range_end: Buffer.from(value),
              limit: 3,
              revision: at,
              ...order,
            },
          },
        ],
      }),
    );
  });
  await fc.assert(property, runs);
});

test('the answer to a transaction is read completely, or refused if it is cut off', async () => {
  const property = fc.property(fc.array(storedKey), revision, fc.boolean(), (keys, at, more) => {
    const header = { cluster_id: '18446744073709551615', revision: at, raft_term: 2 };
    const page = { header, kvs: keys.map(keyValue), more, count: 300 };
    const responses = [
      { response_put: { header } },
      { response_range: {} },
      { response_range: page },
    ];
    const bytes = encode('TxnResponse', { header, succeeded: !more, responses });
    const gets = [
      { keys: [], more: false, count: 0 },
      { keys, more, count: 300 },
    ];
    expect(decodeTxnResponse(bytes)).toEqual({ succeeded: !more, revision: at, gets });
    expect(() => decodeTxnResponse(bytes.subarray(0, -3))).toThrow('cut off');
  });
  await fc.assert(property, runs);
});

test('the response of a watch is read completely', async () => {
  const property = fc.property(storedKey, storedKey, revision, (stored, before, at) => {
    const kv = keyValue(stored);
    const bytes = encode('WatchResponse', {
      header: { revision: at },
      watch_id: -1,
      canceled: true,
      cancel_reason: 'why',
      compact_revision: 5,
      fragment: true,
      events: [{ kv }, { type: 'Delete', kv, prev_kv: keyValue(before) }],
    });
    expect(decodeWatchResponse(bytes)).toEqual({
      revision: at,
      watchId: -1,
      isCreated: false,
      isCanceled: true,
      cancelReason: 'why',
      compactRevision: 5,
      isFragment: true,
      events: [
        { type: 'put', stored },
        { type: 'delete', key: stored.key, modRevision: stored.modRevision, before },
      ],
    });
  });
  await fc.assert(property, runs);
});
