import { containerCommand, readDockerfile } from './read-dockerfile.ts';

test.each([
  ['FROM a\r\nexpose 3000/tcp\r\n', 3000],
  ['FROM a\nEXPOSE 53/udp 443 \\\n  # plain\n  80', 80],
  ['FROM a AS dev\nEXPOSE 9229\nFROM b\nEXPOSE 3000', 3000],
  ['FROM --platform=$P a AS Base\nEXPOSE 4000\nFROM b\nEXPOSE 1\nFROM base', 4000],
  ['ARG P=5000\nFROM a\nARG P\nENV A="b c" PORT=$P\nEXPOSE 9229 ${PORT}', 5000],
  ['FROM a\nEXPOSE ${PORT:-8000}', 8000],
  ['FROM a\nENV PORT 7000', 7000],
  ['FROM a\nEXPOSE 81\nRUN python <<EOF\nfrom x import y\nEOF\n', 81],
])('%j listens on %d', (text, port) => {
  expect(readDockerfile(text)).toMatchObject({ port, setsPort: false });
});

test.each(['FROM a', 'FROM a\n# EXPOSE 80', 'FROM a\nEXPOSE $UNSET 99999'])(
  '%j gets a port in $PORT',
  (text) => {
    expect(readDockerfile(text)).toEqual({
      port: 8080,
      setsPort: true,
      warnings: [expect.stringContaining('PORT=8080')],
    });
  },
);

test('a VOLUME gets a warning', () => {
  const { warnings } = readDockerfile('FROM a\nEXPOSE 80\nVOLUME ["/data", "/uploads"]');
  expect(warnings).toEqual([expect.stringContaining('VOLUME /data /uploads.')]);
});

test.each([
  ['bin/rails db:prepare', 'bin/rails db:prepare'],
  ['QUEUE=mail rake work', 'sh -c "QUEUE=mail rake work"'],
  ['a && echo $B 5%', 'sh -c "a && echo $$B 5%%"'],
])('the command %j is run as %j', (command, line) => {
  expect(containerCommand(command)).toBe(line);
});
