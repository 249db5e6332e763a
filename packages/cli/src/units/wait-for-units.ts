import type { ApiClient } from '@muster/client';
import type { WaitLine, WaitTarget } from '@muster/protocol';
import { InterruptedError, OperationError } from '../args/errors.ts';
import { pluralize } from '../output/plain-text.ts';
import type { Terminal } from '../output/terminal.ts';
import { fetchInvocationLog, indentLogLines } from '../progress/invocation-log.ts';
import type { UnitReporter } from '../progress/unit-reporter.ts';
import { untilInterrupted } from '../progress/until-interrupted.ts';

interface UnitWaitPlan {
  readonly units: readonly string[];
  readonly until: WaitTarget;
  /** Machine ids; null or absent for all machines that have the units. */
  readonly machines?: readonly string[] | null;
  /**
   * The units that already had the requested state. Those that have finished running get a note.
   */
  readonly unchanged?: ReadonlySet<string>;
  /** Whether the units are part of a rolling change. It is passed on in the `WaitRequest`. */
  readonly rolling?: boolean;
  readonly afterRevision: number;
  /** The timeout in ms, or null to wait forever. */
  readonly limitMs: number | null;
}

/** Without a terminal, a new message about waiting appears at most once in this time. */
const messageIntervalMs = 10_000;
/** An unchanged message is repeated after this time. */
const repeatIntervalMs = 60_000;

/** The client that a verb waits with, and where it shows the progress. */
interface UnitWaitContext {
  readonly client: ApiClient;
  readonly terminal: Terminal;
  readonly reporter: UnitReporter;
}

/**
 * Waits for all units with one request, and reports each when it is done.
 * @throws {OperationError} if some did not; each of them is reported before
 * @throws {InterruptedError}
 */
export async function waitForUnits(output: UnitWaitContext, plan: UnitWaitPlan): Promise<void> {
  const { client } = output;
  const { units, until, machines = null, afterRevision, limitMs } = plan;
  if (units.length === 0) return;
  const state = { done: 0, failed: 0, pending: 0, lastMessage: '', lastMessageAt: Date.now() };
  const isInterrupted = await untilInterrupted(async (signal) => {
    const known = plan.rolling === undefined ? {} : { rolling: plan.rolling };
    const request = { units, until, machines, afterRevision, timeoutMs: limitMs, ...known };
    let hasShownRun = false;
    for await (const line of client.wait(request, signal)) {
      showLine(line, plan, { ...output, state });
      // Show only the first failure's journal, as instances usually fail for the same reason.
      if (line.type !== 'failed' || hasShownRun) continue;
      const { unit, machine, invocationId } = line;
      if (machine === null || invocationId === undefined) continue;
      hasShownRun = true;
      const lines = await fetchInvocationLog(client, { unit, machine, invocationId });
      for (const each of indentLogLines(lines)) output.terminal.printError(each);
    }
  });
  output.terminal.progress(null);
  if (isInterrupted) throw new InterruptedError('interrupted; what was asked for goes on');
  const left = state.failed + state.pending;
  if (left === 0) return;
  const what = `${left} of ${pluralize(units.length, 'unit')}`;
  throw new OperationError(`${what} did not become ${until === 'absent' ? 'destroyed' : until}`);
}

interface Progress extends UnitWaitContext {
  readonly state: {
    done: number;
    failed: number;
    pending: number;
    lastMessage: string;
    lastMessageAt: number;
  };
}

function showLine(line: WaitLine, plan: UnitWaitPlan, progress: Progress): void {
  const { terminal, reporter, state } = progress;
  switch (line.type) {
    case 'done':
      state.done += 1;
      reporter.done(withNote(line, plan), plan.until);
      break;
    case 'failed':
      state.failed += 1;
      reporter.failed(line, plan.until);
      break;
    case 'waiting':
      reportWaiting(line, progress);
      break;
    case 'end':
      state.pending = line.pending.length;
      reporter.timedOut(line.pending, plan.until);
      break;
    case 'error':
      throw new OperationError(line.message);
  }
  if (line.type !== 'done' && line.type !== 'failed') return;
  const ended = state.done + state.failed;
  if (ended < plan.units.length) terminal.progress(`${ended} of ${plan.units.length} units ...`);
}

/** Adds a note if the unit was not started because it has already run to its end. */
function withNote<T extends Extract<WaitLine, { type: 'done' }>>(line: T, plan: UnitWaitPlan): T {
  if (!line.hasEnded || plan.unchanged?.has(line.unit) !== true) return line;
  const notes = [
    ...(line.note === null ? [] : [line.note]),
    'it has run already; restart runs it again',
  ];
  return { ...line, note: notes.join('; ') };
}

function reportWaiting(
  { pending, examples }: Extract<WaitLine, { type: 'waiting' }>,
  { terminal, state }: Progress,
): void {
  const [first] = examples;
  if (first === undefined) return;
  const others = pending === 1 ? '' : ` and ${pending - 1} more`;
  const text = `waiting for ${first.unit}${others}: ${first.why}`;
  if (terminal.isLive) return terminal.progress(text);
  const intervalMs = text === state.lastMessage ? repeatIntervalMs : messageIntervalMs;
  if (Date.now() - state.lastMessageAt < intervalMs) return;
  state.lastMessage = text;
  state.lastMessageAt = Date.now();
  terminal.printError(text);
}
