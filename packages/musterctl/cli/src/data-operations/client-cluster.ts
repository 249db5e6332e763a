import type { ApiClient } from '@muster/client/client';
import { startRemoteExec } from '@muster/client/remote-run';
import type { ExecRequest } from '@muster/core/interfaces/exec';
import type { DataOperationState } from '@muster/core/model/data-operation';
import { clientHelperName, parseClientHelper } from '@muster/data/operations/helper-units';
import type { DataCluster, DataScript, DataSteps } from '@muster/data/operations/host';
import { DataStepRunner } from '@muster/data/operations/step-runner';
import type { ExecTargetBody } from '@muster/protocol/bodies';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { textReporter } from '@muster/cli-base/progress/unit-reporter';
import { waitForMove } from '@muster/cli-base/progress/wait-for-move';
import { throwOnConflicts } from '../units/change-units.ts';
import { waitForUnits } from '../units/wait-for-units.ts';

export const helperLoadSeconds = 60;

/** @param timeout - the limit of each wait, in seconds */
export function clientCluster(context: CommandContext, timeout: number | undefined): DataCluster {
  const { terminal } = context;
  const client = context.connect();
  return {
    ...client,
    writeUnits: async (requests) => {
      const written = await client.writeUnits(requests);
      throwOnConflicts(written.units);
      return written.revision;
    },
    awaitUnits: (units, until, afterRevision) => {
      const onlyFailures = textReporter({ ...terminal, print: () => {} }, false);
      const limitMs = timeout === undefined ? null : Math.ceil(timeout * 1000);
      return waitForUnits(context, onlyFailures, { units, until, afterRevision, limitMs });
    },
    awaitMove: (name, revision) => waitForMove(client, name, { revision, timeout, terminal }),
  };
}

export function clientSteps(
  client: ApiClient,
  place: ExecTargetBody,
  script: DataScript,
  id: string,
): DataSteps {
  const start = async (request: ExecRequest) =>
    startRemoteExec(await client.connectRun(place), request);
  return new DataStepRunner(start, place, script, id);
}

/** Returns the operation that a musterctl carries out itself, or has left unfinished. */
export async function readClientOperation(
  cluster: DataCluster,
  subject: Pick<DataOperationState, 'kind' | 'unit'>,
  name = clientHelperName(subject),
): Promise<DataOperationState | null> {
  const helper = await cluster.unit(name);
  return helper && parseClientHelper(subject, helper, name);
}
