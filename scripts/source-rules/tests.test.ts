import { filesWith, sources } from './sources.ts';

const named = (pattern: RegExp) => sources.filter(({ name }) => pattern.test(name));

test('no test asserts the real time that has passed', () => {
  const passed = /expect\([^;]*?\b(?:Date|performance)\.now\(\) - \w+\)+\.toBe(?:Less|Greater)/;
  expect(filesWith(passed, named(/(?<!\.lab)\.(?:test|contract)\.ts$/))).toEqual([]);
});

test('a test file that runs musterctl has a name that keeps it out of test:fast', () => {
  expect(filesWith(/\/cli-cluster\.ts';/, named(/\/[^./]+\.test\.ts$/))).toEqual([]);
});

test('no file uses a feature that the helpers in scripts/jest do not support', () => {
  expect(filesWith(/^export let |\b(?:test|it)\.concurrent\b/m, sources)).toEqual([]);
});
