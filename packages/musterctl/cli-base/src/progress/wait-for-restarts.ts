import { escapeControls } from '@muster/core/text/printable';
import type { CredentialRestartsBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '../args/errors.ts';
import { pollOperationOrThrow, waitStatusPrinter } from './poll-operation.ts';
import type { WaitContext } from './poll-operation.ts';
import { CredentialRestartTracker } from './restart-progress.ts';

export interface RestartWaitContext extends WaitContext {
  readonly ask: () => Promise<CredentialRestartsBody>;
  readonly print: (line: string) => void;
}

/**
 * Waits while the leader restarts the units that use a changed credential.
 * @throws {CommandFailedError} if a unit fails, or on a timeout
 * @throws {InterruptedError}
 */
export async function awaitCredentialRestarts(waiting: RestartWaitContext): Promise<void> {
  const { print, terminal, timeout } = waiting;
  const progress = new CredentialRestartTracker();
  let status = 'waiting for musterd';
  const printer = waitStatusPrinter(terminal);
  const say = (waitsFor: string): void => {
    status = escapeControls(`waiting for ${waitsFor}`);
    printer.show(status);
  };
  await pollOperationOrThrow({
    ...waiting,
    isOver: ({ copies, rollback }) => {
      if (rollback !== undefined) {
        const text = `${rollback}, so the previous value is back. "musterctl secret undo --force" tries the new one again. Of values that belong together, set all but the last with --no-restart`;
        throw new CommandFailedError(escapeControls(text));
      }
      const { lines, waitsFor, failure } = progress.next(copies, performance.now());
      for (const line of lines) print(escapeControls(line));
      if (lines.length > 0) printer.restartInterval();
      if (failure !== null) throw new CommandFailedError(escapeControls(failure));
      if (waitsFor !== null) say(waitsFor);
      return waitsFor === null;
    },
    onOutage: ({ of }) => say(of),
    timedOut: () => `the restarts are not done after ${timeout} s, and go on (${status})`,
    goesOn: 'the value is stored, and the restarts go on',
  });
}
