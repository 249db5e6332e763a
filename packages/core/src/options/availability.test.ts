import { parseUnitFile } from '../unit-file/parser.ts';
import { maxUnavailableCount } from './availability.ts';
import { parseRequirements } from './requirements.ts';

const read = (fleet: string, name = 'a@1.service') =>
  parseRequirements(parseUnitFile(`[X-Fleet]\n${fleet}\n`), name);

test.each([
  ['', 5, 1],
  ['MaxUnavailable=3', 5, 3],
  ['MaxUnavailable=0', 5, 0],
  ['MaxUnavailable=0%', 5, 0],
  ['MaxUnavailable=50%', 5, 2],
  ['MaxUnavailable=10%', 5, 1],
])('%s of %i units lets %i be down', (option, units, most) => {
  const { requirements, problems } = read(option);
  expect(problems).toEqual([]);
  expect(maxUnavailableCount(requirements.availability.maxUnavailable, units)).toBe(most);
});

test('MinReadySec= is a time span', () => {
  expect(read('MinReadySec=1min 5s').requirements.availability.minReadyMs).toBe(65_000);
});

test.each([
  ['MaxUnavailable=-1', 'MaxUnavailable=-1 is neither a number of units nor a percentage'],
  ['MaxUnavailable=101%', 'MaxUnavailable=101% is neither a number of units nor a percentage'],
  ['MaxUnavailable=one', 'MaxUnavailable=one is neither a number of units nor a percentage'],
  ['MinReadySec=soon', 'MinReadySec=soon is not a time span, such as 5s or 1min'],
  ['MinReadySec=infinity', 'MinReadySec=infinity is too long; the most is 1h'],
])('%s is refused, and ignored in a unit that is stored', (option, problem) => {
  const { problems, disregarded } = read(option);
  expect([problems, disregarded]).toEqual([[problem], [problem]]);
});

test('a unit that can neither be stopped nor run twice causes a warning', () => {
  expect(read('MaxUnavailable=0').warnings).toEqual([]);
  for (const fleet of ['OnPartition=stop', 'Global=true', `MachineID=${'a'.repeat(32)}`]) {
    expect(read(`MaxUnavailable=0\n${fleet}`).warnings).toHaveLength(1);
  }
  expect(read('MaxUnavailable=0', 'a.timer').warnings).toHaveLength(1);
});
