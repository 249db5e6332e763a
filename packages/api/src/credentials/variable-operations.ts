import { serversOnlyMessage } from '@muster/control/common/cluster-access';
import { RequestError } from '@muster/control/common/errors';
import { changeVariables, listVariables } from '@muster/control/credentials/project-variables';
import { maxCredentialBytes } from '@muster/core/model/credential';
import { variableProblem } from '@muster/core/projects/project-variables';
import { InvalidInputError } from '@muster/core/runtime/errors';
import type { VariablesPatch } from '@muster/protocol/bodies';
import * as schemas from '@muster/protocol/schemas/variable-schemas';
import type { HttpExchange } from '../http/exchange.ts';
import { writeContextOf } from '../http/write-context.ts';
import { readSecretBody, validateQuery } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { projectInPath } from '../v1/read-request.ts';

export const variableOperations = defineOperations({
  '/v1/projects/{project}/variables': {
    GET: {
      deployers: 'project',
      summary: 'Lists the names of the variables in the secret `PROJECT-env`.',
      query: schemas.variablesQuery,
      errors: ['conflict', 'not-found'],
      handle: async (exchange, { units, access }) => {
        if (access?.role === 'worker') throw new RequestError('forbidden', serversOnlyMessage);
        const { fingerprint } = validateQuery(schemas.variablesQuery, exchange.query);
        return listVariables(units, projectInPath(exchange), fingerprint?.split(','));
      },
    },
    PATCH: {
      deployers: 'project',
      summary: 'Merges variables into the secret `PROJECT-env`, also before the project exists.',
      description: 'With an empty list, a preview gets the current variables of its pool.',
      errors: ['conflict', 'not-found', 'refused', 'restore-held', 'store-full'],
      handle: async (exchange, context) => {
        const patch = await readPatch(exchange);
        const { caller, budget } = exchange;
        const writer = {
          ...writeContextOf(exchange, context),
          isDeployer: caller.project !== undefined,
          budget,
        };
        return changeVariables(writer, projectInPath(exchange), patch);
      },
    },
  },
});

async function readPatch(exchange: HttpExchange): Promise<VariablesPatch> {
  const patch = await readSecretBody(
    exchange,
    schemas.variablesPatchRequest,
    3 * maxCredentialBytes,
  );
  if (patch === null) {
    throw new InvalidInputError(
      'the body must be JSON with a list "variables", each with a "name" and a "value" that is a string or null',
    );
  }
  for (const [index, { name, value }] of patch.variables.entries()) {
    const problem = variableProblem(name, value ?? '');
    if (problem !== null) throw new InvalidInputError(`variables[${index}] ${problem}`);
  }
  return patch;
}
