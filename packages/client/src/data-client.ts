import type {
  DataOperationRequest,
  DataOperationsBody,
  DataOperationStoredBody,
  DataRestorePlanBody,
} from '@muster/protocol';
import { nullIfUnsupported } from './api-error.ts';
import { unitPath } from './calls.ts';
import type { RequestFunctions } from './calls.ts';

/** The part of `ApiClient` about the moves with data and the restores that the leader carries out. */
export function dataOperationClient({ get, json, longPoll }: RequestFunctions) {
  const path = '/v1/data-operations';
  return {
    /** Empty for an older musterd. */
    dataOperations: async () =>
      (await get<DataOperationsBody>(path).catch(nullIfUnsupported))?.operations ?? [],
    dataOperationsAfter: (revision: number, signal?: AbortSignal) =>
      longPoll<DataOperationsBody>(path, revision, signal),
    /** Like `dataRestorePlan`, for a restore that continues the unit's unfinished one. */
    repeatedDataRestorePlan: (name: string, machine?: string) => {
      const query = new URLSearchParams({ repeat: 'true', ...(machine && { machine }) });
      return get<DataRestorePlanBody>(unitPath(name, `/data-restore-plan?${query.toString()}`));
    },
    beginDataOperation: (name: string, request: DataOperationRequest) =>
      json<DataOperationStoredBody>('POST', unitPath(name, '/data-operation'), request),
    cancelDataOperation: (name: string, force = false) =>
      json<DataOperationStoredBody>('DELETE', unitPath(name, `/data-operation?force=${force}`)),
  };
}
