import type { ExecRequest } from '@muster/core/interfaces/exec';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { errorCodeOf, messageOf } from '@muster/core/runtime/errors';
import { linkSignals } from '@muster/core/runtime/signals';
import { ContactLostError } from '@muster/data/operations/host';
import type { DataScript, DataSteps } from '@muster/data/operations/host';
import { DataStepRunner } from '@muster/data/operations/step-runner';
import type { ExecsStoppedBody, ExecTargetBody } from '@muster/protocol/bodies';
import { connectToRunner } from '../runs/reach-runner.ts';
import type { RemoteRunContext } from '../runs/reach-runner.ts';
import { stopRuns } from '../runs/stop-runs.ts';

/** How the leader reaches the machines of a move or restore. The simulation replaces it. */
export interface DataMachines {
  /** @param signal - ends the running steps and frees the lock */
  steps(place: ExecTargetBody, script: DataScript, id: string, signal: AbortSignal): DataSteps;
  stopRuns(unit: string, machine: string, signal: AbortSignal): Promise<ExecsStoppedBody>;
}

/** Another try would get the same answer. */
const lastingRefusals = ['invalid-run', 'not-runnable', 'cannot-start'];

export function remoteDataMachines(context: RemoteRunContext): DataMachines {
  return {
    steps: (place, script, id, signal) =>
      new DataStepRunner(
        (request) => startRun(context, place, request, signal),
        place,
        script,
        id,
        signal,
      ),
    stopRuns: (name, only, signal) => stopRuns(context, { name, only }, signal),
  };
}

async function startRun(
  context: RemoteRunContext,
  { machine, hostname }: ExecTargetBody,
  request: ExecRequest,
  ended: AbortSignal,
) {
  const { signal, unlink } = linkSignals([ended]);
  try {
    const open = await connectToRunner(context, machine, signal);
    signal.throwIfAborted();
    const run = await open(request);
    void run.result.finally(unlink);
    return run;
  } catch (error) {
    unlink();
    const message = `on ${hostname}: ${messageOf(error)}`;
    throw lastingRefusals.includes(errorCodeOf(error))
      ? new CommandFailedError(message)
      : new ContactLostError(message);
  }
}
