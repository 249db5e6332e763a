import { inspectDockerfile } from './inspect-dockerfile.ts';

const stages = `ARG GLOBAL=1
FROM --platform=linux/amd64 image AS Base
ARG BASE
FROM image AS tools
ARG TOOLS="a b" MORE
FROM image AS assets
ARG ASSETS
FROM base AS test
ARG TEST
RUN --mount=from=assets,target=/a true
FROM BASE
COPY --from=1 /a /a
`;

test.each([
  [null, ['GLOBAL', 'BASE', 'TOOLS', 'MORE']],
  ['Test', ['GLOBAL', 'BASE', 'ASSETS', 'TEST']],
  ['assets', ['GLOBAL', 'ASSETS']],
])('the target %s has the arguments %j', (target, args) => {
  expect(inspectDockerfile(stages, target)).toMatchObject({ hasTarget: true, args });
});

test('a missing target leaves the names to choose from', () => {
  expect(inspectDockerfile(stages, 'prod')).toMatchObject({
    hasTarget: false,
    stages: ['base', 'tools', 'assets', 'test'],
  });
});

test('a stage that a variable may choose gets its arguments, but its files may be missing', () => {
  const text = 'FROM a AS app-x\nARG X\nCOPY x /\nFROM a AS other\nARG Y\nFROM app-${MODE}';
  expect(inspectDockerfile(text, null)).toMatchObject({ args: ['X'], sources: [] });
});

test('stages that copy from each other are read once', () => {
  const text = 'FROM i AS a\nCOPY --from=b / /\nFROM a AS b\nCOPY x /';
  expect(inspectDockerfile(text, null).sources).toEqual([{ path: 'x', line: 4 }]);
});

test.each([
  ['type=secret,id=a,target=/b,env=C', ['a']],
  ['type=secret,dst=/run/b', ['b']],
  ['type=secret,env=C', ['C']],
  ['type=cache,id=a,target=/b', []],
])('the mount %s has the secrets %j', (mount, secrets) => {
  expect(inspectDockerfile(`FROM a\nRUN --mount=${mount} true`, null).secrets).toEqual(secrets);
});

test.each([
  ['COPY --chown=1 ./a/ /b *.json /to/', ['a', 'b', '*.json']],
  ['COPY ["a b", ".", "/to/"]', ['a b', '.']],
  ['COPY ../a $B /to/', ['a']],
  ['COPY --from=image a /to', []],
  ['COPY << E a /to/\ntext\nE', ['a']],
  ['ADD https://example.com/a git@example.com:a.git b.tar /to/', ['b.tar']],
  ['RUN --mount=target=/a --mount=type=bind,src=b,target=/b true', ['.', 'b']],
  ['RUN --mount=from=image,target=/a --mount=type=cache,target=/b true', []],
])('%j takes %j from the context', (instruction, paths) => {
  const { sources } = inspectDockerfile(`FROM a\n${instruction}`, null);
  expect(sources).toEqual(paths.map((path) => ({ path, line: 2 })));
});
