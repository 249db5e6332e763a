import { findUnsupportedSyntax } from './unsupported-syntax.ts';

const check = (instruction: string, version: string): unknown[] =>
  findUnsupportedSyntax(`FROM a\n${instruction}`, null, version);

test.each([
  ['RUN <<E\ntrue\nE', '4.9.3', '5.0.0'],
  ['RUN cat << E\na\nE', '5.4.2', '5.6.0'],
  ['HEALTHCHECK --start-interval=1s CMD true', '5.0.3', '5.1.0'],
  ['COPY --exclude=a . .', '5.2.5', '5.3.0'],
  ['COPY --parents a/b .', '5.4.2', '5.10.0'],
  ['RUN --mount=type=secret,id=a,env=A true', '5.8.0', '6.0.0-dev'],
  ['RUN --mount=type=secret,target=/a true', '5.4.2', '6.0.0'],
])('%j is refused for podman %s, but not for %s', (instruction, older, newer) => {
  expect(check(instruction, older)).toEqual([{ line: 2, message: expect.stringContaining(older) }]);
  expect(check(instruction, newer)).toEqual([]);
});

test.each([
  ['COPY --chmod=a+rX a b', '--chmod'],
  ['ADD --keep-git-dir=true https://example.com/a.git /a', '--keep-git-dir'],
  ['ADD git@example.com:a.git /a', 'over SSH'],
  ['ADD --unpack=false a.tar /', '--unpack'],
  ['RUN --security=insecure true', '--security'],
  ['RUN --device=a true', '--device'],
  ['RUN --mount=type=ssh,required true', 'SSH mount'],
  ['RUN --mount=type=cache,target=/a,sharing=private true', 'sharing=private'],
  ['RUN --mount=type=tmpfs,target=/a,size=1000 true', 'size='],
])('%j is always refused', (instruction, name) => {
  expect(check(instruction, '6.0.0')).toEqual([
    { line: 2, message: expect.stringContaining(name) },
  ]);
});

test.each([
  'COPY --link --parents=false --chmod=755 a b',
  'COPY --chmod=$MODE a b',
  'ADD --checksum=sha256:0 https://example.com/a /a',
  'ADD --keep-git-dir=false https://example.com/a.git /a',
  'RUN --mount=type=ssh --mount=type=secret,id=a,required cp --parents a b',
  'RUN --mount=type=cache,target=/a,sharing=locked true',
])('%j is accepted for podman 5.4', (instruction) => {
  expect(check(instruction, '5.4.2')).toEqual([]);
});

test('only the stages that the target needs count', () => {
  const text = 'FROM a AS test\nCOPY --parents a/b .\nFROM a';
  expect(findUnsupportedSyntax(text, null, '5.4.2')).toEqual([]);
  expect(findUnsupportedSyntax(text, 'test', '5.4.2')).toEqual([
    {
      line: 2,
      message:
        '--parents needs podman 5.5 or later, and the builder has 5.4.2. Write one COPY for each folder, such as COPY app/package.json app/.',
    },
  ]);
});
