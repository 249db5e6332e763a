import { errorCodeOf } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import type { DataOperationBody, DataOperationsBody } from '@muster/protocol/bodies';
import { CommandFailedError, InterruptedError } from '@muster/cli-base/args/errors';
import { isUnavailableError } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { pollOperationOrThrow, waitStatusPrinter } from '@muster/cli-base/progress/poll-operation';
import { failureText, progressText, unfinishedText } from './outcome.ts';
import type { DataOutcome, DataRequest } from './outcome.ts';

/** The leader applies --timeout too, and its verdict should come first. */
const timeoutMarginMs = 5000;

/** Shows an operation of the leader until it ends. Ctrl-C cancels it if that is still possible. */
export async function followOperation(
  context: CommandContext,
  request: DataRequest,
  begun: { readonly operation: DataOperationBody; readonly revision: number },
): Promise<DataOutcome> {
  const { terminal } = context;
  const client = context.connect();
  const goesOn = `the ${request.kind} goes on: see musterctl data status`;
  const show = operationPrinter(context, request);
  let { operation } = begun;
  const isOver = ({ operations }: DataOperationsBody): boolean => {
    const latest = operations.find(({ unit }) => unit === request.unit);
    if (latest?.requestedAt !== operation.requestedAt)
      throw new CommandFailedError(
        `another command has replaced this ${request.kind}: see musterctl data status`,
      );
    operation = latest;
    show(operation);
    return operation.result !== null;
  };
  const follow = () =>
    pollOperationOrThrow({
      revision: begun.revision,
      timeout: undefined,
      terminal,
      // While the operation waits, nothing may change that would end a long poll.
      ask: (known, signal) =>
        client.dataOperationsAfter(operation.waitsFor === null ? Math.max(0, known) : 0, signal),
      pauseMs: () => (operation.waitsFor === null ? 50 : 300),
      isOver,
      timedOut: () => goesOn,
      goesOn,
    });
  let isInterrupted = false;
  const { revision } = await follow().catch(async (error: unknown) => {
    if (isUnavailableError(error)) terminal.printError(`warning: ${goesOn}`);
    if (!(error instanceof InterruptedError)) throw error;
    isInterrupted = true;
    await client.cancelDataOperation(request.unit).catch((refusal: unknown) => {
      if (errorCodeOf(refusal) === 'not-now') throw error;
      if (errorCodeOf(refusal) !== 'not-found') throw refusal;
    });
    return follow();
  });
  const { phase, result, launched } = operation;
  const state = { ...operation, from: operation.from ?? undefined };
  if (result === 'done') return { state, launched, revision };
  const end = `musterctl data cancel --force ${request.unit}`;
  if (phase !== 'over') terminal.printError(`warning: ${unfinishedText(request, launched, end)}`);
  const isUndone = phase === 'over' && result !== 'abandoned' && operation.startFailed !== true;
  const why = failureText(request, operation.error ?? '', isUndone);
  const error = isInterrupted ? new InterruptedError('interrupted') : new CommandFailedError(why);
  return { state, launched: isUndone ? launched : [], revision, error };
}

/** Returns a function that prints what is new, and throws if a wait has outlasted --timeout. */
function operationPrinter({ terminal }: CommandContext, request: DataRequest) {
  const { kind, timeout = Infinity } = request;
  const status = waitStatusPrinter(terminal);
  let printed = 0;
  let waitingSince: number | null = null;
  return ({ messages, bytes, waitsFor }: DataOperationBody): void => {
    for (const line of messages.slice(printed)) {
      terminal.progress(null);
      terminal.printError(escapeControls(line));
      status.restartInterval();
    }
    printed = Math.max(printed, messages.length);
    if (waitsFor === null) {
      waitingSince = null;
      if (bytes === null) terminal.progress(null);
      else status.show(escapeControls(progressText(request, bytes)));
      return;
    }
    const why = escapeControls(waitsFor);
    waitingSince ??= performance.now();
    status.show(`waiting: ${why}`);
    if (performance.now() - waitingSince > timeout * 1000 + timeoutMarginMs)
      throw new CommandFailedError(
        `the ${kind} still waits after ${timeout} s, and goes on: ${why}`,
      );
  };
}
