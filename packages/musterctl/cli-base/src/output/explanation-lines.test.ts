import type { PlacementVerdict } from '@muster/core/interfaces/explainer';
import type { PlacementExplainBody } from '@muster/protocol/bodies';
import { explanationLines } from './explanation-lines.ts';
import { machineLabeler } from './machine-label.ts';

const id = (n: number): string => n.toString(16).padStart(8, '0').padEnd(32, '0');
const many = (
  count: number,
  verdict: PlacementVerdict['verdict'],
  reason: (n: number) => string,
  from = 0,
): PlacementVerdict[] =>
  Array.from({ length: count }, (_, i) => {
    return { machine: id(from + i), verdict, reason: reason(i) };
  });

function lines(more: Partial<PlacementExplainBody>, full = false): string[] {
  const explanation: PlacementExplainBody = {
    revision: 1,
    unit: 'web.service',
    status: 'pending',
    reason: 'no machine can take it',
    notes: [],
    machines: [],
    ...more,
  };
  const machineOf = machineLabeler([{ id: id(1), address: '10.0.0.1' }], full);
  return explanationLines(explanation, { machineOf, full, hasColour: false });
}

test('machines with the same reason share a line, the biggest group first', () => {
  const machines = [
    ...many(4, 'refuses', () => 'MachineMetadata wants az=b, the machine has no az'),
    ...many(312, 'refuses', () => 'MachineMetadata wants az=b, the machine has az=a', 100),
    ...many(2, 'away', () => 'musterd was stopped there', 900),
  ];
  expect(lines({ machines })).toEqual([
    'web.service is pending: no machine can take it',
    'MACHINE       VERDICT  REASON',
    '312 machines  refuses  MachineMetadata wants az=b, the machine has az=a',
    '4 machines    refuses  MachineMetadata wants az=b, the machine has no az',
    '00000384...   away     musterd was stopped there',
    '00000385...   away     musterd was stopped there',
  ]);
});

test('the holder comes first, and machine ids are replaced by labels', () => {
  expect(
    lines({
      status: 'placed',
      reason: `it is on ${id(1)}: machine ${id(2)} is gone`,
      notes: [`it has failed on ${id(1)} (1/FAILURE)`],
      machines: [
        { machine: id(0), verdict: 'able', reason: 'it could run there as well' },
        { machine: id(1), verdict: 'holds', reason: `machine ${id(2)} is gone` },
      ],
    }),
  ).toEqual([
    'web.service is placed: it is on 00000001.../10.0.0.1: machine 00000002... is gone',
    '  note: it has failed on 00000001.../10.0.0.1 (1/FAILURE)',
    'MACHINE               VERDICT  REASON',
    '00000001.../10.0.0.1  holds    machine 00000002... is gone',
    '00000000...           able     it could run there as well',
  ]);
});

test('reasons that differ only in numbers share a line', () => {
  const machines = many(50, 'refuses', (n) => `web@${n}.service is there`);
  expect(lines({ machines })).toEqual([
    'web.service is pending: no machine can take it',
    'MACHINE      VERDICT  REASON',
    '50 machines  refuses  web@0.service is there, or the like',
  ]);
});

test('if there are many reasons, the table is cut and the remaining machines are counted', () => {
  const word = (n: number): string => String.fromCharCode(97 + (n % 26), 97 + Math.floor(n / 26));
  const machines = many(50, 'refuses', (n) => `${word(n)}.service is there`);
  const shown = lines({ machines });
  expect(shown).toHaveLength(23);
  expect(shown.at(-1)).toBe('and 30 more machines for other reasons; --full shows them');
});

test('--full has a line for each machine, with its complete id', () => {
  const machines = many(50, 'refuses', () => 'no');
  const shown = lines({ machines }, true);
  expect(shown).toHaveLength(52);
  expect(shown[2]).toBe(`${id(0)}                    refuses  no`);
});

test('without machines there is no table', () => {
  expect(lines({ status: 'template', reason: 'a template does not run' })).toEqual([
    'web.service is a template: a template does not run',
  ]);
});
