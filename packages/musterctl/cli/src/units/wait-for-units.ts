import { pluralize } from '@muster/core/text/quantities';
import type { WaitProgressLine, AwaitedUnitState } from '@muster/protocol/bodies';
import { InterruptedError, CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { withHostNames } from '@muster/cli-base/output/machine-label';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { fetchInvocationLog, indentLogLines } from '@muster/cli-base/progress/invocation-log';
import { waitMessageIntervalMs } from '@muster/cli-base/progress/poll-operation';
import type { UnitReporter } from '@muster/cli-base/progress/unit-reporter';
import { untilInterrupted } from '@muster/cli-base/progress/until-interrupted';

interface UnitWaitPlan {
  readonly units: readonly string[];
  readonly until: AwaitedUnitState;
  /** Machine ids; null or absent for all machines that have the units. */
  readonly machines?: readonly string[] | null;
  /**
   * The units that already had the requested state. Those that have finished running get a note.
   */
  readonly unchanged?: ReadonlySet<string>;
  /** Whether the units are part of a rolling update. It is passed on in the `WaitRequest`. */
  readonly rolling?: boolean;
  readonly afterRevision: number;
  /** The timeout in ms, or null to wait forever. */
  readonly limitMs: number | null;
}

/** An unchanged message is repeated after this time. */
const repeatIntervalMs = 60_000;

/**
 * Waits for all units with one request, and reports each when it is done.
 * @throws {CommandFailedError} if some did not; each of them is reported before
 * @throws {InterruptedError}
 */
export async function waitForUnits(
  { connect, terminal }: CommandContext,
  reporter: UnitReporter,
  plan: UnitWaitPlan,
): Promise<void> {
  const client = connect();
  const { units, until, machines = null, afterRevision, limitMs } = plan;
  if (units.length === 0) return;
  const counts = { done: 0, failed: 0, pending: 0 };
  const reportWaiting = waitingReporter(terminal);
  const isInterrupted = await untilInterrupted(async (signal) => {
    const known = plan.rolling === undefined ? {} : { rolling: plan.rolling };
    const request = { units, until, machines, afterRevision, timeoutMs: limitMs, ...known };
    let hasShownRun = false;
    for await (const line of client.wait(request, signal)) {
      if (line.type === 'error') throw new CommandFailedError(line.message);
      if (line.type === 'waiting') reportWaiting(line);
      else if (line.type === 'end') {
        counts.pending = line.pending.length;
        reporter.timedOut(line.pending, until);
      } else if (line.type === 'done' || line.type === 'failed') {
        counts[line.type] += 1;
        if (line.type === 'done') reporter.done(withNote(line, plan), until);
        else reporter.failed(line, until);
        const ended = counts.done + counts.failed;
        if (ended < units.length) terminal.progress(`${ended} of ${units.length} units ...`);
      }
      // Show only the first failure's journal, as instances usually fail for the same reason.
      if (line.type !== 'failed' || hasShownRun) continue;
      const { unit, machine, invocationId } = line;
      if (machine === null || invocationId === undefined) continue;
      hasShownRun = true;
      const lines = await fetchInvocationLog(client, { unit, machine, invocationId });
      for (const each of indentLogLines(lines)) terminal.printError(each);
    }
  });
  terminal.progress(null);
  if (isInterrupted) throw new InterruptedError('interrupted; what was asked for goes on');
  const left = counts.failed + counts.pending;
  if (left === 0) return;
  const what = `${left} of ${pluralize(units.length, 'unit')}`;
  throw new CommandFailedError(
    `${what} did not become ${until === 'absent' ? 'destroyed' : until}`,
  );
}

/** Adds a note if the unit was not started because it has already run to its end. */
function withNote(line: WaitProgressLine & { type: 'done' }, plan: UnitWaitPlan): typeof line {
  if (!line.hasEnded || plan.unchanged?.has(line.unit) !== true) return line;
  const note = 'it has run already; restart runs it again';
  return { ...line, note: line.note === null ? note : `${line.note}; ${note}` };
}

function waitingReporter(
  terminal: Terminal,
): (line: WaitProgressLine & { type: 'waiting' }) => void {
  let last = { text: '', at: Date.now() };
  return ({ pending, examples: [first] }) => {
    if (first === undefined) return;
    const others = pending === 1 ? '' : ` and ${pending - 1} more`;
    const text = `waiting for ${first.unit}${others}: ${withHostNames(first.why)}`;
    if (terminal.isLive) return terminal.progress(text);
    if (Date.now() - last.at < (text === last.text ? repeatIntervalMs : waitMessageIntervalMs))
      return;
    last = { text, at: Date.now() };
    terminal.printError(text);
  };
}
