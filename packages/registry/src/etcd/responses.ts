import type { Revision } from '@muster/core/model/unit';
import protobuf from 'protobufjs/minimal.js';
import { revisionFromInt64 } from './etcd-messages.ts';
import type { KeyEvent, RangePage, StoredKey, TxnResult } from '../store/store.ts';

/**
 * Decoders for etcd's frequent responses. The numbers of their fields are in etcd3's `rpc.proto`
 * and `kv.proto`. Unknown fields are skipped, and a message that is cut off causes a RangeError.
 */

export interface WatchResponse {
  revision: Revision;
  watchId: number;
  isCreated: boolean;
  isCanceled: boolean;
  cancelReason: string;
  /** The revision of the compaction that canceled the watch, or 0 if there was none. */
  compactRevision: Revision;
  isFragment: boolean;
  /** Only events that came with a previous value have `before`. */
  readonly events: KeyEvent[];
}

export function decodeTxnResponse(bytes: Buffer): TxnResult {
  const reader = protobuf.Reader.create(bytes);
  const gets: RangePage[] = [];
  const result = { succeeded: false, revision: 0, gets };
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    const field = tag >>> 3;
    if (field === 1) result.revision = readHeader(reader);
    else if (field === 2) result.succeeded = reader.bool();
    else if (field === 3) readResponseOp(reader, gets);
    else reader.skipType(tag & 7);
  }
  return result;
}

export function decodeWatchResponse(bytes: Buffer): WatchResponse {
  const reader = protobuf.Reader.create(bytes);
  const response: WatchResponse = {
    revision: 0,
    watchId: 0,
    isCreated: false,
    isCanceled: false,
    cancelReason: '',
    compactRevision: 0,
    isFragment: false,
    events: [],
  };
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    const field = tag >>> 3;
    if (field === 11) response.events.push(readEvent(reader));
    else if (field === 1) response.revision = readHeader(reader);
    else if (field === 2) response.watchId = readNumber(reader);
    else if (field === 3) response.isCreated = reader.bool();
    else if (field === 4) response.isCanceled = reader.bool();
    else if (field === 5) response.compactRevision = readNumber(reader);
    else if (field === 6) response.cancelReason = reader.string();
    else if (field === 7) response.isFragment = reader.bool();
    else reader.skipType(tag & 7);
  }
  return response;
}

function readHeader(reader: protobuf.Reader): Revision {
  let revision = 0;
  for (const end = readEnd(reader); reader.pos < end;) {
    const tag = reader.uint32();
    if (tag >>> 3 === 3) revision = readNumber(reader);
    else reader.skipType(tag & 7);
  }
  return revision;
}

/** Decodes the result of one operation, and adds it to `gets` if the operation was a read. */
function readResponseOp(reader: protobuf.Reader, gets: RangePage[]): void {
  for (const end = readEnd(reader); reader.pos < end;) {
    const tag = reader.uint32();
    if (tag >>> 3 === 1) gets.push(readPage(reader));
    else reader.skipType(tag & 7);
  }
}

function readPage(reader: protobuf.Reader): RangePage {
  const keys: StoredKey[] = [];
  const page = { keys, more: false, count: 0 };
  for (const end = readEnd(reader); reader.pos < end;) {
    const tag = reader.uint32();
    const field = tag >>> 3;
    if (field === 2) keys.push(readKey(reader));
    else if (field === 3) page.more = reader.bool();
    else if (field === 4) page.count = readNumber(reader);
    else reader.skipType(tag & 7);
  }
  return page;
}

function readEvent(reader: protobuf.Reader): KeyEvent {
  let isDelete = false;
  let stored: StoredKey | null = null;
  let before: StoredKey | null = null;
  for (const end = readEnd(reader); reader.pos < end;) {
    const tag = reader.uint32();
    const field = tag >>> 3;
    if (field === 1) isDelete = reader.bool();
    else if (field === 2) stored = readKey(reader);
    else if (field === 3) before = readKey(reader);
    else reader.skipType(tag & 7);
  }
  if (stored === null) throw new RangeError('an event has no key');
  const event: KeyEvent = isDelete
    ? { type: 'delete', key: stored.key, modRevision: stored.modRevision }
    : { type: 'put', stored };
  return before === null ? event : { ...event, before };
}

function readKey(reader: protobuf.Reader): StoredKey {
  let key = '';
  let value = '';
  let createRevision = 0;
  let modRevision = 0;
  let lease: string | null = null;
  for (const end = readEnd(reader); reader.pos < end;) {
    const tag = reader.uint32();
    const field = tag >>> 3;
    if (field === 1) key = reader.string();
    else if (field === 2) createRevision = readNumber(reader);
    else if (field === 3) modRevision = readNumber(reader);
    else if (field === 5) value = reader.string();
    else if (field === 6) lease = readLease(reader);
    else reader.skipType(tag & 7);
  }
  return { key, value, createRevision, modRevision, lease };
}

/** Reads the length of a nested message, and returns the position of its end. */
function readEnd(reader: protobuf.Reader): number {
  const end = reader.uint32() + reader.pos;
  if (end > reader.len) throw new RangeError('a message is cut off');
  return end;
}

function readNumber(reader: protobuf.Reader): number {
  const { low, high } = reader.int64();
  // Without this shortcut, V8 would keep even small revisions as floating-point numbers.
  return high === 0 && low >= 0 ? low : revisionFromInt64(high * 2 ** 32 + (low >>> 0));
}

function readLease(reader: protobuf.Reader): string | null {
  const { low, high } = reader.int64();
  return low === 0 && high === 0 ? null : String((BigInt(high) << 32n) | BigInt(low >>> 0));
}
