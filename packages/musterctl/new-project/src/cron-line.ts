import { UsageError } from '@muster/cli-base/args/errors';

export interface ScheduledJob {
  /** The values of `OnCalendar=`. */
  readonly calendars: readonly string[];
  /** A command for `sh`. */
  readonly command: string;
}

const shortcuts = new Map([
  ['@hourly', '0 * * * *'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@weekly', '0 0 * * 0'],
  ['@monthly', '0 0 1 * *'],
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
]);

const weekdays = ['Sun', 'Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat'];
const months = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

interface Field {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** The names of the values from `min` on. */
  readonly words?: readonly string[];
}

const fields: readonly Field[] = [
  { name: 'minute', min: 0, max: 59 },
  { name: 'hour', min: 0, max: 23 },
  { name: 'day of the month', min: 1, max: 31 },
  { name: 'month', min: 1, max: 12, words: months },
  { name: 'day of the week', min: 0, max: 7, words: weekdays },
];

/**
 * Reads a line as in a crontab, such as `0 3 * * * node report.js`.
 * @throws {UsageError}
 */
export function parseCronLine(line: string): ScheduledJob {
  const expanded = line.trim().replace(/^@\w+/, (word) => shortcuts.get(word) ?? word);
  const [, schedule, command] = /^((?:[\w*,/-]+\s+){5})([^\s*].*)$/.exec(expanded) ?? [];
  if (schedule === undefined || command === undefined) {
    throw new UsageError(
      `--cron needs a schedule and a command, as in '0 3 * * * node report.js' or '@hourly node report.js'`,
    );
  }

  const texts = schedule.trim().split(/\s+/);
  const values = fields.map((field, index) => parseField(texts[index] ?? '', field));
  const [minute, hour, day, month] = values.map((list, index) =>
    texts[index] === '*' ? '*' : list.map((value) => String(value).padStart(2, '0')).join(','),
  );
  const names = new Set(values[4]?.map((value) => weekdays[value % 7]));
  const weekday = names.size === 7 ? '' : `${[...names].join(',')} `;
  const time = `${hour}:${minute}`;

  // If both kinds of days are restricted, cron runs on either, and systemd only where they meet.
  const isEither = !texts[2]?.startsWith('*') && !texts[4]?.startsWith('*');
  const calendars = isEither
    ? [`*-${month}-${day} ${time}`, `${weekday}*-${month}-* ${time}`]
    : [`${weekday}*-${month}-${day} ${time}`];
  return { calendars, command: command.replaceAll('\\%', '%') };
}

function parseField(text: string, { name, min, max, words = [] }: Field): number[] {
  const valueOf = (word: string): number => {
    const index = words.findIndex((each) => each.toLowerCase() === word.toLowerCase());
    if (index >= 0) return min + index;
    return /^\d+$/.test(word) ? Number(word) : Number.NaN;
  };

  const values = text.split(',').flatMap((item) => {
    const range = item.replace('*', `${min}-${max}`);
    const [, from = '', to, step] = /^(\w+)(?:-(\w+))?(?:\/(\d+))?$/.exec(range) ?? [];
    const first = valueOf(from);
    const last = valueOf(to ?? (step === undefined ? from : String(max)));
    const stride = Number(step ?? 1);
    if (!(min <= first && first <= last && last <= max && stride > 0))
      throw new UsageError(`--cron has "${item}" as the ${name}, which goes from ${min} to ${max}`);
    const length = Math.floor((last - first) / stride) + 1;
    return Array.from({ length }, (_, index) => first + index * stride);
  });
  return [...new Set(values)].toSorted((a, b) => a - b);
}
