import type { ApiClient } from '@muster/client/client';
import { collectBytes } from '@muster/core/runtime/collect-bytes';
import { escapeControls } from '@muster/core/text/printable';
import { shorten } from '../output/plain-text.ts';
import { hintsForLog } from './log-hints.ts';

/** Identifies one systemd invocation of a unit, which may have left that machine since. */
interface UnitInvocation {
  readonly unit: string;
  readonly machine: string;
  readonly invocationId: string;
}

/** Returns a field of a journal entry. */
type Entry = (name: string) => string | null;

const idFields = ['_SYSTEMD_INVOCATION_ID', 'INVOCATION_ID', 'USER_INVOCATION_ID'];
const shownLines = 10;
/** More lines are fetched than shown, because systemd's messages and stack frames are left out. */
const fetchedLines = 60;
const journalTimeoutMs = 5000;
const maxWidth = 500;
/** Node.js prints many such lines after a fatal error, as when its heap is full. */
const nativeFrame = /^\S+: +(?:\d+: 0x[0-9a-f]+|-+ Native stack trace)/;

/**
 * Fetches the last log lines of a unit invocation, such as `web[812]: no such column`. They only
 * add detail to a failure report, so the result is empty if the machine does not respond quickly,
 * or if the user may not read journals.
 */
export async function fetchInvocationLog(
  client: Pick<ApiClient, 'journal'>,
  { unit, machine, invocationId }: UnitInvocation,
  count = shownLines,
): Promise<string[]> {
  const signal = AbortSignal.timeout(journalTimeoutMs);
  const read = (which: Selection) => readEntries(client, unit, { machine, ...which }, signal);
  try {
    const entries = await read({ invocation: invocationId });
    const lines = entries.flatMap(linesOf);
    if (lines.length > 0 || entries.length === 0) return lastLines(lines, count);
    // Fall back to a time range: journald cannot tag the output of a process that exited quickly.
    const isUntagged = (entry: Entry): boolean => idFields.every((name) => entry(name) === null);
    return lastLines((await read(spanAround(entries))).filter(isUntagged).flatMap(linesOf), count);
  } catch {
    return [];
  }
}

/** Like `fetchInvocationLog`, for a run of which only the start is known, in ms since the epoch. */
export async function fetchLogSince(
  client: Pick<ApiClient, 'journal'>,
  { unit, machine, since }: Omit<UnitInvocation, 'invocationId'> & { readonly since: number },
  count: number,
): Promise<string[]> {
  const signal = AbortSignal.timeout(journalTimeoutMs);
  const entries = await readEntries(client, unit, { machine }, signal).catch(() => []);
  const ofRun = entries.filter((entry) => Number(entry('__REALTIME_TIMESTAMP')) / 1000 >= since);
  return lastLines(ofRun.flatMap(linesOf), count);
}

type Selection = Partial<Span> & { readonly invocation?: string };

async function readEntries(
  client: Pick<ApiClient, 'journal'>,
  unit: string,
  which: Selection & { readonly machine: string },
  signal: AbortSignal,
): Promise<Entry[]> {
  const query = { lines: fetchedLines, output: 'json', ...which };
  const bytes = await collectBytes(client.journal(unit, query, signal));
  return bytes.toString().split('\n').filter(Boolean).map(parseEntry);
}

/** Keeps only the first frame of a stack trace of Node.js, Java or .NET, whose error stands above it. */
function lastLines(all: readonly string[], count: number): string[] {
  const isFrame = (i: number): boolean => /^\S+: \s+at /.test(all[i] ?? '');
  const lines = all.filter(
    (line, i) => (!isFrame(i) || !isFrame(i - 1)) && !nativeFrame.test(line),
  );
  // After an error, Node.js prints its properties and its own version, which would push it out.
  const end = lines.findLastIndex((line) => /^\S+: Node\.js v\d/.test(line));
  const error = lines.findLastIndex((line, i) => i < end && /^\S+: \w*error\b/i.test(line));
  return error < 0 || error >= lines.length - count
    ? lines.slice(-count)
    : lines.slice(error, error + count);
}

interface Span {
  readonly since: string;
  readonly until: string;
}

/** Returns the entries' time range, padded by a second as journald may reorder messages. */
function spanAround(entries: readonly Entry[]): Span {
  const seconds = entries.map((entry) => Number(entry('__REALTIME_TIMESTAMP')) / 1e6);
  return {
    since: `@${(Math.min(...seconds) - 1).toFixed(3)}`,
    until: `@${(Math.max(...seconds) + 1).toFixed(3)}`,
  };
}

/** Indents, truncates and sanitizes journal lines for printing below a failure, and adds hints. */
export function indentLogLines(lines: readonly string[]): string[] {
  const shown = lines.map((line) => escapeControls(shorten(line.replaceAll('\t', '  '), maxWidth)));
  return [...shown, ...hintsForLog(lines)].map((line) => `  ${line}`);
}

function parseEntry(line: string): Entry {
  const entry: unknown = JSON.parse(line);
  const fields = new Map<string, unknown>(Object.entries(entry ?? {}));
  return (name) => {
    const value = fields.get(name);
    // journalctl gives a field with control characters as a list of bytes.
    if (Array.isArray(value)) return Buffer.from(value.map(Number)).toString();
    return typeof value === 'string' ? value : null;
  };
}

function linesOf(entry: Entry): string[] {
  const name = entry('SYSLOG_IDENTIFIER') ?? entry('_COMM') ?? 'unknown';
  const pid = entry('_PID');
  // podman records each step of a container, which would crowd out the container's own lines.
  if (pid === '1' || entry('PODMAN_EVENT') !== null) return [];
  const lines = (entry('MESSAGE') ?? '(a line that is too long)').trimEnd().split('\n');
  return lines.map((line) => `${name}${pid === null ? '' : `[${pid}]`}: ${line}`);
}
