import { parseUnitFile } from '@muster/core/unit-file/parser';
import { mustStopByOldFile } from './stop-options.ts';

const stop = 'ExecStop=/bin/close $PORT';
const signal = 'ExecStop=/bin/kill -s QUIT $MAINPID';
const container = '[Container]\nImage=a';

test.each([
  ['ExecStart=/bin/a', 'ExecStart=/bin/b', false],
  ['User=a', 'User=b', false],
  [stop, 'ExecStop=/bin/other', true],
  [stop, '', true],
  ['', stop, true],
  [`${stop}\nEnvironment=PORT=1`, `${stop}\nEnvironment=PORT=2`, true],
  [`${stop}\nUser=a`, `${stop}\nUser=b`, true],
  [`${stop}\nExecStart=/bin/a`, `${stop}\nExecStart=/bin/b`, false],
  [`${signal}\nEnvironment=V=1`, `${signal}\nEnvironment=V=2`, false],
  ['RuntimeDirectory=a', 'RuntimeDirectory=b', true],
  ['KillSignal=SIGQUIT', '', true],
  ['[Timer]\nOnCalendar=03:00', '[Timer]\nOnCalendar=04:00', true],
  [`${stop}\nTimeoutStopSec=infinity`, 'ExecStop=/bin/other', false],
  [container, '[Container]\nImage=b', false],
  [container, `${container}\nContainerName=b`, true],
  [
    '[Socket]\nListenStream=/a\nRemoveOnStop=yes',
    '[Socket]\nListenStream=/b\nRemoveOnStop=yes',
    true,
  ],
])('%j to %j needs the old file for the stop: %s', (before, after, expected) => {
  const file = (lines: string) => parseUnitFile(`[Service]\n${lines}\n`);
  expect(mustStopByOldFile(file(before), file(after))).toBe(expected);
});
