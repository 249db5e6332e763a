import * as fc from 'fast-check';
import type { Address } from '../model/address.ts';
import { hostsFileLines } from './hosts-lines.ts';
import { buildHostNameTable } from './name-table.ts';

/** Reads `web@1:3` as a copy that is up on machine 3. With a `?` at its end it is not up. */
function copy(text: string): Address {
  const [unit = '', number] = text.replace('?', '').split(':');
  return {
    unit: unit.includes('.') ? unit : `${unit}.service`,
    machine: `m${number}`,
    ip: `10.0.0.${number}`,
    hostname: `node-${number}`,
    ports: [{ port: 80, protocol: 'tcp' }],
    isUp: !text.endsWith('?'),
    modRevision: 1,
  };
}

test.each([
  ['db:1', 'db=m1'],
  ['db:1?', 'db=m1'],
  ['db:1? db:2', 'db=m2'],
  ['web@2:2 web@1:1', 'web=m1 web=m2 1.web=m1 2.web=m2'],
  ['web@1:1? web@2:2', 'web=m2 1.web=m1 2.web=m2'],
  ['web@1:1? web@2:2?', 'web=m1 web=m2 1.web=m1 2.web=m2'],
  ['web:3? web@1:1', 'web=m3 1.web=m1'],
  ['echo.socket:1 echo:1?', 'echo=m1'],
  ['machine:1 machine@node-1:2 Db:1 a_b:1 web@a_b:1 web@:1 a.b.service:1 a-:1', ''],
])('the copies %s give the names %s', (copies, names) => {
  const table = buildHostNameTable(copies.split(' ').map(copy));
  const shown = table.map(({ name, address }) => name.replace('.muster', `=${address.machine}`));
  expect(shown.join(' ')).toBe(names);
});

test('machine.muster is the local machine, even while its copy is down', () => {
  expect(hostsFileLines(['db:1', 'db:2?'].map(copy), 'm2')).toEqual([
    '10.0.0.1 node-1.machine.muster db.muster',
    '10.0.0.2 node-2.machine.muster machine.muster',
  ]);
});

test('a line has the machine first, and each name once', () => {
  expect(hostsFileLines(['web@2:3', 'web@1:3', 'db:3'].map(copy))).toEqual([
    '10.0.0.3 node-3.machine.muster db.muster web.muster 1.web.muster 2.web.muster',
  ]);
});

test.each([
  [{ ip: 'fd00::1', hostname: 'Node.lan' }, ['fd00::1 node.lan.machine.muster db.muster']],
  [{ hostname: 'a\n10.0.0.9 localhost' }, ['10.0.0.1 m1.machine.muster db.muster']],
  [{ hostname: '', machine: 'a b' }, ['10.0.0.1 unknown.machine.muster db.muster']],
  ...['', 'node', '10.0.0.1 localhost', '10.0.0.1\n', '10.0.0.1.', '10.0.0.256', '::1% x'].map(
    (ip): [Partial<Address>, string[]] => [{ ip }, []],
  ),
])('a machine that reports %j gets the lines %j', (reported, lines) => {
  expect(hostsFileLines([{ ...copy('db:1'), ...reported }])).toEqual(lines);
});

const prefixes = ['db', 'web', 'x'.repeat(63), 'y'.repeat(63)];
const instances = ['1', '2'.repeat(63), '3'.repeat(63), '4'.repeat(63)];
const units = prefixes.flatMap((prefix) => [prefix, ...instances.map((i) => `${prefix}@${i}`)]);
const clusters = fc
  .uniqueArray(fc.tuple(fc.constantFrom(...units), fc.integer({ min: 1, max: 3 }), fc.boolean()), {
    selector: ([unit, machine]) => `${unit}:${machine}`,
    maxLength: 30,
    size: 'max',
  })
  .map((all) => all.map(([unit, machine, isUp]) => copy(`${unit}:${machine}${isUp ? '' : '?'}`)));

function modelLookup(copies: readonly Address[], stem: string): string[] {
  let found = copies.filter(({ unit }) => unit === `${stem}.service`);
  if (found.length === 0) found = copies.filter(({ unit }) => unit.startsWith(`${stem}@`));
  if (found.some(({ isUp }) => isUp)) found = found.filter(({ isUp }) => isUp);
  return [...new Set(found.map(({ ip }) => ip))].sort();
}

test('a lookup in the lines gives what a simple model gives, in any order of the records', async () => {
  const property = fc.property(clusters, (copies) => {
    const lines = hostsFileLines(copies);
    expect(hostsFileLines(copies.toReversed())).toEqual(lines);
    expect(lines.filter((line) => line.length >= 500)).toEqual([]);
    const rows = lines.map((line) => line.split(' '));
    for (const stem of units) {
      const name = `${stem.split('@').toReversed().join('.')}.muster`;
      const found = rows.filter((row) => row.includes(name)).map(([ip]) => ip);
      expect({ name, found }).toEqual({ name, found: modelLookup(copies, stem) });
    }
  });
  await fc.assert(property, { seed: 20, numRuns: 100 });
});
