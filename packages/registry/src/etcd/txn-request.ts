import protobuf from 'protobufjs/minimal.js';
import type { Long } from 'protobufjs/minimal.js';
import type { Compare, Delete, Get, Put, Txn } from '../store/store.ts';

/** Build the protobuf tags of a numeric field and of a length-delimited field. */
const varint = (field: number): number => field << 3;
const sized = (field: number): number => (field << 3) | 2;

/** For each kind of compare, etcd's `CompareTarget` and the field with the expected value. */
const targets = {
  create: { target: 1, field: 5 },
  mod: { target: 2, field: 6 },
  lease: { target: 4, field: 8 },
} as const;
const sortDescending = 2;
const sortByModRevision = 3;

/** Encodes a `TxnRequest`. The numbers of its fields are in etcd3's `rpc.proto`. */
export function encodeTxnRequest({ compare = [], success, failure = [] }: Txn): Uint8Array {
  const writer = protobuf.Writer.create();
  for (const each of compare) writeCompare(writer.uint32(sized(1)).fork(), each).ldelim();
  for (const op of success) writeOp(writer.uint32(sized(2)).fork(), op).ldelim();
  for (const op of failure) writeOp(writer.uint32(sized(3)).fork(), op).ldelim();
  return writer.finish();
}

/** Encodes a compare. Its field `result` is omitted, which means "equal". */
function writeCompare(writer: protobuf.Writer, compare: Compare): protobuf.Writer {
  const { target, field } = targets[compare.target];
  writer.uint32(varint(2)).uint32(target).uint32(sized(3)).string(compare.key);
  return writer.uint32(varint(field)).int64(compare.equals ?? 0);
}

function writeOp(writer: protobuf.Writer, op: Put | Delete | Get): protobuf.Writer {
  switch (op.type) {
    case 'get':
      return writeGet(writer.uint32(sized(1)).fork(), op).ldelim();
    case 'put':
      return writePut(writer.uint32(sized(2)).fork(), op).ldelim();
    case 'delete':
      return writer.uint32(sized(3)).fork().uint32(sized(1)).string(op.key).ldelim();
  }
}

function writePut(
  writer: protobuf.Writer,
  { key, value, lease, keepsLease }: Put,
): protobuf.Writer {
  writer.uint32(sized(1)).string(key).uint32(sized(2)).string(value);
  if (keepsLease === true) return writer.uint32(varint(6)).bool(true);
  return lease === null ? writer : writer.uint32(varint(3)).int64(toLong(lease));
}

/** Converts a lease id with BigInt, as protobufjs would take longer than for the rest of a put. */
function toLong(digits: string): Long {
  const value = BigInt(digits);
  return { low: Number(value & 0xffff_ffffn), high: Number(value >> 32n), unsigned: false };
}

function writeGet(writer: protobuf.Writer, get: Get): protobuf.Writer {
  const { range, limit, revision, newestFirst, isSerializable } = get;
  writer.uint32(sized(1)).string(range.key);
  if (range.end !== null) writer.uint32(sized(2)).string(range.end);
  if (limit !== undefined) writer.uint32(varint(3)).int64(limit);
  if (revision !== undefined) writer.uint32(varint(4)).int64(revision);
  if (isSerializable === true) writer.uint32(varint(7)).bool(true);
  if (newestFirst !== true) return writer;
  writer.uint32(varint(5)).uint32(sortDescending);
  return writer.uint32(varint(6)).uint32(sortByModRevision);
}
