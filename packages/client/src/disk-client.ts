import type { Call } from './calls.ts';

/** The response comes only after the machine has walked its directories. */
const extraMs = 900_000;

/** The part of `ApiClient` that measures and frees the disks of machines. */
export function diskClient(call: Call) {
  return {
    diskUsage: (id: string) => call('GET /v1/machines/{id}/disk', { id, extraMs }),
    freeDisk: (id: string) => call('POST /v1/machines/{id}/disk/free', { id, extraMs }),
    localDiskUsage: (signal: AbortSignal) => call('GET /v1/local/disk', { extraMs, signal }),
    freeLocalDisk: (signal: AbortSignal) => call('POST /v1/local/disk/free', { extraMs, signal }),
    expireOldRevisions: () => call('DELETE /v1/old-revisions'),
  };
}
