import type { JournalEntry, JournalLine } from '@muster/protocol/journal';
import { formatLocalDate, formatLocalDateTime, formatLocalIso } from './time-text.ts';

export const mergedJournalFormats = ['short', 'short-iso', 'cat', 'json'];

const months = 'Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec'.split(' ');

// oxlint-disable-next-line no-control-regex -- such a code begins with the escape character
const colourCode = /\x1b\[[\d;]*m/g;

/** Formats an entry like journalctl, in the local time zone. */
export function formatJournalEntry(
  { at, fields, machine }: JournalEntry,
  format: string,
  host: string,
): string {
  if (format === 'json') {
    // JSON.stringify does not escape DEL and the C1 control characters, so do that here.
    const json = JSON.stringify({ ...fields, MUSTER_MACHINE: machine });
    return json.replace(/\p{Cc}/gu, (control) => `\\u00${hex(control)}`);
  }
  const first = (...names: string[]): string =>
    textOf(names.map((name) => fields[name]).find((value) => value != null));
  const lines = first('MESSAGE')
    .replace(colourCode, '')
    .replace(/\r?\n$/, '')
    .split('\n')
    .map(escaped);
  if (format === 'cat') return lines.join('\n');
  const program = first('SYSLOG_IDENTIFIER', '_COMM') || 'unknown';
  const pid = first('_PID', 'SYSLOG_PID');
  const head = escaped(`${timeText(at / 1000, format)} ${host} ${program}${pid && `[${pid}]`}: `);
  // Continuation lines are indented, so that none can pose as an entry of another machine.
  return head + lines.join(`\n${' '.repeat(Math.min(head.length, 100))}`);
}

export function missingJournalMessage(
  { units, leftAt, code, message }: Extract<JournalLine, { type: 'missing' }>,
  host: string,
  now: number,
): string {
  const names = units.slice(0, 3).join(', ') + (units.length > 3 ? ', …' : '');
  const stay =
    leftAt === null
      ? `has ${names}`
      : `had ${names} until ${formatLocalDateTime(leftAt).replace(`${formatLocalDate(now)} `, '')}`;
  const isSilent = code === 'machine-silent' || code === 'machine-absent';
  return escaped(
    `warning: ${host} ${stay}${isSilent ? ' and does not answer' : `, but ${message}`}`,
  );
}

/** Decodes a journalctl JSON field, which is a string, a byte array, or a list of values. */
function textOf(value: unknown): string {
  if (!Array.isArray(value)) return typeof value === 'string' ? value : '';
  return value.every((each) => typeof each === 'number')
    ? Buffer.from(value).toString()
    : textOf(value[0]);
}

function escaped(text: string): string {
  return text.replace(/(?!\t)\p{Cc}/gu, (control) => `\\x${hex(control)}`);
}

function hex(character: string): string {
  return character.charCodeAt(0).toString(16).padStart(2, '0');
}

function timeText(ms: number, format: string): string {
  const iso = formatLocalIso(ms);
  if (format !== 'short') return iso.replace(/\.\d+/, '');
  return `${months[new Date(ms).getMonth()]} ${iso.slice(8, 19).replace('T', ' ')}`;
}
