import { chooseNextjsStart } from './read-nextjs.ts';

const launcher = 'node /srv/shop-start.mjs';
const choices = { project: 'shop', force: false };
const ofScript = (start: string) =>
  chooseNextjsStart(choices, { scripts: { start, build: 'next build' } });

test.each([
  ['next start', launcher],
  ['next dev', launcher],
  ['npm run build && PORT=80 next start -p ${PORT:-3000} -H 0.0.0.0', launcher],
  ['next start --keepAliveTimeout 70000', `KEEP_ALIVE_TIMEOUT=70000 ${launcher}`],
  ['cross-env NODE_OPTIONS="-a -b" next start', `NODE_OPTIONS="-a -b" ${launcher}`],
  ['node --expose-gc .next/standalone/server.js', 'node --expose-gc /srv/shop-start.mjs'],
])('the script "%s" keeps what matters', (script, command) => {
  expect(ofScript(script)).toEqual({ command, warnings: [] });
});

test.each([
  ['prisma migrate deploy && next start', '"prisma migrate deploy"'],
  ['next start site', '"site"'],
  ['node server.js', '"node server.js"'],
])('what is left out of the script "%s" is named', (script, lost) => {
  expect(ofScript(script)).toEqual({
    command: launcher,
    warnings: [expect.stringContaining(lost)],
  });
});

test('--start with another server is refused, unless it is forced', () => {
  const start = 'node custom.js';
  expect(() => chooseNextjsStart({ ...choices, start }, {})).toThrow('musterctl new node');
  expect(chooseNextjsStart({ ...choices, start, force: true }, {}).command).toBe(start);
  expect(chooseNextjsStart({ ...choices, start: 'node server.js' }, {}).command).toBe(launcher);
});
