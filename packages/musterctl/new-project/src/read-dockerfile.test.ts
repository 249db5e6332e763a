import { containerCommand, readDockerfile } from './read-dockerfile.ts';

test.each([
  ['FROM a\r\nexpose 3000/tcp\r\n', 3000],
  ['FROM a\nEXPOSE 53/udp 443 \\\n  # plain\n  80', 80],
  ['FROM a AS dev\nEXPOSE 9229\nFROM b\nEXPOSE 3000', 3000],
  ['FROM --platform=$P a AS Base\nEXPOSE 4000\nFROM b\nEXPOSE 1\nFROM base', 4000],
  ['ARG P=5000\nFROM a\nARG P\nENV A="b c" PORT=$P\nEXPOSE 9229 ${PORT}', 5000],
  ['FROM a\nEXPOSE ${PORT:-8000}', 8000],
  ['FROM a\nENV PORT 7000', 7000],
  ['FROM a\nEXPOSE 9000', 9000],
  ['FROM php:fpm\nEXPOSE 9000 80', 80],
  ['FROM php:fpm\nEXPOSE 9000\nCMD php artisan serve --port 9000', 9000],
  ['FROM a\nEXPOSE 81\nRUN python <<EOF\nfrom x import y\nEOF\n', 81],
])('%j listens on %d', (text, port) => {
  expect(readDockerfile(text)).toMatchObject({ port, setsPort: false });
});

test.each(['FROM a', 'FROM a\n# EXPOSE 80', 'FROM a\nEXPOSE $UNSET 99999'])(
  '%j gets a port in $PORT',
  (text) => {
    expect(readDockerfile(text)).toMatchObject({
      port: 8080,
      setsPort: true,
      warnings: [expect.stringContaining('PORT=8080')],
    });
  },
);

test.each([
  'FROM php:8-fpm',
  'FROM php:8-fpm-alpine AS a\nEXPOSE 9000\nFROM a',
  'FROM debian\nEXPOSE 9000\nCMD ["php-fpm8.4", "-F"]',
])('%j has only php-fpm', (text) => {
  const warnings = [expect.stringContaining('does not speak HTTP')];
  expect(readDockerfile(text)).toMatchObject({ port: 8080, warnings });
});

test.each([
  ['FROM a\nWORKDIR /srv\nWORKDIR shop', '/srv/shop'],
  ['FROM a AS b\nENV HOME="/app"\nWORKDIR $HOME\nFROM b', '/app'],
  ['FROM a\nWORKDIR shop', undefined],
  ['FROM a\nWORKDIR $OF_THE_BASE/shop', undefined],
])('%j works in %s', (text, workdir) => {
  expect(readDockerfile(text).workdir).toBe(workdir);
});

test('a last stage for development is replaced, or gets a warning', () => {
  const text = 'FROM a AS prod\nEXPOSE 80\nFROM a AS app-dev\nEXPOSE 81';
  const warnings = [expect.stringContaining('app-dev, which seems to be for development')];
  const canTarget = { canTarget: true };
  expect(readDockerfile(text, canTarget)).toMatchObject({ target: 'prod', port: 80, warnings: [] });
  expect(readDockerfile(text)).toMatchObject({ target: undefined, port: 81, warnings });
  expect(readDockerfile(text.replace('prod', 'b'), canTarget)).toMatchObject({ warnings });
});

test.each([
  ['bin/rails db:prepare', 'bin/rails db:prepare'],
  ['QUEUE=mail rake work', 'sh -c "QUEUE=mail rake work"'],
  ['a && echo $B 5%', 'sh -c "a && echo $$B 5%%"'],
])('the command %j is run as %j', (command, line) => {
  expect(containerCommand(command)).toBe(line);
});
