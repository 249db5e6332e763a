import { open, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import protobuf from 'protobufjs/minimal.js';

/*
 * A segment of etcd's write-ahead log is a series of frames, followed by zeros. A frame has 8 bytes
 * with the length of its record and of its padding. The record is a message of Protocol Buffers:
 * 1 is its type, 2 the CRC-32C of all data so far, and 3 its data. 3 in an entry is its index.
 */
const recordTypes = { entry: 2, state: 3 };
const headerBytes = 8;

/**
 * Marks all entries in the log of a stopped etcd as committed. etcd syncs an entry before it
 * acknowledges the write, but the index up to which entries are committed only with the next entry.
 * After a crash, a member without a majority would thus never apply the last acknowledged writes.
 * Use this only on a copy that will not meet the other members, and that etcd has opened since the
 * crash: that removes a torn last record.
 * @param data - etcd's data directory
 * @returns the index up to which etcd has to apply the log, or 0 if its database has everything
 */
export async function markRaftLogCommitted(data: string): Promise<number> {
  const segments = await namesIn(join(data, 'member/wal'), '.wal');
  const name = segments.at(-1) ?? '';
  const path = join(data, 'member/wal', name);
  const segment = await readFile(path);
  // The file name has the index of the first entry, and each segment begins with raft's state.
  let lastIndex = indexIn(name) - 1;
  let state = fieldsOf(new Uint8Array());
  let [end, crc] = [0, 0];
  while (end + headerBytes <= segment.length && segment.readUInt32LE(end) > 0) {
    const start = end + headerBytes;
    const length = segment.readUInt32LE(end);
    const record = fieldsOf(segment.subarray(start, start + length));
    crc = record.numbers[2] ?? 0;
    const type = record.numbers[1];
    if (type === recordTypes.entry) lastIndex = fieldsOf(record.bytes).numbers[3] ?? 0;
    if (type === recordTypes.state) state = fieldsOf(record.bytes);
    end = start + length + paddingOf(length);
  }
  // Raft's state has the term (1), the vote (2) and the committed index (3). The vote is dropped.
  const { 1: term = 0, 3: commit = 0 } = state.numbers;
  if (lastIndex > commit) {
    const next = protobuf.Writer.create().uint32(8).uint64(term).uint32(24).uint64(lastIndex);
    const frame = stateFrame(next.finish(), crc);
    await using file = await open(path, 'r+');
    await file.write(frame, 0, frame.length, end);
  }
  // etcd replays only the entries after its last snapshot.
  const snapshots = await namesIn(join(data, 'member/snap'), '.snap');
  return snapshots.some((each) => indexIn(each) >= lastIndex) ? 0 : lastIndex;
}

async function namesIn(directory: string, ending: string): Promise<string[]> {
  return (await readdir(directory)).filter((name) => name.endsWith(ending)).toSorted();
}

/** Returns the raft index in the name of a segment or snapshot: the second of two hex numbers. */
function indexIn(name: string): number {
  return Number.parseInt(name.split('-')[1] ?? '', 16);
}

/** Decodes a protobuf message into its numbers, indexed by field, and its only field of bytes. */
function fieldsOf(message: Uint8Array): { numbers: number[]; bytes: Uint8Array } {
  const reader = protobuf.Reader.create(message);
  const numbers: number[] = [];
  let bytes: Uint8Array = new Uint8Array();
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag % 8 === 0) numbers[tag >>> 3] = Number(reader.uint64());
    else bytes = reader.bytes();
  }
  return { numbers, bytes };
}

function stateFrame(state: Uint8Array, crcBefore: number): Buffer {
  const typed = protobuf.Writer.create().uint32(8).uint32(recordTypes.state);
  const record = typed.uint32(16).uint32(crc32c(state, crcBefore)).uint32(26).bytes(state).finish();
  const padding = paddingOf(record.length);
  const frame = Buffer.alloc(headerBytes + record.length + padding);
  frame.writeUInt32LE(record.length);
  if (padding > 0) frame.writeUInt8(0x80 | padding, headerBytes - 1);
  frame.set(record, headerBytes);
  return frame;
}

function paddingOf(length: number): number {
  return (8 - (length % 8)) % 8;
}

function crc32c(data: Uint8Array, before: number): number {
  let crc = ~before;
  for (const byte of data) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc >>> 0;
}
