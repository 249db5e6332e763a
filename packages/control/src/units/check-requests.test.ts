import * as fc from 'fast-check';
import { CachingUnitFileParser } from './check-requests.ts';

const names = [
  'a.service',
  'db.service',
  'db@1.service',
  'db@x:y.service',
  'db@.service',
  'A_b.service',
  'machine.service',
  'db.timer',
  'db-pod.service',
];
const options = [
  '[Service]\nStateDirectory=data',
  '[Service]\nLoadCredential=key-%i',
  '[Service]\nType=oneshot',
  '[Unit]\nRequires=db.service',
  '[Unit]\nRequires=db.pod',
  '[Unit]\nWants=db.service\nAfter=db.service',
  '[Unit]\nConflicts=db@1.service',
  '[Install]\nAlias=other.service',
  '[Install]\nDefaultInstance=1',
  '[X-Fleet]\nMachineOf=db.service',
  '[X-Fleet]\nPorts=80',
  '[X-Fleet]\nGlobal=true',
];

test('a unit gets the same result, whichever units with its file were checked before', async () => {
  const order = fc.shuffledSubarray(names, { minLength: names.length });
  await fc.assert(
    fc.property(order, fc.subarray(options, { maxLength: 2 }), (units, some) => {
      const text = ['[Service]\nExecStart=/bin/true', ...some].join('\n');
      const reader = new CachingUnitFileParser();
      for (const name of units)
        expect(reader.check(name, text)).toEqual(new CachingUnitFileParser().check(name, text));
    }),
    { numRuns: 300 },
  );
});

describe('a request with too many options is refused', () => {
  const options = (count: number): string => `[Service]\n${'A=b\n'.repeat(count)}`;

  test('in its files', () => {
    const reader = new CachingUnitFileParser();
    for (let i = 0; i < 8; i += 1) reader.read(options(120_000 + i));
    expect(() => reader.read(options(50_000))).toThrow('more than 1000000 options');
  });

  test('in the instances of a template', () => {
    const reader = new CachingUnitFileParser();
    const text = `[Service]\nExecStart=/${'a'.repeat(500_000)}\n`;
    for (let i = 0; i < 536; i += 1) reader.check(`web@${i}.service`, text);
    expect(() => reader.check('web@last.service', text)).toThrow('more than 256 MiB of options');
  });
});
