import { Message } from 'dbus-next';
import DBusBuffer from 'dbus-next/lib/dbus-buffer.js';
import { marshallMessage } from 'dbus-next/lib/marshall-compat.js';
import * as fc from 'fast-check';
import { UnitListDecoder } from './unit-rows.ts';

const runs = { seed: 1, numRuns: 200 };

function call(member: string, signature: string, body: readonly unknown[]): Message {
  return new Message({
    destination: 'a.b',
    path: '/a',
    member,
    signature,
    body: [...body],
    serial: 1,
  });
}

test('each list of units is read as it was sent, whatever the one before was', async () => {
  const rows = new UnitListDecoder();
  const unit = fc.record({
    name: fc.constantFrom('a.service', 'ab.service', 'a\\x2db.mount'),
    loadState: fc.constantFrom('loaded', 'masked'),
    activeState: fc.constantFrom('active', 'failed'),
    subState: fc.constantFrom('running', 'dead'),
    job: fc.option(fc.constantFrom('start', 'stop')),
  });
  const property = fc.property(fc.uniqueArray(unit, { selector: ({ name }) => name }), (units) => {
    const list = units.map(({ name, loadState, activeState, subState, job }) => [
      name,
      'Grüße',
      loadState,
      activeState,
      subState,
      '',
      '/u',
      job === null ? 0 : 1,
      job ?? '',
      '/',
    ]);
    const [bytes] = marshallMessage(call('List', 'a(ssssssouso)', [list]));
    const body = bytes.subarray(-bytes.readUInt32LE(4));
    const read = () =>
      rows.decode(new DBusBuffer(body, 0, bytes.readUInt8(0)).read('a(ssssssouso)'));
    const first = read();
    expect(first.map((row) => row.unit)).toEqual(units);
    expect(read().filter((row) => first.includes(row))).toHaveLength(units.length);
  });
  await fc.assert(property, runs);
});

test('a list that dbus-next has decoded by itself is an error, also an empty one', () => {
  for (const list of [[], [['a.service']]])
    expect(() => new UnitListDecoder().decode([list])).toThrow('this version of dbus-next');
});
