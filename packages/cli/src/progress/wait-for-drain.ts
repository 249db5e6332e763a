import type { ApiClient } from '@muster/client';
import type { DrainBody } from '@muster/protocol';
import { OperationError } from '../args/errors.ts';
import { withMachineLabels } from '../output/machine-label.ts';
import { adaptivePollPauseMs, messageIntervalMs, pollOperationOrThrow } from './poll-operation.ts';
import type { WaitContext } from './poll-operation.ts';

/** Poll faster for this long, because most drains finish quickly and a pause would be noticed. */
const shortDrainMs = 10_000;
const shortPauseMs = 50;
/** With this many units left, poll slowly, as musterd plans their placement for each poll. */
const manyUnits = 50;
const longPauseMs = 1500;

interface Waiting extends WaitContext {
  readonly machine: string;
  readonly nameOf: (id: string) => string;
  /** Whether progress output is suppressed. */
  readonly isQuiet: boolean;
}

/**
 * Waits until a machine is drained, and shows where its units go.
 * @throws {OperationError} if somebody cancels the drain, or on a timeout
 * @throws {InterruptedError}
 */
export function waitForDrain(client: ApiClient, waiting: Waiting): Promise<DrainBody> {
  const { machine, revision, timeout, nameOf } = waiting;
  const show = waiting.isQuiet ? null : progressPrinter(waiting);
  const shortUntil = performance.now() + shortDrainMs;
  let toGo = 0;
  return pollOperationOrThrow({
    pauseMs: (tookMs) => {
      if (toGo >= manyUnits) return adaptivePollPauseMs(tookMs, longPauseMs);
      return adaptivePollPauseMs(tookMs, performance.now() < shortUntil ? shortPauseMs : undefined);
    },
    throwsOnTimeout: true,
    ...waiting,
    ask: () => client.drainStatus(machine, { afterRevision: revision }),
    isOver: (drain) => {
      show?.(drain);
      toGo = drain.units.filter(({ type }) => type === 'goes').length;
      if (drain.state === 'drained' || drain.task === 'drain') return drain.state === 'drained';
      const verb = drain.task === null ? 'uncordon' : 'reboot';
      throw new OperationError(`the drain of ${nameOf(machine)} was ended by \`${verb}\``);
    },
    timedOut: (drain) => {
      const why = drain?.why == null ? '' : ` (${withMachineLabels(drain.why, nameOf)})`;
      return `it is not done after ${timeout} s, and goes on${why}`;
    },
    goesOn: 'the drain goes on',
  });
}

/** Returns a function that prints a line for each unit that moves, and what the drain waits for. */
function progressPrinter({ nameOf, terminal, machine }: Waiting): (drain: DrainBody) => void {
  const shown = new Set<string>();
  let saidAt = performance.now();
  return ({ units, moved, of, why }) => {
    for (const { unit, type, to } of units) {
      if (type !== 'moves' || to === null) continue;
      const line = `${unit} goes to ${nameOf(to)}`;
      if (!shown.has(line)) terminal.print(line);
      shown.add(line);
    }
    const waits = why === null ? '' : `, waiting for ${withMachineLabels(why, nameOf)}`;
    const text = `${nameOf(machine)}: ${moved} of ${of} units have moved${waits}`;
    if (terminal.isLive) return terminal.progress(text);
    if (why === null || performance.now() - saidAt < messageIntervalMs) return;
    saidAt = performance.now();
    terminal.printError(text);
  };
}
