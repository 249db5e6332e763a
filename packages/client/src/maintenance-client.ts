import type {
  CordonBody,
  CordonRequest,
  DrainBegunBody,
  DrainBody,
  DrainRequest,
  GroupPatch,
  GroupWrittenBody,
  MoveBegunBody,
  MoveRequest,
  MovesBody,
  RebootBegunBody,
  UpdatesBody,
} from '@muster/protocol';

/** The part of `ApiClient` that takes machines out of service. */
export interface MaintenanceClient {
  /** Makes a machine take no new units. */
  cordon(machine: string, request: CordonRequest): Promise<CordonBody>;
  /** Makes a machine take new units again, and ends its drain. */
  uncordon(machine: string): Promise<CordonBody>;
  /** Asks the leader to move the units of a machine away. Does not wait for the moves. */
  drain(machine: string, request: DrainRequest): Promise<DrainBegunBody>;
  /** Returns how far a drain is, or what it would do. */
  drainStatus(machine: string, options?: DrainStatusOptions): Promise<DrainBody>;
  /** Asks the leader to drain, reboot and check a machine. Does not wait for it. */
  reboot(machine: string, request: DrainRequest): Promise<RebootBegunBody>;
  /** @param afterRevision - the answer is at least as new as this revision */
  updates(afterRevision?: number): Promise<UpdatesBody>;
  /** @param patch - null turns the updates of the group off */
  setUpdates(group: string, patch: GroupPatch | null): Promise<GroupWrittenBody>;
  /** Asks the leader to move a unit. Does not wait for it. */
  moveUnit(
    name: string,
    machine: string,
    consent?: Pick<MoveRequest, 'leaveData'>,
  ): Promise<MoveBegunBody>;
  /** Long poll: resolves when the cluster has changed since `revision`, or after about 20 s. */
  movesAfter(revision: number, signal?: AbortSignal): Promise<MovesBody>;
}

interface DrainStatusOptions {
  /** Shows what a forced drain would do. */
  readonly isForced?: boolean;
  /** The answer is at least as new as this revision. */
  readonly afterRevision?: number;
}

export interface MaintenanceTransport {
  readonly json: <T>(method: string, path: string, body?: unknown) => Promise<T>;
  readonly longPoll: <T>(path: string, revision: number, signal?: AbortSignal) => Promise<T>;
}

export function maintenanceClient({ json, longPoll }: MaintenanceTransport): MaintenanceClient {
  const machinePath = (machine: string): string => `/v1/machines/${encodeURIComponent(machine)}`;
  return {
    cordon: (machine, request) => json('PUT', `${machinePath(machine)}/cordon`, request),
    uncordon: (machine) => json('DELETE', `${machinePath(machine)}/cordon`),
    drain: (machine, request) => json('PUT', `${machinePath(machine)}/drain`, request),
    drainStatus: (machine, { isForced = false, afterRevision = 0 } = {}) => {
      const query = `force=${isForced}&afterRevision=${afterRevision}`;
      return json('GET', `${machinePath(machine)}/drain?${query}`);
    },
    reboot: (machine, request) => json('PUT', `${machinePath(machine)}/reboot`, request),
    updates: (afterRevision = 0) => json('GET', `/v1/updates?afterRevision=${afterRevision}`),
    setUpdates: (group, patch) => {
      const path = `/v1/updates/${encodeURIComponent(group)}`;
      return patch === null ? json('DELETE', path) : json('PATCH', path, patch);
    },
    moveUnit: (name, machine, consent) =>
      json('POST', `/v1/units/${encodeURIComponent(name)}/move`, { machine, ...consent }),
    movesAfter: (revision, signal) => longPoll('/v1/moves', revision, signal),
  };
}
