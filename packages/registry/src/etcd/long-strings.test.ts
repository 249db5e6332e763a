import protobuf from 'protobufjs/minimal.js';
import { printLongsWithBigInt } from './long-strings.ts';

beforeAll(printLongsWithBigInt);

const edges = ['0', '1', '2147483648', '4294967295', '4294967296', '9223372036854775807'];

const printed = (value: unknown): string => String(value);

test.each([...edges, '-1', '-4294967296', '-9223372036854775808'])(
  'prints the int64 %s',
  (text) => {
    expect(
      printed(protobuf.Reader.create(protobuf.Writer.create().int64(text).finish()).int64()),
    ).toBe(text);
  },
);

test.each([...edges, '9223372036854775808', '18446744073709551615'])(
  'prints the uint64 %s',
  (text) => {
    expect(
      printed(protobuf.Reader.create(protobuf.Writer.create().uint64(text).finish()).uint64()),
    ).toBe(text);
  },
);
