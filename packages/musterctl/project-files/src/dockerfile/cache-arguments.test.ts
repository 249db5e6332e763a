import { withCacheArguments } from './cache-arguments.ts';

const rewrite = (steps: string, files: Record<string, string> = {}): string =>
  withCacheArguments(`FROM a AS Tools\nFROM a\n${steps}`, null, {
    filesAt: (path) => files[path],
    uniqueArgument: 'UNIQUE',
  });
const argumentOf = (steps: string, files?: Record<string, string>): string | undefined =>
  /^ARG (.*)\nRUN/m.exec(rewrite(steps, files))?.[1];

test('the argument before a heredoc changes only with its text', () => {
  const before = argumentOf('RUN <<E\none\nE');
  expect(before).toMatch(/^MUSTER_RUN_\w+=1$/);
  expect(argumentOf('USER b\nRUN <<E\none\nE')).toBe(before);
  expect(argumentOf('RUN <<E\ntwo\nE')).not.toBe(before);
});

test.each([
  ['type=bind,source=./lock,target=/a', 'lock'],
  ['target=/a', '.'],
  ['src=$FOLDER,target=/a', '.'],
])('the argument before the mount %s changes only with %s', (mount, path) => {
  const step = `RUN --mount=${mount} true`;
  const before = argumentOf(step, { [path]: 'one' });
  expect(argumentOf(step, { [path]: 'one', other: 'two' })).toBe(before);
  expect(argumentOf(step, { [path]: 'two' })).not.toBe(before);
});

test('each step that mounts a stage gets the unique argument, before its first line', () => {
  expect(rewrite('RUN \\\n --mount=from=tools,dst=/a b\nRUN --mount=from=0,dst=/a c')).toBe(
    'FROM a AS Tools\nFROM a\nARG UNIQUE\nRUN \\\n --mount=from=tools,dst=/a b\nARG UNIQUE\nRUN --mount=from=0,dst=/a c',
  );
});

test('the argument before an ARG changes with its default, also with one before FROM', () => {
  const added = (globals: string, step: string): string | undefined =>
    withCacheArguments(`${globals}\nFROM a\n${step}`, null, {
      filesAt: () => null,
      uniqueArgument: 'UNIQUE',
    }).split('\n')[2];
  const before = added('ARG A=1 B=1', 'ARG A');
  expect(before).toMatch(/^ARG MUSTER_ARG_A__\w+=1$/);
  expect(added('ARG A=1 B=2', 'ARG A')).toBe(before);
  expect(added('ARG A=2 B=1', 'ARG A')).not.toBe(before);
  expect(added('', 'ARG A=1')).not.toBe(added('', 'ARG A=2'));
  expect(added('ARG B=1 A=$B', 'ARG A')).toBe('ARG UNIQUE');
});

test.each([
  'RUN true',
  'RUN --mount=type=cache,target=/a true',
  'RUN --mount=from=image:1,target=/a true',
  'COPY <<E /a\ntext\nE',
])('%j gets no argument', (step) => {
  expect(rewrite(step)).not.toContain('ARG');
});
