import { randomBytes } from 'node:crypto';
import { ApiError } from '@muster/client/api-error';
import type { ExecResult } from '@muster/core/interfaces/exec';
import { messageOf } from '@muster/core/runtime/errors';
import { chooseCopyForRun } from './choose-place.ts';
import { connectToRunner } from './reach-runner.ts';
import type { RemoteRunContext } from './reach-runner.ts';

export interface UnitCommandRequest {
  readonly unit: string;
  readonly input: string;
  /** The machine stops the run after this time. */
  readonly timeoutMs: number;
  /** Aborting it stops the run. */
  readonly signal: AbortSignal;
}

/**
 * Runs a loaded unit's own command in a transient copy on the unit's machine, and never rejects. No
 * event is recorded, and the output is dropped, because it may quote credentials.
 */
export async function runUnitCommand(
  context: RemoteRunContext,
  command: UnitCommandRequest,
): Promise<ExecResult> {
  const { input, timeoutMs, signal } = command;
  const over = new AbortController();
  signal.addEventListener('abort', () => over.abort(), { signal: over.signal });
  try {
    const snapshot = (await context.units.cluster()).snapshot();
    const { unit, machine, bootId } = chooseCopyForRun(snapshot, command.unit);
    const open = await connectToRunner(context, machine, over.signal);
    signal.throwIfAborted();
    const id = randomBytes(8).toString('hex');
    const run = await open({ id, bootId, unit, work: { type: 'own-command' }, timeoutMs });
    if (over.signal.aborted) run.detach();
    over.signal.addEventListener('abort', () => run.detach());
    void run.write(Buffer.from(input)).then(() => over.signal.aborted || run.endInput());
    for await (const _ of run.output);
    if (signal.aborted) return { type: 'unknown', reason: 'the run was given up' };
    const result = await run.result;
    return result.type === 'lost' ? { ...result, type: 'unknown' } : result;
  } catch (error) {
    const isLost = error instanceof ApiError && error.code === 'run-lost';
    return { type: isLost ? 'unknown' : 'not-started', reason: messageOf(error) };
  } finally {
    over.abort();
  }
}
