import { parseDockerfile, withoutLinkFlags } from './parse-dockerfile.ts';

test.each([
  ['lower case', 'from a\n\n  run b', ['1 FROM a', '3 RUN b']],
  ['a BOM and CRLF', '\uFEFFFROM a\r\nRUN b \\\r\nc\r\n', ['1 FROM a', '2 RUN b c']],
  ['a gap in a continuation', 'RUN a \\ \n # b \\\n\nc\nUSER d', ['1 RUN a c', '5 USER d']],
  ['a comment with a backslash', '# a \\\nRUN b # c', ['2 RUN b # c']],
  ['an escaped backslash', 'RUN a\\\\\nRUN b', ['1 RUN a\\\\', '2 RUN b']],
  ['a continuation at the end', 'RUN a \\', ['1 RUN a']],
  ['escape=', '# syntax=a\n#Escape = `\nRUN b `\nc\\\nRUN d', ['3 RUN b c\\', '5 RUN d']],
  ['a late escape=', '# a\n# escape=`\nRUN b `\nRUN c', ['3 RUN b `', '4 RUN c']],
  ['a heredoc', 'RUN <<E\nFROM a \\\n E\nE\nUSER b', ['1 RUN <<E', '5 USER b']],
  ['two heredocs', 'COPY <<-"A" <<B /\nB\n\tA\nB\nUSER b', ['1 COPY <<-"A" <<B /', '5 USER b']],
  ['a blank before the name', 'RUN cat << E >a\nb\nE', ['1 RUN cat << E >a']],
  ['a heredoc in ONBUILD', 'ONBUILD run <<E\nb\nE', ['1 ONBUILD run <<E']],
  ['a quoted <<', 'RUN echo "a <<E b"\nE', ['1 RUN echo "a <<E b"', '2 E ']],
  ['<< in CMD', 'CMD a <<E\nE', ['1 CMD a <<E', '2 E ']],
  ['a shift', 'RUN a $((1 << 2))\nUSER b', ['1 RUN a $((1 << 2))', '2 USER b']],
  ['nothing', '\n# a\n', []],
])('reads %s', (_, text, expected) => {
  const instructions = parseDockerfile(text);
  expect(instructions.map((each) => `${each.line} ${each.keyword} ${each.rest}`)).toEqual(expected);
});

test('only the leading words are flags', () => {
  expect(parseDockerfile('RUN --mount=target="/a b" \\\n\t--network=none ls --all')).toEqual([
    { keyword: 'RUN', flags: ['--mount=target=/a b', '--network=none'], rest: 'ls --all', line: 1 },
  ]);
});

test.each([
  ['COPY --link a b', 'COPY a b'],
  ['add --chown=1 --link=true a b', 'add --chown=1 a b'],
  ['\uFEFF# 🙂\r\nCOPY --link=false a b\r\n', '\uFEFF# 🙂\r\nCOPY a b\r\n'],
  ['COPY \\\n# --link\n  --link \\\n  a b', 'COPY \\\n# --link\n  \\\n  a b'],
  ['COPY --link\\\n  a b', 'COPY \\\n a b'],
])('removes --link from %j', (text, expected) => {
  expect(withoutLinkFlags(text)).toBe(expected);
});

test.each([
  'RUN cp --link a b',
  'COPY a --link b',
  'COPY --linked a b',
  '# COPY --link a b',
  'RUN <<E\nCOPY --link a b\nE',
  'RUN echo \\\nCOPY --link a b',
])('leaves %j as it is', (text) => {
  expect(withoutLinkFlags(text)).toBe(text);
});
