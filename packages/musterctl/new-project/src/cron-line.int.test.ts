// needs: systemd
import { execFileSync } from 'node:child_process';
import { parseCronLine } from './cron-line.ts';

/** Asks systemd when the job runs next, from Friday, 1 January 2027 at 00:00:30. */
function nextRuns(line: string): string[] {
  const options = ['--iterations=3', '--base-time=2027-01-01 00:00:30'];
  const text = execFileSync(
    'systemd-analyze',
    ['calendar', ...options, ...parseCronLine(line).calendars],
    { env: { ...process.env, TZ: 'UTC' }, encoding: 'utf8' },
  );
  const times = [...text.matchAll(/: \w{3} 20\d\d-(\d\d-\d\d \d\d:\d\d):00 UTC/g)];
  return [...new Set(times.map(([, time = '']) => time))].sort().slice(0, 3);
}

test.each([
  ['0 3 * * *', ['01-01 03:00', '01-02 03:00', '01-03 03:00']],
  ['*/25 * * * *', ['01-01 00:25', '01-01 00:50', '01-01 01:00']],
  ['30 9-17/8 * * mon-Fri', ['01-01 09:30', '01-01 17:30', '01-04 09:30']],
  ['0 0 * * 6-7', ['01-02 00:00', '01-03 00:00', '01-09 00:00']],
  ['5 4 1,15 feb,3 *', ['02-01 04:05', '02-15 04:05', '03-01 04:05']],
  ['0 12 5 * 0', ['01-03 12:00', '01-05 12:00', '01-10 12:00']],
  ['0 12 */2 * 0', ['01-03 12:00', '01-17 12:00', '01-31 12:00']],
  ['@weekly', ['01-03 00:00', '01-10 00:00', '01-17 00:00']],
])('"%s" runs when cron would', (schedule, times) => {
  expect(nextRuns(`${schedule} node report.js`)).toEqual(times);
});

test('the command is kept as it is', () => {
  expect(parseCronLine(' @daily  echo  "a * b" ').command).toBe('echo  "a * b"');
});

test('a percent sign may have the backslash that a crontab needs', () => {
  expect(parseCronLine('@daily date "+\\%F %T"').command).toBe('date "+%F %T"');
});

test.each([
  ['node report.js', 'needs a schedule and a command'],
  ['0 3 * * *', 'needs a schedule and a command'],
  ['0 0 3 * * * node report.js', 'needs a schedule and a command'],
  ['@reboot node report.js', 'needs a schedule and a command'],
  ['0 3 * * node report.js', '"node" as the day of the week'],
  ['0 24 * * * true', '"24" as the hour, which goes from 0 to 23'],
  ['*/0 * * * * true', '"*/0" as the minute'],
])('"%s" is refused', (line, phrase) => {
  expect(() => parseCronLine(line)).toThrow(phrase);
});
