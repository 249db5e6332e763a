import {
  BuildClues,
  buildFailureText,
  otherSystemWarning,
  withheldVariablesNote,
} from './build-messages.ts';

const machine = (id: string, release: string, architecture = 'x86-64') => ({
  id,
  hostname: id,
  architecture,
  release,
});

function failureAfter(line: string, passed: readonly string[] = []): string {
  const clues = new BuildClues();
  clues.read(line);
  const spec = { machine: machine('m1', '13'), memoryBytes: 2 * 1024 ** 3, limits: null };
  return buildFailureText(spec, ['failed', '134'], clues, passed);
}

test('a long list of withheld variables is cut, but keeps those that frameworks read', () => {
  const secrets = Array.from({ length: 20 }, (_, i) => `KEY_${i}`);
  expect(withheldVariablesNote([...secrets, 'PUBLIC_API'])).toMatch(
    /not get PUBLIC_API, KEY_0, .*KEY_6 and 13 more\. .*"variables:"/,
  );
  expect(withheldVariablesNote([])).toBeNull();
});

test('a full heap is named, with a size that fits into the memory of the build', () => {
  expect(failureAfter('FATAL ERROR: JavaScript heap out of memory')).toContain(
    '--max-old-space-size=1536;',
  );
  expect(failureAfter('Aborted')).toBe('the build has failed with status 134');
});

test('a placeholder for DATABASE_URL is suggested only if the build does not get the variable', () => {
  const line = 'Missing required environment variable: DATABASE_URL';
  expect(failureAfter(line)).toContain('database.invalid');
  expect(failureAfter(line, ['DATABASE_URL'])).not.toContain('database.invalid');
});

test('another distribution is warned of, unless it has another architecture', () => {
  const ubuntu = machine('m1', '22.04');
  expect(otherSystemWarning(ubuntu, [ubuntu, machine('m2', '13')])).toContain(
    'm2, which has another distribution',
  );
  const others = [machine('m2', '24.04'), machine('m3', '13', 'arm64')];
  expect(otherSystemWarning(ubuntu, [ubuntu, ...others])).toBeNull();
});
