import { simple, useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';
import type { ProgramName } from '../args/program-name.ts';

const cli = useCliCluster();
const green = '\x1b[32mactive\x1b[0m';

beforeEach(async () => {
  cli().unitFile('web.service', simple);
  await cli().musterctl('start', 'web.service');
});

test('a terminal gets colours', async () => {
  const lines = (await onTerminal('musterctl', ['list-units'])).split('\r\n');
  expect(lines).toEqual([
    'UNIT         MACHINE           ACTIVE  SUB',
    `web.service  host-12/10.0.0.1  ${green}  running`,
    '',
  ]);
});

test.each([
  ['NO_COLOR', { NO_COLOR: '1' }, false],
  ['NO_COLOR without a value', { NO_COLOR: '' }, true],
  ['a dumb terminal', { TERM: 'dumb' }, false],
])('%s', async (_, environment, hasColour) => {
  expect((await onTerminal('musterctl', ['list-units'], environment)).includes('\x1b')).toBe(
    hasColour,
  );
});

test('there are no colours in a pipe, for fleetctl and in JSON', async () => {
  expect((await cli().musterctl('list-units')).out).not.toContain('\x1b');
  expect(await onTerminal('fleetctl', ['list-units'])).not.toContain('\x1b');
  expect(await onTerminal('musterctl', ['list-units', '-o', 'json'])).not.toContain('\x1b');
});

test('on a terminal the progress of a wait is shown and removed', async () => {
  cli().unitFile('far.service', `${simple}[X-Fleet]\nMachineMetadata=at=nowhere\n`);
  const args = ['start', 'web', 'far.service', '--timeout', '0.3'];
  const shown = await onTerminal('musterctl', args);
  expect(shown).toContain('1 of 2 units ...\r\x1b[K');
  expect(await onTerminal('musterctl', args, { TERM: 'dumb' })).not.toContain('units ...');
  expect((await cli().musterctl(...args)).err).not.toContain('units ...');
});

/** Returns what a program writes on a pseudo-terminal of script(1) from util-linux. */
function onTerminal(
  program: ProgramName,
  args: readonly string[],
  environment: Record<string, string> = {},
): Promise<string> {
  return cli().onTerminal(program, args, { TERM: 'xterm', ...environment });
}
