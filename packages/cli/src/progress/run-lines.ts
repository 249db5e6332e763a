import type { ApiClient } from '@muster/client';
import { printable, shorten } from '../output/plain-text.ts';

/** One run of a unit, which need not be on that machine any more. */
export interface Run {
  readonly unit: string;
  readonly machine: string;
  readonly invocationId: string;
}

const shownLines = 10;
/** systemd's lines about the start and the stop are left out afterwards. */
const fetchedLines = 30;
const patienceMs = 2000;
const maxWidth = 500;

/**
 * Returns the last lines that a run has logged, such as `web[812]: no such column`. They only add to
 * a failure that is reported anyway, so there are none if the machine does not answer in a moment,
 * or the user may not read journals.
 */
export async function fetchRunLines(
  client: Pick<ApiClient, 'journal'>,
  { unit, machine, invocationId }: Run,
): Promise<string[]> {
  const query = { machine, invocation: invocationId, lines: fetchedLines, output: 'json' };
  const pieces: Uint8Array[] = [];
  try {
    for await (const piece of client.journal(unit, query, AbortSignal.timeout(patienceMs)))
      pieces.push(piece);
    const entries = Buffer.concat(pieces).toString().split('\n').filter(Boolean);
    return entries.flatMap((entry) => linesOf(JSON.parse(entry), invocationId)).slice(-shownLines);
  } catch {
    return [];
  }
}

/** Returns the lines as they are printed below a failure. */
export function indented(lines: readonly string[]): string[] {
  return lines.map((line) => `  ${printable(shorten(line.replaceAll('\t', '  '), maxWidth))}`);
}

function linesOf(entry: unknown, invocationId: string): string[] {
  const fields = new Map<string, unknown>(Object.entries(entry ?? {}));
  const text = (name: string): string | null => {
    const value = fields.get(name);
    // journalctl gives a field with control characters as a list of bytes.
    if (Array.isArray(value)) return Buffer.from(value.map(Number)).toString();
    return typeof value === 'string' ? value : null;
  };
  // An older musterd answers with the entries of all runs.
  const ids = ['_SYSTEMD_INVOCATION_ID', 'INVOCATION_ID', 'USER_INVOCATION_ID'].map(text);
  const name = text('SYSLOG_IDENTIFIER') ?? text('_COMM') ?? 'unknown';
  if (!ids.includes(invocationId) || text('_PID') === '1') return [];
  const pid = text('_PID');
  const lines = (text('MESSAGE') ?? '(a line that is too long)').trimEnd().split('\n');
  return lines.map((line) => `${name}${pid === null ? '' : `[${pid}]`}: ${line}`);
}
