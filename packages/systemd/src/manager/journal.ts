import type { JournalQuery } from '@muster/core/interfaces/inspector';
import { InvalidInputError, SystemdUnavailableError } from '@muster/core/runtime/errors';
import { surgeNameOf } from '@muster/core/unit-file/surge-name';
import { checkUnitName } from '@muster/core/unit-file/unit-name';
import type { Environment, ManagerKind } from '../files/locations.ts';
import { startJournalctl } from './journalctl.ts';

export interface JournalRequest {
  readonly manager: ManagerKind;
  readonly unit: string;
  readonly query: JournalQuery;
}

/**
 * Returns the arguments for journalctl.
 * @param cursor - the first entry to show, which replaces `since`
 */
export function journalArgs(
  { manager, unit, query }: JournalRequest,
  cursor: string | null = query.forMerge?.cursor ?? null,
): readonly string[] {
  // `--user` would leave out the units of root's user manager, which logs to the system journal.
  const option = manager === 'user' ? '--user-unit' : '--unit';
  const units = [unit, ...(query.forMerge?.moreUnits ?? [])].flatMap(withSurgeCopy);
  return [
    '--no-pager',
    ...(query.invocation === undefined ? units.map((name) => `${option}=${name}`) : []),
    ...(query.forMerge === undefined ? [] : ['--all', '--quiet']),
    `--output=${query.output}`,
    `--lines=${query.lines ?? 'all'}`,
    ...(query.follow ? ['--follow'] : []),
    // journalctl refuses --cursor together with --since, which would have no effect anyway.
    ...(cursor === null ? [] : [`--cursor=${cursor}`]),
    ...(query.since === null || cursor !== null ? [] : [`--since=${query.since}`]),
    ...(query.until === undefined ? [] : [`--until=${query.until}`]),
    ...(query.grep === undefined ? [] : [`--grep=${query.grep}`]),
    ...(query.priority === undefined ? [] : [`--priority=${query.priority}`]),
    ...(query.invocation === undefined ? [] : runMatches(manager, unit, query.invocation)),
  ];
}

/** The journal of a service includes that of its surge copy, which has a unit name of its own. */
function withSurgeCopy(unit: string): string[] {
  const surge = surgeNameOf(unit);
  return unit.endsWith('.service') && checkUnitName(surge) === null ? [unit, surge] : [unit];
}

/**
 * Returns journal matches for one invocation: its output, and systemd's messages about it. `--unit`
 * would omit why a program could not start, if it exited before journald read the message.
 */
function runMatches(manager: ManagerKind, unit: string, id: string): string[] {
  const prefix = manager === 'user' ? 'USER_' : '';
  return [
    ...withSurgeCopy(unit).map((name) => `_SYSTEMD_${prefix}UNIT=${name}`),
    `_SYSTEMD_INVOCATION_ID=${id}`,
    '+',
    ...withSurgeCopy(unit).map((name) => `${prefix}UNIT=${name}`),
    `${prefix}INVOCATION_ID=${id}`,
  ];
}

/**
 * Streams journalctl's output, oldest entry first. With `follow`, an empty chunk is yielded as soon
 * as journalctl has accepted the query, because a journal may then be silent for long.
 * @throws {InvalidInputError} for a pattern, time or format that journalctl refuses
 */
export async function* readJournal(
  env: Environment,
  request: JournalRequest,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  if (signal.aborted) return;
  const { query } = request;
  // Versions of journalctl differ in how they apply --lines to a time range.
  const hasSpan = query.forMerge !== undefined && (query.since ?? query.until) !== undefined;
  if ((query.grep !== undefined || hasSpan) && query.lines !== null && query.lines > 0) {
    yield* lastMatches(env, request, signal);
    return;
  }
  if (query.follow) {
    await check(env, request, signal);
    yield new Uint8Array();
  }
  yield* show(env, journalArgs(request), query, signal);
}

/**
 * Returns the last matches in order, and then new ones if `follow` is set. journalctl 252 cannot do
 * that in one run: with --grep and --lines it prints the newest match first, and with --follow it
 * searches only the last lines. So the first run finds the first entry to show, and the second run
 * prints from there. The result may contain a match that is logged between the two runs.
 */
async function* lastMatches(
  env: Environment,
  request: JournalRequest,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const { query } = request;
  await check(env, request, signal);
  if (query.follow) yield new Uint8Array();
  const search = { ...request, query: { ...query, follow: false, output: 'json' } };
  const args = [...journalArgs(search), '--reverse', '--output-fields=PRIORITY'];
  const oldest = await lastLine(show(env, args, search.query, signal));
  if (signal.aborted || (oldest === '' && !query.follow)) return;
  const all = { ...request, query: { ...query, lines: null } };
  const cursor = oldest === '' ? null : cursorOf(oldest);
  yield* show(env, journalArgs(all, cursor), query, signal);
}

/** Lets journalctl check the query without printing anything. @throws {InvalidInputError} */
async function check(
  env: Environment,
  request: JournalRequest,
  signal: AbortSignal,
): Promise<void> {
  const query = { ...request.query, follow: false, lines: 0 };
  await lastLine(show(env, journalArgs({ ...request, query }), query, signal));
}

async function* show(
  env: Environment,
  args: readonly string[],
  query: JournalQuery,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  if (signal.aborted) return;
  const { stdout, errorOutput, ended, kill } = startJournalctl(args, env, signal);
  try {
    for await (const chunk of stdout) yield chunk;
    const end = await ended;
    if (signal.aborted || end.status === 0) return;
    const message = withoutNotices(await errorOutput);
    // With --grep, status 1 without a message means that nothing matched.
    if (query.grep !== undefined && end.status === 1 && message === '') return;
    throw refusal(message.split('\n')[0] || end.reason);
  } finally {
    kill();
    await Promise.allSettled([ended, errorOutput]);
  }
}

/** Removes journalctl's notices about an empty or only partly readable journal. */
function withoutNotices(errorOutput: string): string {
  const isNotice = /^(Hint: |\s|No journal files were found\.$)/;
  const lines = errorOutput.split('\n');
  return lines.filter((line) => !isNotice.test(line)).join('\n');
}

function refusal(message: string): InvalidInputError | SystemdUnavailableError {
  const isAboutQuery =
    /^(Failed to parse|Unknown output|Bad pattern|--since=|Compiled without pattern)/;
  return isAboutQuery.test(message)
    ? new InvalidInputError(`journalctl: ${message}`)
    : new SystemdUnavailableError(`journalctl failed: ${message}`);
}

/** Returns the last line that is not empty, or ''. It keeps only one line in memory. */
async function lastLine(pieces: AsyncIterable<Uint8Array>): Promise<string> {
  let last = '';
  let rest = '';
  const decoder = new TextDecoder();
  for await (const piece of pieces) {
    const lines = `${rest}${decoder.decode(piece, { stream: true })}`.split('\n');
    rest = lines.pop() ?? '';
    last = lines.findLast((line) => line !== '') ?? last;
  }
  return rest === '' ? last : rest;
}

function cursorOf(entry: string): string {
  const cursor: unknown = JSON.parse(entry)?.__CURSOR;
  if (typeof cursor === 'string') return cursor;
  throw new SystemdUnavailableError('journalctl printed an entry without a cursor');
}
