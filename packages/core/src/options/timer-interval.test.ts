import { formatTimeSpan } from '../text/time-span.ts';
import { parseUnitFile } from '../unit-file/parser.ts';
import { timerIntervalMs } from './timer-interval.ts';

const timer = (lines: string) => parseUnitFile(`[Timer]\n${lines}\n`);

test.each([
  ['OnCalendar=minutely', '1min'],
  ['OnCalendar=daily UTC', '1d'],
  ['OnCalendar=*:0/15', '15min'],
  ['OnCalendar=*-*-* *:*:0/10', '10s'],
  ['OnCalendar=03,15:00 America/Port-au-Prince', '12h'],
  ['OnCalendar=Sun 03:00', '7d'],
  ['OnCalendar=Mon..Fri *-*-* 9..16:00', '4h 12min'],
  ['OnCalendar=Monday-Friday', '1d 9h 36min'],
  ['OnCalendar=*-*~01', '31d'],
  ['OnCalendar=daily\nOnUnitInactiveSec=90', '1min 30s'],
  ['OnCalendar=hourly\nOnCalendar=\nOnCalendar=weekly', '7d'],
  ['OnCalendar=2030-01-01 03:00', 'infinity'],
  ['OnCalendar=soon', 'infinity'],
  ['OnCalendar=*:x', 'infinity'],
  ['OnBootSec=1min', 'infinity'],
])('the interval of %j is %s', (lines, interval) => {
  expect(formatTimeSpan(timerIntervalMs(timer(lines)))).toBe(interval);
});
