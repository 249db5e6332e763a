import { InterruptedError } from '../args/errors.ts';

/**
 * Runs a function whose signal aborts at Ctrl-C or SIGTERM. A second Ctrl-C ends the program.
 * @returns whether the function was interrupted; errors that follow from this are ignored
 */
export async function untilInterrupted(
  run: (signal: AbortSignal) => Promise<void>,
): Promise<boolean> {
  const interrupt = new AbortController();
  const stop = (): void => interrupt.abort();
  process.once('SIGINT', stop);
  process.once('SIGTERM', stop);
  try {
    await run(interrupt.signal);
  } catch (error) {
    if (!interrupt.signal.aborted) throw error;
  } finally {
    process.off('SIGINT', stop);
    process.off('SIGTERM', stop);
  }
  return interrupt.signal.aborted;
}

/** Like `untilInterrupted`, but throws {InterruptedError}, unless that is the end of `--follow`. */
export async function runInterruptibly(
  run: (signal: AbortSignal) => Promise<void>,
  { follow }: { readonly follow?: boolean } = {},
): Promise<void> {
  if ((await untilInterrupted(run)) && !follow) throw new InterruptedError('interrupted');
}
