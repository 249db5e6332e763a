import type { DataOperationRequest } from '@muster/protocol';
import { explainMissingRoute, nullIfUnsupported } from './api-error.ts';
import { longPoll } from './calls.ts';
import type { Call } from './calls.ts';

/** The part of `ApiClient` about the moves with data and the restores that the leader carries out. */
export function dataOperationClient(call: Call) {
  return {
    /** Empty for an older musterd. */
    dataOperations: async () =>
      (await call('GET /v1/data-operations').catch(nullIfUnsupported))?.operations ?? [],
    dataOperationsAfter: (revision: number, signal?: AbortSignal) =>
      call('GET /v1/data-operations', longPoll(revision, signal)),
    /** Like `dataRestorePlan`, for a restore that continues the unit's unfinished one. */
    repeatedDataRestorePlan: (name: string, machine?: string) =>
      call('GET /v1/units/{name}/data-restore-plan', { name, query: { repeat: true, machine } }),
    /** Empty for an older musterd. */
    dataWayBack: async (name: string) =>
      (await call('GET /v1/units/{name}/data-way-back', { name }).catch(nullIfUnsupported))
        ?.steps ?? [],
    beginDataOperation: (name: string, request: DataOperationRequest, skipStartCheck = false) =>
      call('POST /v1/units/{name}/data-operation', {
        name,
        body: request,
        query: { skipStartCheck },
      }),
    undoDataRestore: (name: string) =>
      call('POST /v1/units/{name}/data-undo', { name }).catch(explainMissingRoute('data undo')),
    cancelDataOperation: (name: string, force = false) =>
      call('DELETE /v1/units/{name}/data-operation', { name, query: { force } }),
  };
}
