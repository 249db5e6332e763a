import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const packages = join(__dirname, '../..');
const sources = readdirSync(packages, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .flatMap(({ name }) =>
    readdirSync(join(packages, name, 'src'), { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.ts'))
      .map((path) => join(name, 'src', path)),
  )
  .map((path) => ({ path, text: readFileSync(join(packages, path), 'utf8') }));

/** Returns the files whose path matches `paths` and whose text matches `pattern`. */
function filesWith(pattern: RegExp, paths: RegExp): string[] {
  return sources
    .filter(({ path, text }) => paths.test(path) && pattern.test(text))
    .map(({ path }) => path);
}

test('no test asserts the real time that has passed', () => {
  const passed = /expect\([^;]*?\b(?:Date|performance)\.now\(\) - \w+\)+\.toBe(?:Less|Greater)/;
  expect(filesWith(passed, /(?<!\.lab)\.(?:test|contract)\.ts$/)).toEqual([]);
});

test('a test file that runs musterctl has a name that keeps it out of test:fast', () => {
  expect(filesWith(/\/cli-cluster\.ts';/, /\/[^./]+\.test\.ts$/)).toEqual([]);
});

test('no file uses a feature that the helpers in scripts/jest do not support', () => {
  expect(filesWith(/^export let |\b(?:test|it)\.concurrent\b/m, /\.ts$/)).toEqual([]);
});
